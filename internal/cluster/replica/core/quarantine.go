package core

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/op/wire"
)

// StateHealth says whether the state of a member can be trusted.
type StateHealth uint8

// A suspect or quarantined member is called halted. It serves nothing, but still stores entries, acknowledges them and
// votes, because its log is valid. A suspect member also applies entries, in order to compare its state, but delays all
// responses and notifications. A quarantined member leaves entries in the log until its state is replaced.
const (
	Healthy     StateHealth = iota
	Suspect                 // another member has a different state, and no majority is known to have this one
	Quarantined             // a majority has a different state, which must replace this one
)

// String returns the name that users see.
func (h StateHealth) String() string { return [...]string{"running", "doubtful", "quarantined"}[h] }

// quarantine decides what a member does when states differ. The state of a strict majority of the voters is the right
// one. A member with another state replaces it with a checkpoint of the majority's state from which its own log
// continues. It keeps its own checkpoint until the new one is in place, because it couldn't start without one. If there
// is no majority, all members stop serving and keep their data, so that an operator can examine it.
type quarantine struct {
	c            *Core
	health       StateHealth
	times        uint64            // number of times that the member halted
	healing      *ReceivedSnapshot // the majority's state that is to be installed
	ticks        int               // ticks since this member last asked the leader for its state
	notifiedUpTo uint64            // index up to which responses and notifications were sent
	delayed      []func()          // delayed responses and notifications
}

// halted reports whether the state must not be shown to anybody.
func (q *quarantine) halted() bool { return q.health != Healthy }

// frozen reports whether entries must not be applied: the member is quarantined, or has delayed too many notifications.
func (q *quarantine) frozen() bool { return q.health == Quarantined || len(q.delayed) >= maxDelayed }

const maxDelayed = 1 << 14 // an entry needs three at most

// notify calls f, which sends responses or notifications. If the member is halted, f is called once the state has turned
// out to be right.
func (q *quarantine) notify(f func()) {
	if q.halted() {
		q.delayed = append(q.delayed, f)
	} else {
		f()
	}
}

// resume ends the halt, and returns the delayed calls. The caller decides whether they are still valid.
func (q *quarantine) resume() (held []func()) {
	held = q.delayed
	q.health, q.delayed = Healthy, nil
	return held
}

// reason explains why the member serves nothing, and what to do if it can't recover by itself.
func (q *quarantine) reason() string {
	running := 0
	for _, id := range q.c.conf.GetVoters() {
		if b := q.c.contacts.of(id); b.Halt == Healthy && b.Speaks != 0 {
			running++
		}
	}
	switch {
	case q.health == Quarantined && running > 0:
		return "the state of this member differs from the majority's, and is being replaced"
	default:
		return "the states of the members differ, and no majority is known to have the same one: start the missing members, or compare " +
			"the data directories, which aren't changed, and replace the wrong ones"
	}
}

// judge reacts to new results of the comparison.
func (q *quarantine) judge() {
	d, voters := &q.c.digests, len(q.c.conf.GetVoters())
	switch {
	case q.health == Quarantined: // ends only when the state is replaced
	case 2*len(d.differ) > voters:
		q.stop(Quarantined, "the state of this member differs from the majority's: it serves nothing until its state is replaced")
		q.ticks = q.c.cfg.ElectionTicks
	case len(d.differ) > 0 && 2*d.agreeing() <= voters:
		if q.health == Healthy {
			q.stop(Suspect, "no majority of the members is known to have the same state as this one: it serves nothing for now")
			q.requestDigests()
		}
	case q.health == Suspect:
		q.c.cfg.Log(Info, "a majority of the members has the same state as this member")
		for _, f := range q.resume() {
			f()
		}
		q.c.catchUp()
	}
}

func (q *quarantine) stop(why StateHealth, what string) {
	if q.health == Healthy {
		q.times++
		q.notifiedUpTo = q.c.applied
	}
	// If a suspect member is quarantined, its delayed results come from a wrong state. healed resolves their requests.
	q.health, q.delayed = why, nil
	q.c.reads.halt()
	q.c.cfg.Log(Warn, what, "index", q.c.applied)
}

// requestDigests asks the others for their digest at the last index that this member has applied.
func (q *quarantine) requestDigests() {
	q.c.sendOthers(FrameDigestRequest, wire.Uint(nil, q.c.applied))
}

// tick makes a quarantined follower fetch the leader's state. A quarantined leader hands over first.
func (q *quarantine) tick() {
	c := q.c
	switch {
	case q.health == Suspect:
		q.judge() // the voters may have changed
	case q.health == Quarantined && !c.isLeader():
		q.fetch()
	}
}

// fetch asks the leader for its state, once in each election timeout.
func (q *quarantine) fetch() {
	c := q.c
	q.ticks++
	if q.ticks < c.cfg.ElectionTicks || c.lead == 0 {
		return
	}
	c.checkpoints.hurry()
	if c.checkpoints.busy() || q.healing != nil || c.snapshotCheck.busy() {
		return
	}
	q.ticks = 0
	c.send(c.lead, true, FrameSnapshotRequest, wire.Uint(nil, c.FirstIndex()-1))
}

// reachable reports whether this member's log continues from a snapshot, also on the disk.
func (q *quarantine) reachable(s *raftpb.Snapshot) bool {
	term, err := q.c.log.Term(s.GetMetadata().GetIndex())
	return err == nil && term == s.GetMetadata().GetTerm() && s.GetMetadata().GetIndex() <= min(q.c.committed, q.c.writes.durable())
}

// take returns the state that is to be installed in this iteration, or nil.
func (q *quarantine) take() *ReceivedSnapshot {
	if q.healing != nil {
		q.healing.Keep = true
	}
	return q.healing
}

// healed replaces the state with the majority's, and applies the log after it. If that skips entries, their requests
// are resolved in the same way as after a snapshot.
func (q *quarantine) healed() {
	c, in := q.c, q.healing
	at := in.Message.GetSnapshot().GetMetadata()
	skipped := at.GetIndex() > q.notifiedUpTo
	q.healing = nil
	q.resume()
	c.replaceState(in, at.GetIndex(), at.GetTerm())
	if skipped {
		c.requests.installed()
	}
	c.keepalives.installed()
	c.checkpoints.request() // Raft may still refer to the old checkpoint
	c.cfg.Log(Info, "this member has the majority's state again", "index", at.GetIndex())
	c.catchUp()
}

// stateRequest sends the current checkpoint to a quarantined member. If that member's log doesn't continue from there, this
// member first writes a new checkpoint.
func (q *quarantine) stateRequest(from uint64, payload []byte) error {
	r := wire.NewReader(payload)
	base := r.Uint()
	if err := r.Done(); err != nil {
		return err
	}
	c, last := q.c, q.c.checkpoints.last
	switch {
	case !c.isLeader() || q.halted() || c.snapshots.sending[from] != 0 || !c.isMember(from):
	case c.checkpoints.busy():
		c.checkpoints.hurry()
	case last.index == 0 || last.index < base || !inConf(last.conf, from):
		c.checkpoints.request()
	default:
		c.sendCheckpoint(from)
	}
	return nil
}
