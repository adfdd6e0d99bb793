package sim

import (
	"math"
	"slices"
	"time"
)

// injectFaults causes random faults until the end of the active phase.
func (w *world) injectFaults(t *task) {
	for {
		t.sleep(w.between(w.profile.FaultEvery/4, 2*w.profile.FaultEvery))
		if w.ending {
			return
		}
		m := pick(w, w.members)
		kind := w.rng.IntN(13)
		if w.tooMuch(m, kind) {
			continue
		}
		switch kind {
		case 0, 1:
			w.crash(m, false)
		case 2:
			w.crash(m, true)
		case 3:
			for _, each := range w.members { // all members at the same time
				w.crash(each, w.chance(50))
			}
		case 4, 5:
			if other := pick(w, w.members); other != m {
				w.count.Cuts++
				w.net.interrupt(m, other)
				if w.chance(70) {
					w.net.interrupt(other, m)
				}
				w.after(w.between(50*time.Millisecond, 4*time.Second), w.net.heal)
			}
		case 6:
			if other := pick(w, w.members); other != m {
				w.net.between(m, other, func(s *stream) {
					if w.chance(50) {
						s.breakOff(w.between(0, 50*time.Millisecond), w.between(0, 50*time.Millisecond))
					}
				})
			}
		case 7:
			w.count.Stalls++
			w.after(w.between(100*time.Millisecond, 3*time.Second), w.slowDown(slowdown{Sync: w.between(20*time.Millisecond, 1500*time.Millisecond)}, m))
		case 8:
			if m.process != nil {
				w.count.Pauses++
				m.process.paused = w.now + w.between(50*time.Millisecond, 6*time.Second)
			}
		case 9:
			if l := m.process; l != nil {
				l.input(func() {
					if l.core.HandOver() {
						w.count.HandOvers++
					}
				})
			}
		case 10:
			w.spawn(m.corruptWhenHealthy)
		case 11:
			w.setClock(m)
			if l := m.process; l != nil && w.chance(30) {
				l.access.failAfter(1+w.rng.IntN(30), errDisk)
				w.after(w.between(time.Second, 2*time.Second), m.start)
			}
		case 12:
			w.fill(m)
		}
	}
}

// corruptWhenHealthy gives a member a wrong state, if the cluster is healthy at some time in the next second.
func (m *member) corruptWhenHealthy(t *task) {
	for end := m.w.now + time.Second; m.w.now < end && !m.w.ending; t.sleep(100 * time.Millisecond) {
		if l := m.process; l != nil && m.w.healthy() {
			l.input(l.corrupt)
			return
		}
	}
}

// setClock sets a wall clock to a wrong time: that of m, or that of the first member if only one may be wrong.
func (w *world) setClock(m *member) {
	if w.profile.OneWrongClock {
		m = w.all[0]
	}
	m.wall = time.Hour - time.Duration(w.rng.Int64N(int64(2*time.Hour)))
	w.note("%v has a wall clock that is %v ahead", m, m.wall)
}

// fill leaves little free space on a member's disk for some seconds.
func (w *world) fill(m *member) {
	w.count.FullDisks++
	free := w.rng.Int64N(2 * w.profile.spaceMark())
	w.note("%v has %d bytes of disk space left", m, free)
	m.disk.fs.SetFree(free)
	w.after(w.between(time.Second, 5*time.Second), func() { m.disk.fs.SetFree(-1) })
}

// healthy reports whether all members are running, serve, and have almost the same index. Then the majority survives if
// one of them gets a wrong state.
func (w *world) healthy() bool {
	low, high := uint64(math.MaxUint64), uint64(0)
	for _, m := range w.members {
		l := m.process
		if l == nil || m.corrupted || !l.replica.Published().Serving || w.now < l.paused || slices.Contains(w.net.cut[m.index], true) || m.slow.LosesLargeOut {
			return false
		}
		low, high = min(low, l.core.Applied()), max(high, l.core.Applied())
	}
	return len(w.members) > 1 && w.profile.MinVoters != 1 && high-low <= 16
}

// tooMuch reports whether a fault isn't allowed now. While a member has a wrong state, the others must remain a
// majority. Otherwise no member could know which state is right, and all of them would rightly stop.
func (w *world) tooMuch(m *member, kind int) bool {
	wrong := slices.IndexFunc(w.members, func(m *member) bool { return m.corrupted })
	grave := kind <= 5 || kind == 11
	return wrong >= 0 && grave && (m != w.members[wrong] || kind == 3)
}

// crash ends a member's process, and starts it again later.
func (w *world) crash(m *member, power bool) {
	if m.process == nil {
		return
	}
	w.count.Ends++
	if w.chance(50) { // during its next write
		m.process.power = power
		m.process.access.failAfter(1+w.rng.IntN(4), nil)
		return
	}
	m.end(power)
	w.after(w.between(5*time.Millisecond, 3*time.Second), m.start)
}

// stopFaults ends all faults. After it, the cluster has to recover.
func (w *world) stopFaults() {
	w.ending = true
	w.profile.FullQueue = 0
	w.profile.BreakTransfer = 0
	w.profile.CrashAtStart = 0
	w.net.heal()
	w.setSlowdown(slowdown{}, w.all)
	for _, m := range w.members {
		m.disk.fs.SetFree(-1)
		if m.process != nil {
			m.process.paused, m.process.access.counts = 0, false
		}
		w.after(0, m.start)
	}
	w.history.Recovery.Healed = w.moment()
}
