package op

// EventType is the kind of change of a node.
type EventType uint8

const (
	Created EventType = 1 + iota
	Changed
	Deleted
	ACLChanged
)

// String returns "created", "changed", "deleted" or "acl_changed".
func (t EventType) String() string {
	return [...]string{"", "created", "changed", "deleted", "acl_changed"}[t]
}

// Event is one change of one node. The events of one request have its zxid, are in the order of the changes, and are
// delivered together. An event has no data. Front ends add the node's current data if the node hasn't changed since the
// event.
type Event struct {
	Zxid    Zxid
	Type    EventType
	Kind    NodeKind
	Path    string
	Version int32 // data version after the change; of a deleted node, its last one

	// LatchClosed says that the created node is a count of a latch that needs more counts. It is never stored or sent, so it
	// is false in an event that was read back.
	LatchClosed bool

	ACL    *ACLRef
	OldACL *ACLRef // with ACLChanged, the one before; never stored or sent, so it is nil in an event that was read back
}

// ACLRef is an ACL with the number that identifies it in the state. Numbers are never reused. An ACLRef is immutable
// and shared by all nodes and events with the same list.
type ACLRef struct {
	ID   uint64
	List []ACL
}
