package op

// Tag identifies the member and the call that wait for the result of a request. Boot is the member's boot number:
// without it, a restarted member could return the result to the wrong client.
type Tag struct{ Member, Boot, Call uint64 }

// Key is an idempotency key, chosen by the client: a retry with the same key gets the first response. Hash is that of the
// request, so that using the key for another request is detected (key_mismatch).
type Key struct {
	Principal, Key string
	Hash           [16]byte
}

// Request is one operation with its caller. Seq (within the session) or Key identifies a retry. Without them, a retry
// counts as a new request.
type Request struct {
	Tag     Tag
	Session SessionID // of the caller; 0 for none
	Epoch   uint64    // of the attachment that sent the request; without Seq, it is optional
	Seq     uint64    // sequence number, from 1; 0 for none
	Ack     uint64    // the lowest sequence number without a response; lower results are no longer stored
	Key     *Key
	Auth    []Identity // identities that the caller has proven; "world" is implied
	Op      Op

	// Claim identifies a client's request for which a member runs a recipe; 0 for none. The
	// ephemeral nodes of the session that the request creates or sets get the claim. The request
	// fails with superseded if it would delete another node of the session, or close a session that
	// has only other nodes. A session that the request opens stands for the claim: if that session
	// ends without being closed, the claim is withdrawn.
	Claim uint64
}

// Batch is the content of one log entry.
type Batch struct {
	Wall     Time   // the leader's wall clock, for ctime and mtime
	Age      uint64 // milliseconds since the leader proposed or received the previous batch, by its monotonic clock
	Requests []*Request

	// Earliest and Latest are bounds of the time of this batch by the wall clocks of a majority, or
	// 0 if there is none. TTL nodes count the time from Latest of one batch to Earliest of the next
	// if that is longer than Age.
	Earliest, Latest Time
}

// SessionInfo is the result of opening or attaching a session.
type SessionInfo struct {
	ID      SessionID
	Epoch   uint64
	NextSeq uint64
	Timeout int64 // milliseconds, as granted
}

// RankInfo is the position of a sequence node among those of its directory.
type RankInfo struct {
	Position    int32  // number of nodes before it
	Exclusive   int32  // number of exclusive nodes before it
	Len         int32  // number of nodes
	Token       Zxid   // czxid of the node
	Predecessor string // name of the node right before it, "" for the first
	Writer      string // name of the nearest exclusive node before it, "" if none
	First       string // name of the first node
}

// Result is the response to a request or to one operation of a transaction.
type Result struct {
	Zxid    Zxid   // of the decision
	Err     *Error // nil for success
	Path    string // of the node created
	Stat    *Stat  // of the node created, changed or read
	Data    []byte
	Nodes   []Node // children or subtree
	More    bool   // there are more nodes after the last of Nodes; GetACL and Rank give it other meanings
	ACL     []ACL
	Count   int64 // of deleted nodes or ended sessions
	Rank    *RankInfo
	Session *SessionInfo
	Results []Result // of the operations of a transaction
	Else    bool     // the results are those of the Else branch
}
