package ws

import (
	"iter"
	"slices"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// A pong lets a holder go on working, so it must not overtake a download while the client is still
// finding out that it has lost something. That takes reads, each of which waits for a large
// message. If these are too slow, the session ends, as it would without any overtaking.
//
// Add no rule here. docs/adr/0025-keep-alives-overtake-downloads.md says when this file can go.

// lossMessages is the number of large messages during which a client begins to watch, gets the
// event of a loss, and reads its reason.
const lossMessages = 3

// heldPongs is a part of a batch. It counts time in messages of the backlog.
type heldPongs struct {
	list       []heldPong // empty without a backlog
	now, until int
	owned      iter.Seq[string] // the session's ephemeral nodes at the last look; may be nil
	lookedAt   op.Zxid
}

// heldPong has its own time, so that a session that keeps releasing locks still gets pongs.
type heldPong struct {
	r     *request
	until int
}

// noteLosses looks whether a node of the session was deleted since the last call. The first call
// precedes a large write, and takes constant time.
func (c *conn) noteLosses() {
	v, _, _, _ := c.s.backend.ViewNow(op.ReadOptions{Level: op.Eventual})
	if v == nil {
		return // the session can't be confirmed either
	}
	s, ok := v.Session(c.session.ID())
	if !ok {
		return
	}

	h := &c.out.pongs
	lost := false
	switch {
	case h.owned == nil:
		lost = c.s.uptime() < c.session.unsureUntil
	case h.lookedAt != v.Zxid():
		lost = !containsAll(s.Ephemerals(), h.owned)
	}
	h.owned, h.lookedAt = s.Ephemerals(), v.Zxid()

	if lost { // the event may be the last of those that wait, and these get every other message
		h.until = h.now + lossMessages + 2*c.wokenWithData()
	}
}

// wokenWithData returns how many watches have events that are postponed, or are about to be.
func (c *conn) wokenWithData() int {
	n := len(c.out.woken)
	for _, w := range slices.Concat(c.out.rest.ready, c.out.replays) {
		if !w.postponed && c.coversMuch(w) {
			n++
		}
	}
	return n
}

// containsAll reports whether all has each path of some. Both are sorted.
func containsAll(all, some iter.Seq[string]) bool {
	missing := slices.Collect(some)
	for path := range all {
		if len(missing) > 0 && missing[0] == path {
			missing = missing[1:]
		}
	}
	return len(missing) == 0
}

// holdPong holds r back if it is a pong that must not overtake, and reports whether it has.
func (c *conn) holdPong(r *request) bool {
	h := &c.out.pongs
	if _, isPong := r.frame.(*frame.Pong); !isPong || !c.holds(h.until) {
		return false
	}
	h.list = append(h.list, heldPong{r, h.until})
	return true
}

func (c *conn) holds(until int) bool {
	return c.out.hasBacklog() && (c.out.pongs.now < until || c.mustResign())
}

// releasePongs follows a message of the backlog. It appends the pongs whose time has come.
func (c *conn) releasePongs() error {
	h := &c.out.pongs
	h.now++
	for len(h.list) > 0 && !c.holds(h.list[0].until) {
		r := h.list[0].r
		h.list = h.list[1:]
		if err := c.answer(r); err != nil {
			return err
		}
	}
	return nil
}

// mustResign reports whether a transfer has asked the session to end a term. The successor waits
// for only one timeout.
func (c *conn) mustResign() bool {
	if !c.out.knowsTerms {
		v, _, _, _ := c.s.backend.ViewNow(op.ReadOptions{Level: op.Eventual})
		c.out.knowsTerms, c.out.resigns = true, v == nil || c.hasTransferredTerm(v)
	}
	return c.out.resigns
}

// hasTransferredTerm reports whether the session's node in an election was written during the term.
func (c *conn) hasTransferredTerm(v *fsm.View) bool {
	s, ok := v.Session(c.session.ID())
	if !ok {
		return false
	}

	auth := c.who().Auth
	for path := range s.Ephemerals() {
		node := v.Read(&op.Exists{Path: path}, auth).Stat
		if node == nil || node.Version == 0 {
			continue
		}

		dir := op.Parent(path)
		term := v.Read(&op.Exists{Path: dir}, auth).Stat
		if term != nil && term.Mzxid < node.Mzxid && v.Read(&op.Term{Dir: dir, Token: term.Mzxid}, auth).Err == nil {
			return true
		}
	}
	return false
}
