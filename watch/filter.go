package watch

import "github.com/coord-kv/coord/op"

// Scope says which nodes a filter covers. The node at its path needn't exist.
type Scope uint8

const (
	Exact    Scope = iota // the node at the path
	Children              // the node and its children
	Subtree               // the node and all its descendants
	numScopes
)

// String returns "exact", "children" or "subtree".
func (s Scope) String() string { return [...]string{"exact", "children", "subtree"}[s] }

// reaches reports whether the scope includes a node that is this many levels below the path.
func (s Scope) reaches(levels int) bool {
	switch s {
	case Exact:
		return levels == 0
	case Children:
		return levels <= 1
	}
	return true
}

// Types is a set of event types. The empty set stands for all types.
type Types uint8

// Copy has all types, for a reader that keeps a copy of the nodes. Its stream also ends with history_gone if the rules take
// away a part of what it covers, because the copy of that part would become stale unnoticed.
const Copy Types = 1<<7 | 1<<op.Created | 1<<op.Changed | 1<<op.Deleted | 1<<op.ACLChanged

// LatchWait has all types, for a reader that waits until a latch opens. Its stream may leave out the counts after which the
// latch is still closed.
const LatchWait Types = 1<<6 | 1<<op.Created | 1<<op.Changed | 1<<op.Deleted | 1<<op.ACLChanged

// TypesOf returns the set of these types.
func TypesOf(types ...op.EventType) Types {
	var set Types
	for _, t := range types {
		set |= 1 << t
	}
	return set
}

func (set Types) has(t op.EventType) bool { return set == 0 || set&(1<<t) != 0 }

func (set Types) selects(ev *op.Event) bool {
	return set.has(ev.Type) && (set != LatchWait || !ev.LatchClosed)
}

// Filter selects the events of a stream.
type Filter struct {
	Path  string
	Scope Scope
	Types Types         // zero means all
	Auth  []op.Identity // identities of the caller; they must not change while the stream is open
}

func (f *Filter) check() error {
	if f.Scope >= numScopes {
		return op.Errorf(op.BadRequest, "unknown scope %d", f.Scope)
	}
	return op.CheckPath(f.Path)
}

// matches reports whether the stream gets the event. It includes the check of ACL and rules. rules may be nil.
func (f *Filter) matches(ev *op.Event, rules Rules) bool {
	switch {
	case !f.Types.selects(ev) || !f.covers(ev.Path):
		return false
	case f.permits(ev.ACL), f.permits(ev.OldACL): // a caller that loses the right gets this last event
		return rules == nil || rules.Allows(ev.Path, f.Auth, op.Read)
	}
	return rules != nil && rules.Administers(f.Auth)
}

func (f *Filter) permits(acl *op.ACLRef) bool {
	return acl != nil && op.Permits(acl.List, f.Auth, op.Read)
}

func (f *Filter) covers(path string) bool {
	switch f.Scope {
	case Exact:
		return path == f.Path
	case Children:
		return path == f.Path || op.Parent(path) == f.Path
	}
	return op.Within(path, f.Path)
}
