package core

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/protocol/support"
	"github.com/coord-kv/coord/op"
)

// The state machine's behaviour depends on the version of the state. So that members of two
// releases can run side by side, the version stays the old one until all members have supported the new one for a day.
// During this day, the old release can start again. Then the leader raises the version by a command in the log, and all
// members change their behaviour at that entry. A new cluster has no old release to go back to, so it starts with the
// highest version that all its members support.
//
// A state below the floor (Config.MinLevel) is replayed by its own rules, but never served. The
// leader's first proposal raises it to the floor, which all members in the support window can
// apply. A migration at the start wouldn't do: a stopped member doesn't know how much of its log is
// committed, so members would change their rules at different entries.
//
// A member that doesn't support the version of the state stops. It isn't a candidate either, because it couldn't lead.

// DefaultRaiseAfter is how long all members must have supported a new state version before it is used.
const DefaultRaiseAfter = 24 * time.Hour

type upgrade struct {
	c              *Core
	newCluster     bool   // the cluster is new, and the version with which it starts isn't set yet
	waitedTicks    int    // ticks for which this member has known a leader below the floor
	supportedSince uint64 // Clock.Mono since when all connected members have supported a newer version; 0 if one doesn't
	proposed       uint32 // the version that this leader has proposed
}

// speaks returns the highest state version that a member supports, 0 if the member is down.
func (c *Core) speaks(id uint64) uint32 {
	if id == c.cfg.Self {
		return c.cfg.MaxLevel
	}
	return c.contacts.of(id).Speaks
}

// common returns the highest state version that all members support, 0 if one of them is down.
func (u *upgrade) common() uint32 {
	version := u.c.cfg.MaxLevel
	for _, m := range u.c.members() {
		version = min(version, m.Speaks)
	}
	return version
}

// commonToConnected is common without the members that are down.
func (u *upgrade) commonToConnected() uint32 {
	version := u.c.cfg.MaxLevel
	for _, m := range u.c.members() {
		version = min(version, cmp.Or(m.Speaks, version))
	}
	return version
}

// next returns the state version to which the state can be raised, 0 for none, and the time until that happens. The
// time is negative if some members don't support the new version or are down.
func (u *upgrade) next() (version uint32, in time.Duration) {
	version = u.c.cfg.MaxLevel
	if version <= u.c.machine.Level() || u.newCluster { // a new cluster gets its version at once
		return 0, 0
	}
	if u.supportedSince == 0 || u.common() < version {
		return version, -1
	}
	return version, max(0, u.c.cfg.RaiseAfter-time.Duration(u.c.now.Mono-u.supportedSince)*time.Millisecond)
}

// tick raises the state version when it is time. If a member is down for a while, the day doesn't start again.
func (u *upgrade) tick() {
	if len(u.c.machine.Membership().Members) > 0 {
		u.newCluster = false // a member that joins has an empty log too
	}
	if u.belowFloor() && u.c.lead != 0 {
		u.waitedTicks++
		u.askForFloor()
	}
	switch common := u.common(); {
	case common == 0:
	case common <= u.c.machine.Level():
		u.newCluster, u.supportedSince = false, 0
	case u.supportedSince == 0:
		u.supportedSince = max(1, u.c.now.Mono)
	case u.c.leading && !u.c.quarantine.halted() && u.c.now.Mono-u.supportedSince >= uint64(u.c.cfg.RaiseAfter.Milliseconds()):
		u.raise(common)
	}
}

func (u *upgrade) raise(version uint32) {
	if version <= max(u.proposed, u.c.machine.Level()) {
		return
	}
	u.proposed = version
	u.c.cfg.Log(Info, "raising the state version", "version", version)
	u.c.requests.enqueueInternalFirst(&op.SetLevel{Level: version})
}

// HeardAll reports whether this member knows which state version each member supports.
func (c *Core) HeardAll() bool { return c.upgrade.common() != 0 }

// Upgrade asks the leader to raise the state to the highest version that this member supports. If connected members
// don't support that version, it returns their ids and does nothing else. It ignores members that are down: otherwise a
// cluster that has lost a member for good couldn't be upgraded. Upgrade may be called again, for the case that the
// request was lost.
func (c *Core) Upgrade() (older []uint64) {
	version := c.cfg.MaxLevel
	for _, m := range c.members() {
		if m.Speaks != 0 && m.Speaks < version {
			older = append(older, m.ID)
		}
	}
	switch {
	case len(older) > 0 || c.machine.Level() >= version:
	case c.leading && !c.quarantine.halted():
		c.upgrade.raise(version)
	case !c.isLeader() && c.speaks(c.lead) >= version:
		c.send(c.lead, true, FrameUpgrade, nil)
	}
	return older
}

// upgradeRequest takes the request of another member to upgrade. Only a leader accepts it, so that it isn't forwarded in
// circles.
func (u *upgrade) upgradeRequest(payload []byte) error {
	if len(payload) > 0 {
		return errors.New("a request to upgrade must be empty")
	}
	if u.c.isLeader() {
		u.c.Upgrade()
	}
	return nil
}

// iterate raises the state versions that can't wait: that of a new cluster, and one below the
// floor.
func (u *upgrade) iterate() {
	c := u.c
	switch {
	case !c.isLeader() || c.quarantine.halted():
	case u.newCluster:
		// A member that stays silent for an election timeout isn't waited for.
		if u.common() != 0 || u.waitedTicks >= c.cfg.ElectionTicks {
			u.raise(u.commonToConnected())
		}
	// Until a leader has applied the entries of earlier terms, its state may only be behind. It
	// waits for the reaper too, whose deletions would otherwise be queued ahead of the raise.
	case u.belowFloor() && c.leading && !c.reaper.holdsWrites():
		u.raise(c.cfg.MinLevel)
	}
}

// askForFloor asks a leader of the previous release to raise the state to the floor. Such a leader
// would serve the old version for another day, in which this member couldn't.
func (u *upgrade) askForFloor() {
	c := u.c
	leader := c.contacts.of(c.lead)
	// That release counts old data as smaller, and holds the version back if writes would then
	// fail. While it serves, the upgrade had better stop at this member.
	fits := c.applied >= leader.Index && !c.memory.full()
	if leader.Speaks == c.cfg.MinLevel && leader.Level < c.cfg.MinLevel && fits {
		c.send(c.lead, true, FrameUpgrade, nil)
	}
}

// belowFloor reports whether this member must not serve its state. That includes the empty state of
// a new member.
func (u *upgrade) belowFloor() bool { return u.c.machine.Level() < u.c.cfg.MinLevel }

// holdsRequests reports whether requests have to wait, because they could be decided below the
// floor.
func (u *upgrade) holdsRequests() bool { return u.belowFloor() && u.proposed == 0 }

// reason says what a member waits for whose state is below the floor.
func (u *upgrade) reason() string {
	c := u.c
	switch {
	case !c.isLeader() && c.contacts.of(c.lead).Level >= c.cfg.MinLevel:
		return "catching up with the leader"
	case u.newCluster:
		return "the new cluster is choosing its state version"
	case c.memory.full():
		return fmt.Sprintf("in state version %d, the data would take %s, which exceeds --max-data: "+
			"delete data, or start release %s here again and raise the limit on all members",
			c.cfg.MinLevel, phrase.Mebibytes(c.machine.Size()), support.OldestRelease)
	}
	return fmt.Sprintf("waiting for state version %d, which needs release %s or later on all members", c.cfg.MinLevel, support.OldestRelease)
}

// checkLevel stops the member if it doesn't support the version of the state.
func (c *Core) checkLevel(index uint64) bool {
	if version := c.machine.Level(); version > c.cfg.MaxLevel {
		c.fail("entry %d raises the state version to %d, and this release supports only %d; start a newer one",
			index, version, c.cfg.MaxLevel)
		return false
	}
	return true
}

// outdated reports whether the state of another member has a version that this member doesn't support.
func (c *Core) outdated() bool {
	for _, b := range c.contacts.all {
		if b.Level > c.cfg.MaxLevel {
			return true
		}
	}
	return false
}

// mayLead reports whether this member may become a candidate.
func (c *Core) mayLead() bool {
	return c.quarantine.health != Quarantined && !c.outdated() && c.truncatedLog.permits(c.cfg.Self, c.lastEntry())
}

// couldLead reports whether another member could lead, as far as this member knows.
func (c *Core) couldLead(id uint64) bool {
	b := c.contacts.of(id)
	return b.Halt != Quarantined && (b.Speaks == 0 || b.Speaks >= c.machine.Level())
}
