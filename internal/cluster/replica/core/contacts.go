package core

import (
	"slices"
	"time"
)

// contacts tracks which members are up, and which have left for good.
//
// A member that has just joined, or was away, has an outdated configuration. So the core accepts frames of any member
// that the network admits, and sends its own state to all members that send theirs.
type contacts struct {
	c       *Core
	started uint64 // Clock.Mono
	last    map[uint64]contact

	removed []uint64 // see Published.Removed
	next    []uint64 // becomes removed when a majority has applied the entry at nextAt
	nextAt  uint64
}

// contact describes the last MemberState of a member.
type contact struct {
	at     uint64 // Clock.Mono
	behind uint64 // entries that were committed here, but not applied there
}

// maxBehind is how many entries a member may lack when it becomes a voter or the leader.
const maxBehind = 1000

func (k *contacts) receive(from uint64, b *MemberState) {
	k.last[from] = contact{k.c.now.Mono, k.c.committed - min(k.c.committed, b.Index)}
}

// silent returns the time since a member last sent its state, or since this member started.
func (k *contacts) silent(id uint64) time.Duration {
	if id == k.c.cfg.Self {
		return 0
	}
	return time.Duration(k.c.now.Mono-max(k.started, k.last[id].at)) * time.Millisecond
}

// behind returns how many committed entries a member hadn't applied at its last report. This member may be behind itself, so
// the leader's report counts too.
func (k *contacts) behind(id uint64) uint64 {
	c := k.c
	newest, applied := c.digests.states[c.lead].Index, c.digests.states[id].Index
	if id == c.cfg.Self {
		applied = c.applied
	} else if !k.up(id) {
		newest = 0
	}
	return max(k.last[id].behind, newest-min(newest, applied))
}

// up reports whether a member supports the state version, and has sent its state within the longest election timeout.
func (k *contacts) up(id uint64) bool {
	c := k.c
	return c.speaks(id) >= c.machine.Level() && k.silent(id) <= time.Duration(2*c.cfg.ElectionTicks)*c.cfg.Tick
}

// unfit returns what a member has to do before it can become a voter or the leader, or "". It must have applied the
// current configuration. Otherwise it could need a checkpoint that can't be made without its vote.
func (k *contacts) unfit(id uint64) string {
	switch b := k.c.digests.states[id]; {
	case id == k.c.cfg.Self:
	case !k.up(id):
		return "come up"
	case b.Halt != Healthy || b.Index < k.c.confIndex || k.last[id].behind > maxBehind:
		return "catch up"
	case !k.c.digests.hasSpace(id):
		return "get free disk space"
	}
	return ""
}

// others returns the other members of the configuration, and those outside it that are up.
func (k *contacts) others() []uint64 {
	ids := slices.Concat(k.c.conf.GetVoters(), k.c.conf.GetLearners())
	known := len(ids)
	for id := range k.last {
		if !k.c.isMember(id) && k.up(id) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids[known:])
	return slices.DeleteFunc(ids, func(id uint64) bool { return id == k.c.cfg.Self })
}

// tick confirms removals that a majority of the voters has applied. Until then, an election may need the vote of the
// removed member.
func (k *contacts) tick() {
	c := k.c
	if all := c.machine.Membership().Removed; len(all) > len(k.next) {
		k.next, k.nextAt = all, c.applied
	}
	if len(k.next) == len(k.removed) || c.quarantine.halted() {
		return
	}
	applied := 0
	for _, id := range c.conf.GetVoters() {
		if id == c.cfg.Self || c.digests.states[id].Index >= k.nextAt {
			applied++
		}
	}
	if 2*applied <= len(c.conf.GetVoters()) {
		return
	}
	k.removed = k.next
	for _, id := range k.removed {
		delete(k.last, id)
		delete(c.digests.states, id)
		delete(c.memory.others, id)
	}
}
