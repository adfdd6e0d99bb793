package sim

import (
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/protocol/support"
)

// A member of an earlier release is today's code with that release's state versions. Below the
// floor, it only stands in for the writer of old data: no member of this release serves those.

// firstRelease returns the highest state version of the release with which the members begin, or 0
// for this release.
func (p *Profile) firstRelease() uint32 {
	switch {
	case !p.Upgrade:
		return 0
	case p.Seed%2 == 0:
		return support.OldestVersion
	}
	version := 1 + uint32(p.Seed/2)%(support.OldestVersion-1)
	if p.changesMembers() {
		return max(version, 2) // the first with members in the state
	}
	return version
}

func (p *Profile) beginsBelowFloor() bool {
	return p.Upgrade && p.firstRelease() < support.OldestVersion
}

// floor returns Config.MinLevel.
func (m *member) floor() uint32 {
	if m.stateVersion == support.OldestVersion {
		return m.w.profile.firstRelease() // the last release serves the state that it finds
	}
	return m.stateVersion
}

// upgrade installs the last release or this one. The member must be stopped.
func (m *member) upgrade() {
	m.w.count.Upgrades++
	if m.stateVersion < support.OldestVersion && m.w.chance(30) {
		m.stateVersion = support.OldestVersion
	} else {
		m.stateVersion = 0
	}
}

// hasOldData reports whether the first release has written something. Before that, an upgrade would
// only found a new cluster.
func (w *world) hasOldData() bool { return len(w.history.Log) >= 10 }

// upgradeMembers kills and upgrades the members that no fault has upgraded, and then raises the
// state version. If that skips a release, the cluster has no majority for a while.
func (w *world) upgradeMembers(t *task) {
	isOld := func(m *member) bool { return m.stateVersion != 0 && !m.gone }
	for !w.hasOldData() && !w.ending {
		t.sleep(100 * time.Millisecond)
	}

	t.sleep(w.between(0, w.profile.Active/3))
	for slices.ContainsFunc(w.members, isOld) {
		if m := pick(w, w.members); isOld(m) {
			m.end(false)
			m.upgrade()
			m.start()
		}
		t.sleep(w.between(0, time.Second))
	}

	t.sleep(w.between(0, w.profile.Active/3))
	if l := pick(w, w.members).process; l != nil {
		l.input(func() { l.core.Upgrade() })
	}
}

// awaitFloor waits until the state has risen to the floor, or until the active phase is over.
func (c *client) awaitFloor() {
	for ; !c.w.ending; c.move() {
		if l := c.at.serving(); l != nil && l.replica.Published().View.Level() >= support.OldestVersion {
			c.w.count.RaisedToFloor++
			return
		}
		c.sleep(100 * time.Millisecond)
	}
}

// checkFloor fails the run if a member of this release serves a state below the floor.
func (l *process) checkFloor() {
	p := l.replica.Published()
	if l.m.stateVersion == 0 && p.Serving && p.View.Level() < support.OldestVersion {
		l.w.fail("%v serves state version %d", l.m, p.View.Level())
	}
}
