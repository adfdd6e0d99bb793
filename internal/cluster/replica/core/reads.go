package core

import (
	"encoding/binary"
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// Read waits for a state that is fresh enough.
type Read struct {
	Options op.ReadOptions
	Done    func(*fsm.View, op.ReadInfo, error) // called once, unless the read is abandoned

	round     freshness // result of the ReadIndex round that the read has waited for
	abandoned atomic.Bool
}

// Abandon ends the wait. It always returns true, because a read changes nothing. It may be called while the core runs.
func (r *Read) Abandon() bool {
	r.abandoned.Store(true)
	return true
}

// round is a ReadIndex round: a majority confirms that the leader still leads, and the leader returns its commit index.
// At most one round is in progress. It serves all reads that were waiting when it began. On a leader, it also confirms
// the keep-alives that arrived before it began, and allows the expiry of sessions that were due then.
type round struct {
	first      uint64 // the number of its first attempt
	start      uint64 // Clock.Mono
	ticks      int    // since the last attempt
	reads      []*Read
	keepalives *keepaliveRound // only on a leader
}

// reads makes reads wait for ReadIndex rounds. Each attempt has its own number, which is never reused, also not after a
// restart. So a response to an earlier round isn't taken for that to a later one.
type reads struct {
	c       *Core
	next    uint64       // the number of the latest attempt
	waiting []*Read      // arrived after the current round began, so its index may be too old for them
	round   *round       // nil if none is in progress; it never outlasts its leader
	asked   []*Read      // reads whose round has finished, until its index is applied
	fresh   [2]freshness // results of the first and the last round whose index isn't applied yet

	serving  bool   // the index of a round was applied since the start or the last halt
	freshAt  uint64 // the start of the latest round whose index is applied
	provedAt uint64 // like freshAt, but a halt doesn't reset it
	began    uint64 // Clock.Mono at the start of the last round

	took [2]uint64 // milliseconds that the last two rounds have waited for their response
}

// freshness is the result of a ReadIndex round. A state that has applied index contains everything that was committed
// at start, a value of Clock.Mono.
type freshness struct{ index, start uint64 }

func (q *reads) init(c *Core) { q.c, q.next = c, c.firstNumber() }

// Read adds a read that can't be served from Published.
func (c *Core) Read(r *Read) {
	if err := c.missing(); err != nil {
		c.answer(func() { r.Done(nil, op.ReadInfo{}, err) })
		return
	}
	c.reads.waiting = append(c.reads.waiting, r)
}

// InRound reports whether a ReadIndex round is in progress.
func (c *Core) InRound() bool { return c.reads.round != nil }

// iterate begins a round if one is needed. For reads, it does so immediately. The same applies to a member that hasn't
// caught up yet, which learns from the round how far it has to get, and to urgent keep-alives. Other keep-alives, expiries
// and the proof that the member is current wait for a tick.
//
// A new leader first has to apply an entry of its own term. Raft ensures this itself, except in a cluster with one
// member: there, the commit index after a restart may be lower than that of acknowledged entries.
func (q *reads) iterate() {
	due := (q.c.leading && q.c.keepalives.wantRound()) || (q.c.ticked && q.wantsProof())
	if q.round != nil || q.c.lead == 0 || q.c.reaper.holdsReads() || (len(q.waiting) == 0 && !due && (q.serving || q.fresh[0].start != 0)) {
		return
	}
	// The round takes only what waits now. A later read may follow a write that the round's index lacks.
	q.round = &round{first: q.next + 1, start: q.c.now.Mono, reads: q.waiting}
	q.waiting, q.began = nil, q.c.now.Mono
	if q.c.leading {
		q.round.keepalives = q.c.keepalives.beginRound()
	}
	q.ask()
}

func (q *reads) ask() {
	q.next++
	q.round.ticks = 0
	// On a follower, Raft forwards the question to the leader. The result comes to confirmed in a later Ready.
	q.c.raft.ReadIndex(binary.BigEndian.AppendUint64(nil, q.next))
}

// tick asks again if there is no response, because Raft may drop the question or the response without an error. A response to
// an earlier attempt still counts. Otherwise no round would ever end on a slow network.
func (q *reads) tick() {
	if q.round == nil {
		return
	}
	q.round.ticks++
	if q.round.ticks >= q.c.cfg.ElectionTicks {
		q.ask()
	}
}

// leaderChanged gives up the round, because it would confirm another leader.
func (q *reads) leaderChanged() {
	if q.round == nil {
		return
	}
	live := slices.DeleteFunc(q.round.reads, func(r *Read) bool { return r.abandoned.Load() })
	q.waiting = append(live, q.waiting...)
	// With began reset, wantsProof asks the next leader on the next tick.
	q.round, q.began = nil, 0
}

// confirmed takes Raft's response to a round.
func (q *reads) confirmed(rs raft.ReadState) {
	if q.round == nil || len(rs.RequestCtx) != 8 || binary.BigEndian.Uint64(rs.RequestCtx) < q.round.first {
		return
	}
	r := q.round
	q.round = nil
	q.took = [2]uint64{q.took[1], q.c.now.Mono - r.start}
	told := freshness{rs.Index, r.start}
	for _, read := range r.reads {
		read.round = told
	}
	q.asked = append(q.asked, r.reads...)
	// The first result stays until its index is applied. A member that is always behind would never reach the last one.
	q.fresh[1] = told
	if q.fresh[0].start == 0 {
		q.fresh[0] = told
	}
	// Keep-alives don't wait for the index to be applied: they only need the proof that this member still leads.
	if r.keepalives != nil {
		q.c.keepalives.endRound(r.keepalives)
	}
}

// roundTrip returns how many milliseconds the leader takes to respond. One slow round doesn't
// count, because it may have waited for the end of an outage. Beyond staleLimit, this member has no
// clients.
func (q *reads) roundTrip() uint64 { return min(q.took[0], q.took[1], millis(q.c.staleLimit())) }

// usable reports whether the state may answer reads once it is fresh enough.
func (q *reads) usable() bool { return !q.c.quarantine.halted() && !q.c.upgrade.belowFloor() }

// settle updates how fresh the state is.
func (q *reads) settle() {
	for range q.fresh {
		first := q.fresh[0]
		if !q.usable() || first.start == 0 || q.c.applied < first.index {
			return
		}
		// The start of the round counts, not this moment. Otherwise a member that is always far behind would seem current.
		q.freshAt = first.start
		q.provedAt = first.start
		q.serving = true
		q.fresh[0] = q.fresh[1]
		if first == q.fresh[1] {
			q.fresh = [2]freshness{}
		}
	}
}

// halt stops serving. Reads continue to wait.
func (q *reads) halt() {
	q.serving = false
	q.freshAt = 0
	q.fresh = [2]freshness{}
}

// answer answers all reads for which the published view is fresh enough.
func (q *reads) answer() {
	q.asked = q.sift(q.asked, func(r *Read) bool { return q.usable() && q.c.applied >= r.round.index })
	q.waiting = q.sift(q.waiting, q.early)
	if q.round != nil {
		q.round.reads = q.sift(q.round.reads, q.early)
	}
}

// early reports whether a sequential read can be answered without a round, because the view has its zxid.
func (q *reads) early(r *Read) bool {
	return q.serving && r.Options.Level == op.Sequential && q.c.pub.View.Zxid() >= r.Options.MinZxid
}

func (q *reads) sift(list []*Read, ready func(*Read) bool) []*Read {
	if len(list) == 0 {
		return nil
	}
	keep := list[:0]
	for _, r := range list {
		switch {
		case r.abandoned.Load():
		case ready(r):
			q.finish(r)
		default:
			keep = append(keep, r)
		}
	}
	return keep
}

// finish answers a read with the published view. The view is at least as fresh as the read's round. So if the requested
// zxid is still higher, this cluster has never reached it.
func (q *reads) finish(r *Read) {
	p := q.c.pub
	p.FreshAt = max(p.FreshAt, r.round.start)
	v, info := p.View, p.info(r.Options.Level, q.c.now.Mono)
	q.c.answer(func() {
		if err := checkPosition(v, r.Options.MinZxid); err != nil {
			r.Done(nil, op.ReadInfo{}, err)
			return
		}
		r.Done(v, info, nil)
	})
}

func checkPosition(v *fsm.View, min op.Zxid) error {
	switch {
	case min > v.Zxid():
		return &op.Error{Code: op.FutureZxid, Detail: "no state of this cluster has reached that zxid; it may be from another cluster or from before a restore"}
	case min != 0 && min < v.Floor():
		return &op.Error{Code: op.ClusterChanged, Oldest: v.Floor(), Detail: "that zxid is from before this cluster was restored from a backup; start over without it"}
	}
	return nil
}

func (p *Published) info(level op.Level, now uint64) op.ReadInfo {
	info := op.ReadInfo{Level: level, Zxid: p.View.Zxid(), Staleness: -1}
	if p.FreshAt != 0 {
		info.Staleness = time.Duration(now-p.FreshAt) * time.Millisecond
	}
	return info
}

// Serve answers a read from the published state. It returns false if the read has to wait in the core. It may be called
// by any goroutine, so that most reads don't involve the core.
func (p *Published) Serve(o op.ReadOptions, now uint64) (*fsm.View, op.ReadInfo, error, bool) {
	if !p.Serving {
		return nil, op.ReadInfo{}, nil, false
	}
	info := p.info(o.Level, now)
	fresh := o.MinZxid <= info.Zxid
	switch o.Level {
	case op.Linearizable:
		fresh = false
	case op.Bounded:
		fresh = fresh && info.Staleness >= 0 && info.Staleness <= o.Max
	}
	if !fresh {
		return nil, op.ReadInfo{}, nil, false
	}
	if err := checkPosition(p.View, o.MinZxid); err != nil {
		return nil, op.ReadInfo{}, err, true
	}
	return p.View, info, nil, true
}
