package check

import (
	"bytes"
	"fmt"

	"github.com/coord-kv/coord/op"
)

// delay reserves a lock for its previous owner.
type delay struct {
	owner string
	path  string // path of the node that its holder has left
	until uint64 // age of the state when the delay ends
}

// delays has the holders of locks with a delay, and the current delays.
type delays struct {
	ns     *Namespace
	owners map[op.SessionID]string
	held   map[string]*Turn // by directory
	closed map[string]delay
}

// Delayed checks locks with a delay. If the session of the holder ends without being closed by it, only the same owner
// can be granted the lock until the delay is over, measured by the age of the state. The delay also ends if the lock is
// broken by force, or if the owner is granted it again, even if the owner isn't told.
func Delayed(h *History) error {
	turns := h.granted()
	x := &delays{NewNamespace(), map[op.SessionID]string{}, map[string]*Turn{}, map[string]delay{}}
	for _, t := range h.Turns {
		if !t.Leads {
			x.owners[t.Session] = t.Owner
		}
	}
	for d := range h.Replay(x.ns) {
		x.follow(d)
		for ; d.Fresh && len(turns) > 0 && turns[0].Granted <= x.ns.Zxid(); turns = turns[1:] {
			t := turns[0]
			if c, ok := x.closed[t.Dir]; ok && t.Owner != c.owner && x.ns.age < c.until {
				return fmt.Errorf("%v, although the lock was reserved for %s for another %d ms", t, c.owner, c.until-x.ns.age)
			}
			if t.exclusive() && t.Delay > 0 {
				x.held[t.Dir] = t
			}
		}
	}
	return nil
}

// follow records the changes of a decision: first deleted nodes, then ended sessions.
func (x *delays) follow(d *Decision) {
	for _, e := range d.Events {
		dir := op.Parent(e.Path)
		if e.Type != op.Deleted {
			continue
		}
		if c := x.closed[dir]; c.path == e.Path && (x.owners[d.Request.Session] == c.owner || breaks(d)) {
			delete(x.closed, dir)
		}
		if t := x.held[dir]; t != nil && t.Path == e.Path && x.ns.sessions[t.Session] != nil {
			delete(x.held, dir)
		}
	}
	for dir, t := range x.held {
		if x.ns.sessions[t.Session] != nil {
			continue
		}
		delete(x.held, dir)
		if c, ok := d.Request.Op.(*op.CloseSession); !ok || c.Killed {
			x.closed[dir] = delay{t.Owner, t.Path, x.ns.age + uint64(t.Delay.Milliseconds())}
		}
	}
}

// breaks reports whether a decision breaks a lock by force, which is recorded in the lock's history.
func breaks(d *Decision) bool {
	ops, _ := made(d.Request.Op, &d.Result)
	for _, o := range ops {
		if x, ok := o.(*op.Create); ok && bytes.Contains(x.Data, []byte(`"ended":"broken"`)) {
			return true
		}
	}
	return false
}
