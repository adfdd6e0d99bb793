package coord

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/op"
)

// Node is a node as it was read: its path, data and Stat. Nil data is null, which differs from empty data.
type Node = op.Node

// Stat is the metadata of a node: ZooKeeper's eleven fields, the kind and the TTL.
type Stat = op.Stat

// Zxid is a position in the history of the cluster. The state machine gives the next number to every write request that
// it decides, also to one that it rejects. A Zxid means the same state at every member.
type Zxid = op.Zxid

// NodeKind says when coord deletes a node by itself.
type NodeKind = op.NodeKind

// The kinds of nodes.
const (
	PersistentNode = op.Persistent
	EphemeralNode  = op.Ephemeral
	ContainerNode  = op.Container
	TTLNode        = op.TTL
)

// ACL grants permissions to an identity.
type ACL = op.ACL

// ReadInfo describes the state that a read returned: its consistency level, position and maximum staleness.
type ReadInfo = op.ReadInfo

// EventType is the type of an event.
type EventType uint8

// The types of events.
const (
	Created    EventType = EventType(op.Created)
	Changed    EventType = EventType(op.Changed)
	Deleted    EventType = EventType(op.Deleted)
	ACLChanged EventType = EventType(op.ACLChanged)
	// Present: the node existed when the watch began. Only WithInitial yields this type.
	Present EventType = 16
	// Bookmark: all events up to Zxid have been delivered. The event has no node. WithInitial yields one after the last
	// Present event, and WithBookmarks yields one from time to time while no changes match.
	Bookmark EventType = 17
)

// String returns the type's name, such as "created".
func (t EventType) String() string {
	switch t {
	case Present:
		return "present"
	case Bookmark:
		return "bookmark"
	case Created, Changed, Deleted, ACLChanged:
		return op.EventType(t).String()
	}
	return "type_" + strconv.Itoa(int(t))
}

// Event is one item that a watch yields. Most events are one change of one node.
type Event struct {
	Type    EventType
	Path    string
	Zxid    Zxid     // of the transaction that made the change; for Present and Bookmark, the position of the watch
	Kind    NodeKind // of the node
	Version int32    // data version after the change; of a deleted node, its last one
	Data    []byte   // of the node, if HasData
	// HasData is false if the node is deleted or hidden from the caller, by this change or by a
	// later one.
	HasData bool
	// Newer is true if Data is that of a later change, whose event follows. Members keep no old
	// values.
	Newer bool
	// More is true if further events of the same transaction follow. A watch can resume only after whole transactions,
	// so use Since only with the Zxid of an event without More.
	More bool
}

// String returns a short text for logs.
func (e Event) String() string {
	if e.Type == Bookmark {
		return fmt.Sprintf("%d bookmark", e.Zxid)
	}
	return fmt.Sprintf("%d %s %s", e.Zxid, e.Type, e.Path)
}

// Token is a fencing token: it proves that its owner holds a lock or leads. Its number grows with each new holder. If a
// write is Fenced with a stale token, the state machine rejects the write.
type Token struct {
	Dir  string // directory of the lock or election, such as /locks/nightly
	Zxid Zxid   // the czxid of the holder's node, or the zxid at which the term began
	Term bool   // true for an election

	// Shared and Slots say how the lock is held if it isn't exclusive. The number of such a token doesn't grow with
	// each new holder, so the token is valid only for Fenced.
	Shared bool // held by readers
	Slots  int  // number of slots of a semaphore
}

// Locks and elections that are given by name are in these directories.
const (
	locksDir     = "/locks/"
	electionsDir = "/elections/"
)

// String returns the token as the HTTP header Coord-Fencing-Token contains it: "nightly=41", or "term:boss=57" for an
// election.
func (t Token) String() string {
	prefix, dir := "", locksDir
	if t.Term {
		prefix, dir = "term:", electionsDir
	}
	name := t.Dir
	if rest, ok := strings.CutPrefix(t.Dir, dir); ok && !strings.Contains(rest, "/") {
		name = rest
	}
	return prefix + url.PathEscape(name) + "=" + strconv.FormatUint(uint64(t.Zxid), 10)
}

// ParseToken reads the form that String returns. This form doesn't include Shared and Slots. A fenced write needs
// neither.
func ParseToken(text string) (Token, error) {
	at := strings.LastIndexByte(text, '=')
	if at < 0 {
		return Token{}, op.Errorf(op.BadRequest, "%.64q is no token: that is like nightly=41, or term:boss=57", text)
	}
	t := Token{Dir: locksDir}
	name, isTerm := strings.CutPrefix(text[:at], "term:")
	if isTerm {
		t.Dir, t.Term = electionsDir, true
	}
	name, err := url.PathUnescape(name)
	if err != nil || t.Zxid.UnmarshalText([]byte(text[at+1:])) != nil || t.Zxid == 0 {
		return Token{}, op.Errorf(op.BadRequest, "%.64q is no token: its name or its number is not valid", text)
	}
	t.Dir += name
	if strings.HasPrefix(name, "/") {
		t.Dir = name
	}
	if err := op.CheckPath(t.Dir); err != nil {
		return Token{}, err
	}
	return t, nil
}

// Check returns the operation that makes a transaction fail if the token is stale. It is for the recipe packages; programs
// use Fenced.
func (t Token) Check() op.Op {
	if t.Term {
		return &op.Term{Dir: t.Dir, Token: t.Zxid}
	}
	return &op.Holder{Dir: t.Dir, Token: t.Zxid, Rule: op.Rule{Shared: t.Shared, Slots: int32(t.Slots)}}
}

func checksOf(tokens []Token) (checks []op.Op) {
	for _, t := range tokens {
		checks = append(checks, t.Check())
	}
	return checks
}

// State is the state of a session as far as its client can tell. For that of a Client, see [Client.State].
type State struct {
	Phase Phase
	// Until is a time, by the local monotonic clock. The session is alive at least until then.
	Until time.Time
	// Err is the reason why the session is Suspended or Lost.
	Err error
}

// Phase is the phase of a session: Connected, Suspended or Lost.
type Phase uint8

// The phases of a session. It can alternate between Connected and Suspended. Lost is final.
const (
	// Connected: a member serves the session, and the leader regularly confirms that the session is alive.
	Connected Phase = iota
	// Suspended: the session has no connection, or a confirmation is overdue. It is alive at least until State.Until.
	Suspended
	// Lost: the session has ended, or its client can't prove any more that it is alive.
	Lost
)

// String returns "connected", "suspended" or "lost".
func (p Phase) String() string { return [...]string{"connected", "suspended", "lost"}[p] }
