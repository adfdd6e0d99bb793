package core

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/op"
)

// reserve applies the rule of package limits to the limits that aren't part of the state: the memory for data, and the disks. While one
// is reached, a member refuses new work before it enters the log. That needs no state version, and members may differ in it.
//
// The reserve doesn't begin at the limit, but at the size to which new work has brought the state. That can be far above the
// limit: writes that were admitted in time still arrive, and the limit can fall.
type reserve struct {
	c    *Core
	used int64 // by how much the state has grown since the limit was reached, without new work; a start resets it

	sizeBefore int64             // of the state, before the batch that is being applied; 0 if that batch doesn't count
	sessions   map[string]int64  // how many each client had when it first opened one from the reserve
	uses       map[string]string // results of largest in this tick, by the caller's identities
}

// maxReserveClients bounds reserve.sessions.
const maxReserveClients = 10_000

// limited reports whether a limit is reached.
func (r *reserve) limited() bool { return r.c.memory.full() || r.c.space.low() }

func (r *reserve) size() int64 {
	data := r.c.machine.Size() - r.used
	return limits.Reserve(min(data, cmp.Or(r.c.memory.limit, data)), limits.LeastBytes)
}

func (r *reserve) tick() {
	r.uses = nil
	if !r.limited() {
		r.used = 0
		r.sessions = nil
	}
}

// beforeBatch and afterBatch count what a batch takes from the reserve or gives back, whichever member has admitted its requests.
func (r *reserve) beforeBatch(b *op.Batch) {
	adds := func(x *op.Request) bool {
		d := r.c.machine.Demand(x)
		return d.Purpose == limits.Adds && d.Grows
	}
	r.sizeBefore = 0
	if r.limited() && !r.c.Replaying() && !slices.ContainsFunc(b.Requests, adds) {
		r.sizeBefore = r.c.machine.Size()
	}
}

func (r *reserve) afterBatch() {
	if r.sizeBefore != 0 {
		r.used = max(0, r.used+r.c.machine.Size()-r.sizeBefore)
	}
}

// admit returns an error if a limit refuses the request.
func (r *reserve) admit(x *op.Request) *op.Error {
	if !r.limited() {
		return nil
	}
	d := r.c.machine.Demand(x)
	free := d.Purpose.Share(r.size()) - r.used
	switch {
	case d.Purpose == limits.Adds && (d.Grows || r.c.space.low()): // a value of the same size takes space in the log
		return r.refusal(x, "")
	case d.Purpose == limits.Frees || !d.Grows:
		return nil
	case free <= 0:
		return r.refusal(x, fmt.Sprintf("Work in progress has also taken %s of the reserve of %s. ", phrase.Mebibytes(r.used), phrase.Mebibytes(r.size())))
	case d.Purpose == limits.Connects && r.opened(d)*d.Bytes >= free:
		// As with all shares, a client may hold no more than is still free. One that leaks sessions then leaves some for the workers.
		return r.refusal(x, fmt.Sprintf("This client has opened %s since then, which is the limit for one client. ", phrase.Plural(int(r.opened(d)), "session")))
	}
	return nil
}

// opened returns how many sessions a client has from the reserve.
func (r *reserve) opened(d limits.Demand) int64 {
	if r.sessions == nil || len(r.sessions) >= maxReserveClients {
		r.sessions = map[string]int64{}
	}
	if before, known := r.sessions[d.Client]; !known || d.Sessions < before {
		r.sessions[d.Client] = d.Sessions
	}
	return d.Sessions - r.sessions[d.Client]
}

// refusal names the limit, what takes the room, and the next step. more is a sentence about the reserve, or "".
func (r *reserve) refusal(x *op.Request, more string) *op.Error {
	c := r.c
	limit, use := c.memory.why(), r.largest(x.Auth)
	if !c.memory.full() {
		limit = c.space.why()
		if size := c.machine.Size(); size < c.cfg.MinFreeSpace/16 {
			use = "The data takes only " + phrase.Mebibytes(size) + ", so deleting nodes frees little"
		}
	}
	return op.Errorf(op.NoSpace, "%s. %s%s", limit, more, use)
}

// largest describes what takes the room. It looks at hundreds of nodes, so a client that repeats a refused write gets the same text
// for a tick.
func (r *reserve) largest(auth []op.Identity) string {
	caller := fmt.Sprintf("%q", auth)
	if r.uses == nil {
		r.uses = map[string]string{}
	}
	if r.uses[caller] == "" {
		r.uses[caller] = r.c.pub.View.Largest(auth).String()
	}
	return r.uses[caller]
}
