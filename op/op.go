package op

import "time"

// Verb is the kind of an operation. The list is append-only, because the numbers are stored in the log. The methods
// below sort the verbs into kinds, and package internal/protocol/support keeps a new verb from members that lack it.
//
// A new verb needs a name in verbNames, a struct, a case in newOp and an encoding in codec.go. A read also needs a case in Reads, in
// fsm/read.go, and in pathOf of the client. The tests of this package and of test/check fail until their lists have it.
type Verb uint8

const (
	VerbCreate Verb = 1 + iota
	VerbSet
	VerbDelete
	VerbCheck
	VerbSetACL
	VerbSetQuota
	VerbTxn
	VerbGet
	VerbExists
	VerbChildren
	VerbSubtree
	VerbGetACL
	VerbRank
	VerbHolder
	VerbTerm
	VerbLead
	VerbOpenSession
	VerbAttach
	VerbSetTimeout
	VerbCloseSession
	VerbExpire
	VerbReap
	VerbSetLevel
	VerbSetLimits
	VerbSetDeadlines
	VerbSetAccount
	VerbRemoveAccount
	VerbAddToken
	VerbRemoveToken
	VerbSetRule
	VerbRemoveRule
	VerbSetMember
	VerbRemoveMember
	VerbTakeSeat
	VerbInitMembers
	VerbOpenZooKeeperSession
	VerbAdopt
	VerbWithdraw
	VerbClearHistory
	VerbReplay
	VerbOpenStandby
	VerbRaiseSequence
	VerbReceive
	VerbAsZooKeeper
	VerbLimitAccount
	numVerbs
)

var verbNames = [numVerbs]string{
	VerbCreate: "create", VerbSet: "set", VerbDelete: "delete", VerbCheck: "check", VerbSetACL: "set_acl",
	VerbSetQuota: "set_quota", VerbTxn: "txn", VerbGet: "get", VerbExists: "exists", VerbChildren: "children",
	VerbSubtree: "subtree", VerbGetACL: "get_acl", VerbRank: "rank", VerbHolder: "holder", VerbTerm: "term",
	VerbLead: "lead", VerbOpenSession: "open_session", VerbAttach: "attach", VerbSetTimeout: "set_timeout",
	VerbCloseSession: "close_session", VerbExpire: "expire", VerbReap: "reap", VerbSetLevel: "set_level",
	VerbSetLimits: "set_limits", VerbSetDeadlines: "set_deadlines",
	VerbSetAccount: "set_account", VerbRemoveAccount: "remove_account", VerbAddToken: "add_token",
	VerbRemoveToken: "remove_token", VerbSetRule: "set_rule", VerbRemoveRule: "remove_rule",
	VerbSetMember: "set_member", VerbRemoveMember: "remove_member", VerbTakeSeat: "take_seat", VerbInitMembers: "init_members",
	VerbOpenZooKeeperSession: "open_zookeeper_session", VerbAdopt: "adopt", VerbWithdraw: "withdraw",
	VerbClearHistory: "clear_history",
	VerbReplay:       "replay", VerbOpenStandby: "open_standby",
	VerbRaiseSequence: "raise_sequence", VerbReceive: "receive", VerbAsZooKeeper: "as_zookeeper",
	VerbLimitAccount: "limit_account",
}

// String returns the verb's stable name, such as "create".
func (v Verb) String() string {
	if v > 0 && v < numVerbs {
		return verbNames[v]
	}
	return "unknown"
}

// Verbs returns every verb in order.
func Verbs() []Verb {
	all := make([]Verb, 0, numVerbs-1)
	for v := Verb(1); v < numVerbs; v++ {
		all = append(all, v)
	}
	return all
}

// Internal reports whether only the leader itself may propose the verb.
func (v Verb) Internal() bool {
	return (v >= VerbExpire && v <= VerbSetLevel) || v == VerbSetDeadlines || v == VerbInitMembers
}

// Administrative reports whether the verb changes the cluster itself, not its data.
func (v Verb) Administrative() bool {
	return (v >= VerbSetAccount && v <= VerbInitMembers) || v == VerbLimitAccount
}

// Reads reports whether the verb returns data and changes nothing. The conditions Check, Holder and Term return no data.
func (v Verb) Reads() bool { return v >= VerbGet && v <= VerbRank }

// InTxn reports whether a transaction may contain the verb.
func (v Verb) InTxn() bool {
	return (v <= VerbLead && v != VerbTxn) || (v >= VerbRaiseSequence && v <= VerbAsZooKeeper)
}

// Op is one operation. The types that implement it are pointers to the structs in this package.
type Op interface {
	Verb() Verb
	append(b []byte) []byte
	decode(d *decoder)
}

// AnyVersion matches every version in a condition or a SetACL.
const AnyVersion int32 = -1

// Cond is a condition on one node. The condition that always holds is Always, not the zero value.
type Cond struct {
	Version int32 // the data version that the node must have, or AnyVersion
	Mzxid   Zxid  // if not 0, the node's Mzxid must be this one; with AnyVersion, it may also be lower
	Absent  bool  // the node must not exist; only in a Check
}

// Always is true for every existing node.
var Always = Cond{Version: AnyVersion}

// Create creates a node. Errors are checked in ZooKeeper's order: bad_path, invalid_acl, no_node (the parent), denied
// (Make on the parent), bad_path (with the sequence number), node_exists, children_of_ephemeral, quota_exceeded.
type Create struct {
	Path     string // with Sequence, a prefix, which may end in "/"
	Data     []byte
	Kind     NodeKind      // Ephemeral needs a request with a session
	Sequence bool          // append the parent's next ten-digit sequence number to the path
	TTL      time.Duration // with kind TTL, or Ephemeral: see Lingering; 1 ms to 2^40-1 ms, in whole milliseconds
	ACL      []ACL         // nil means OpenACL
	Parents  bool          // create missing parents as persistent nodes with OpenACL and no data
	Replace  bool          // if the node exists, set its data instead; not with Sequence

	// Match makes Replace fail with node_exists if the node differs in its ACL, kind, TTL or owner.
	// A nil ACL matches any ACL, and Persistent matches any kind.
	Match bool
}

// Lingering reports whether the new ephemeral node can outlive its session. If the session expires, is killed or is
// taken over, the node becomes a TTL node, which counts as changed at that moment. If the owner closes the session, the
// node is deleted. A sequence node stays only if it is the first one of its directory when the session ends: the node
// of a waiting client would otherwise delay those behind it.
func (x *Create) Lingering() bool { return x.Kind == Ephemeral && x.TTL != 0 }

// Set replaces a node's data.
type Set struct {
	Path string
	Data []byte
	If   Cond
}

// Delete deletes a node, and with Recursive everything below it, up to Limits.ChangedNodes.
type Delete struct {
	Path      string
	If        Cond
	Recursive bool
}

// Check fails the transaction unless the condition holds.
type Check struct {
	Path string
	If   Cond
}

// SetACL replaces a node's ACL if Version is its Aversion or AnyVersion.
type SetACL struct {
	Path    string
	ACL     []ACL
	Version int32
}

// SetQuota limits the subtree at Path. A zero Quota removes the limit. The caller needs Admin on the node.
//
// Path may be that of a prefix rule, as in SetRule. The quota then covers all recipes with that
// prefix, and the caller needs Admin on the root.
type SetQuota struct {
	Path  string
	Quota Quota
}

// RaiseSequence makes the sequence numbers below Path continue at Next or higher, as a restored directory must. It never lowers
// them, and causes no event. The caller needs Make on the node.
type RaiseSequence struct {
	Path string
	Next uint64 // at most 9,000,000,000, so that the directory has numbers left
}

// Receive gives the caller's session the first item of a queue that is neither claimed nor delayed: it creates the item's claim, and
// counts the attempt. The error is no_node if there is no such item. It is valid only in a
// transaction.
//
// The result has the item's Path and Stat, and its Data if that has at most 1 KiB. Count is the number of the attempt, from 1.
// Rank.Len is the number of items that are still available.
//
// With NotLast, up to 1,000 such items are passed over. Then the error is precondition_failed.
type Receive struct {
	Queue      string        // path of the queue's node
	Attempts   int64         // the queue's maximum number of attempts
	RetryDelay time.Duration // the queue's delay after a first attempt, in whole milliseconds; 0 for none
	NotLast    bool          // take no item for the last of several attempts
}

// AsZooKeeper makes the later operations of its transaction give the node at Path the behaviour
// that it would get from a ZooKeeper client, as a restored node must. It changes nothing by itself,
// and these operations need their usual permissions. It is valid only in a transaction.
type AsZooKeeper struct {
	Path string
	Kind bool // a new container waits for its first child, and stays for a minute after its last
	ACL  bool // a new ACL covers only this node, even if it is that of a recipe
}

// Txn executes all of Then or nothing, at one zxid. Each operation sees the effects of those before it. If one of the
// checks in If fails, Else is executed instead. Without Else, the transaction then fails with the error of the check.
type Txn struct{ If, Then, Else []Op }

// Get reads a node's data and stat.
type Get struct{ Path string }

// Exists reads a node's stat. If the node is missing, the result has no Stat, but isn't an error.
type Exists struct{ Path string }

// Children lists up to Limit children (0: as many as fit into a response) after the name After, in byte order.
type Children struct {
	Path     string
	After    string
	Limit    int32
	WithData bool
	WithStat bool
}

// Subtree reads a node and its descendants up to Depth levels below it (0: all), in path order: up to Limit nodes after
// the path After.
type Subtree struct {
	Path  string
	After string
	Depth int32
	Limit int32
}

// GetACL reads the ACL that applies to a node, and its stat. Without Admin, the secrets of digest identities are masked.
// Result.More says that the ACL also covers the nodes below, because the node is that of a recipe, and no ZooKeeper client has set it.
type GetACL struct{ Path string }

// Rank reads the position of a sequence node among its siblings. In a transaction, Of can name the node instead of
// Path: it is the number, from 1, of a Create in the same list.
//
// Outside a transaction, Path can be the directory of a queue's items. First and Len then describe the items that are neither
// claimed nor delayed, and Result.More says that the cluster accepts Receive.
type Rank struct {
	Path string
	Of   int32
}

// Rule says how many clients may hold a lock directory at the same time.
type Rule struct {
	Shared bool  // shared holders may hold it together
	Slots  int32 // number of holders of a semaphore; 0 means 1
}

// Holder fails the transaction with stale_token unless the node in Dir that was created at zxid Token holds the lock
// under Rule. The zero Rule stands for the one in that node's name, because the text of a token has
// none.
type Holder struct {
	Dir   string
	Token Zxid
	Rule  Rule
}

// Term fails the transaction with stale_token unless Token is the current term of Dir: no other node has won the
// election since, and the winner's node still exists.
type Term struct {
	Dir   string
	Token Zxid
}

// Lead writes Data to Dir and makes the zxid its term. Node must be a child of Dir that belongs to the caller's
// session, and the first one. Otherwise the error is not_holder.
type Lead struct {
	Dir  string
	Node string // name of the child
	Data []byte
}

// Hash is the SHA-256 of a secret. Log and state contain only hashes: the front ends hash the secrets that callers
// send.
type Hash [32]byte

// OpenSession opens a session. If a live session has the same Identity (not empty), the request
// ends it. For that, Proof must be the hash of its secret, or the same principal must have opened
// it. Otherwise the error is denied. From state version 12 on, each account has its own identities.
type OpenSession struct {
	Secret   Hash
	Timeout  time.Duration // is adjusted to the range from Limits.SessionMin to SessionMax
	Name     string        // for people
	Identity string        // of the client instance, for takeover; may be empty
	Proof    Hash          // hash of the secret of the session to take over; may be zero
	Lease    bool          // only requests keep the session alive, a connection doesn't
	Metadata []byte        // opaque, at most 4 KiB

	// ZooKeeper marks the session of a ZooKeeper client; see fsm.Session. Only the ZooKeeper port
	// may set it. It is encoded as a verb of its own.
	ZooKeeper bool
}

// Verb returns VerbOpenSession or VerbOpenZooKeeperSession.
func (x *OpenSession) Verb() Verb {
	if x.ZooKeeper {
		return VerbOpenZooKeeperSession
	}
	return VerbOpenSession
}

// Attach binds a session to a connection. The session gets a new epoch, which invalidates requests sent under older
// ones, and the result has the next sequence number. Repeating it with the same Nonce returns the same epoch.
type Attach struct {
	Session SessionID
	Secret  Hash
	Nonce   uint64
}

// SetTimeout changes the timeout of a session.
type SetTimeout struct {
	Session SessionID
	Timeout time.Duration
}

// CloseSession closes a session and deletes its ephemeral nodes. With Killed, Lingering ones stay.
type CloseSession struct {
	Session SessionID
	Killed  bool // by another client, or because the session's client has lost contact
}

// Adopt gives an ephemeral node of the caller's session the claim of the request, which may be 0; see [Request.Claim]. The error is
// no_node if the session has no such node.
type Adopt struct{ Path string }

// Withdraw deletes the ephemeral nodes of the caller's session that have the claim of the request.
// The receipt of an item that is withdrawn doesn't count as an attempt.
type Withdraw struct{}

// ClearHistory makes every member erase what its journal has about a subtree. It needs Admin in all
// rules of the subtree.
type ClearHistory struct{ Path string }

// Expiry identifies a session to expire. It has no effect if the session was attached or its timeout was set in the
// meantime.
type Expiry struct {
	Session SessionID
	Epoch   uint64 // the session's revision: its epoch plus the number of SetTimeouts
	Timeout time.Duration
}

// Expire expires those of the sessions that haven't changed in the meantime. Only a leader proposes it, after a
// majority has confirmed that it leads.
type Expire struct{ Sessions []Expiry }

// Reap deletes those of the container and TTL nodes that are still due. The record of a past holder
// and the empty parent of a recipe needn't be due. Only a leader proposes it.
type Reap struct{ Paths []string }

// SetLevel raises the state version. Only a leader proposes it, once every member supports that version.
type SetLevel struct{ Level uint32 }

// SetLimits sets the limits that aren't 0. The caller needs Admin on the root.
type SetLimits struct{ Limits Limits }

// SetDeadlines records when sessions will expire unless they are kept alive, so that the next leader doesn't give them
// their full timeout again. Only a leader proposes it.
type SetDeadlines struct{ Sessions []Deadline }

// Deadline is the time that a session has left. 0 removes the record and that of a former timeout, whatever Epoch and Timeout are.
type Deadline struct {
	Expiry
	Left time.Duration
}

func (*Create) Verb() Verb       { return VerbCreate }
func (*Set) Verb() Verb          { return VerbSet }
func (*Delete) Verb() Verb       { return VerbDelete }
func (*Check) Verb() Verb        { return VerbCheck }
func (*SetACL) Verb() Verb       { return VerbSetACL }
func (*SetQuota) Verb() Verb     { return VerbSetQuota }
func (*Txn) Verb() Verb          { return VerbTxn }
func (*Get) Verb() Verb          { return VerbGet }
func (*Exists) Verb() Verb       { return VerbExists }
func (*Children) Verb() Verb     { return VerbChildren }
func (*Subtree) Verb() Verb      { return VerbSubtree }
func (*GetACL) Verb() Verb       { return VerbGetACL }
func (*Rank) Verb() Verb         { return VerbRank }
func (*Holder) Verb() Verb       { return VerbHolder }
func (*Term) Verb() Verb         { return VerbTerm }
func (*Lead) Verb() Verb         { return VerbLead }
func (*Attach) Verb() Verb       { return VerbAttach }
func (*SetTimeout) Verb() Verb   { return VerbSetTimeout }
func (*CloseSession) Verb() Verb { return VerbCloseSession }
func (*Adopt) Verb() Verb        { return VerbAdopt }
func (*Withdraw) Verb() Verb     { return VerbWithdraw }
func (*ClearHistory) Verb() Verb { return VerbClearHistory }
func (*Expire) Verb() Verb       { return VerbExpire }
func (*Reap) Verb() Verb         { return VerbReap }
func (*SetLevel) Verb() Verb     { return VerbSetLevel }
func (*SetLimits) Verb() Verb    { return VerbSetLimits }
func (*SetDeadlines) Verb() Verb { return VerbSetDeadlines }

func (*RaiseSequence) Verb() Verb { return VerbRaiseSequence }
func (*Receive) Verb() Verb       { return VerbReceive }
func (*AsZooKeeper) Verb() Verb   { return VerbAsZooKeeper }

func newOp(v Verb) Op {
	switch v {
	case VerbCreate:
		return reused[Create](&creates)
	case VerbSet:
		return reused[Set](&sets)
	case VerbDelete:
		return reused[Delete](&deletes)
	case VerbCheck:
		return new(Check)
	case VerbSetACL:
		return new(SetACL)
	case VerbSetQuota:
		return new(SetQuota)
	case VerbRaiseSequence:
		return new(RaiseSequence)
	case VerbAsZooKeeper:
		return new(AsZooKeeper)
	case VerbReceive:
		return new(Receive)
	case VerbTxn:
		return new(Txn)
	case VerbGet:
		return reused[Get](&gets)
	case VerbExists:
		return new(Exists)
	case VerbChildren:
		return new(Children)
	case VerbSubtree:
		return new(Subtree)
	case VerbGetACL:
		return new(GetACL)
	case VerbRank:
		return new(Rank)
	case VerbHolder:
		return new(Holder)
	case VerbTerm:
		return new(Term)
	case VerbLead:
		return new(Lead)
	case VerbOpenSession, VerbOpenZooKeeperSession:
		return &OpenSession{ZooKeeper: v == VerbOpenZooKeeperSession}
	case VerbAttach:
		return new(Attach)
	case VerbSetTimeout:
		return new(SetTimeout)
	case VerbCloseSession:
		return new(CloseSession)
	case VerbAdopt:
		return new(Adopt)
	case VerbWithdraw:
		return new(Withdraw)
	case VerbClearHistory:
		return new(ClearHistory)
	case VerbReplay:
		return new(Replay)
	case VerbOpenStandby:
		return new(OpenStandby)
	case VerbExpire:
		return new(Expire)
	case VerbReap:
		return new(Reap)
	case VerbSetMember:
		return new(SetMember)
	case VerbRemoveMember:
		return new(RemoveMember)
	case VerbTakeSeat:
		return new(TakeSeat)
	case VerbInitMembers:
		return new(InitMembers)
	case VerbSetLevel:
		return new(SetLevel)
	case VerbSetLimits:
		return new(SetLimits)
	case VerbSetDeadlines:
		return new(SetDeadlines)
	case VerbSetAccount:
		return new(SetAccount)
	case VerbLimitAccount:
		return new(LimitAccount)
	case VerbRemoveAccount:
		return new(RemoveAccount)
	case VerbAddToken:
		return new(AddToken)
	case VerbRemoveToken:
		return new(RemoveToken)
	case VerbSetRule:
		return new(SetRule)
	case VerbRemoveRule:
		return new(RemoveRule)
	}
	return nil
}
