package sim

import (
	"fmt"
	"time"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/sick"
)

// This file has the faults that make a member slow without stopping it.

// slowdown is how much worse a member's disk and link are than the profile says.
type slowdown = sick.Slowdown

// slowDown gives members a slowdown until end is called, or until they get another one.
func (w *world) slowDown(s slowdown, members ...*member) (end func()) {
	w.note("%v slowed down: %+v", members, s)
	w.setSlowdown(s, members)
	return func() {
		for _, m := range members {
			if m.slow.Slowdown == s {
				w.note("%v is as fast as before", m)
				w.setSlowdown(slowdown{}, []*member{m})
			}
		}
	}
}

func (w *world) setSlowdown(s slowdown, members []*member) {
	for _, m := range members {
		m.slow.Slowdown = s
	}
	w.net.all((*stream).transmit)
}

// inBursts repeats a fault until end is called: begin causes it, it lasts for on, and the next one follows after off.
func (w *world) inBursts(on, off time.Duration, begin func() (end func())) (end func()) {
	over := false
	w.spawn(func(t *task) {
		for !over && !w.ending {
			end := begin()
			t.sleep(on)
			end()
			t.sleep(off)
		}
	})
	return func() { over = true }
}

// starve gives the processes of members only a part of the time, like a CPU quota.
func (w *world) starve(pause, run time.Duration, members ...*member) (end func()) {
	w.note("%v run for %v after each pause of %v", members, run, pause)
	return w.inBursts(pause, run, func() func() {
		for _, m := range members {
			if l := m.process; l != nil {
				l.paused = max(l.paused, w.now+pause)
			}
		}
		return func() {}
	})
}

// flap gives members a slowdown that comes and goes.
func (w *world) flap(s slowdown, on, off time.Duration, members ...*member) (end func()) {
	return w.inBursts(on, off, func() func() { return w.slowDown(s, members...) })
}

// injectSlowFaults causes random slow faults until the end of the active phase. They overlap with each other, and with
// those of injectFaults.
func (w *world) injectSlowFaults(t *task) {
	for {
		t.sleep(w.between(500*time.Millisecond, 6*time.Second))
		if w.ending {
			return
		}
		victims, lasts := w.victims(), w.between(500*time.Millisecond, 12*time.Second)
		var s slowdown
		switch w.rng.IntN(9) {
		case 0:
			w.count.SlowDisks++
			s.Sync = w.between(20*time.Millisecond, 600*time.Millisecond)
		case 1:
			w.count.StalledDisks++
			s.Stalled = true
		case 2:
			w.count.Delays++
			s.Delay = w.between(20*time.Millisecond, time.Second)
		case 3:
			s.Loss = float64(1 + w.rng.IntN(30))
		case 4:
			w.count.NarrowLinks++
			s.LinkRate = 8 << 10 << w.rng.IntN(5)
		case 5:
			s.LosesLargeOut, s.LosesLargeIn = true, w.chance(50)
		case 6:
			w.count.Overloads++
			s.DiskRate = 32 << 10
			w.overload(victims, 2*s.DiskRate, 1<<10, min(lasts, 3*time.Second))
			victims = w.members
		case 7:
			for _, m := range victims {
				w.setClock(m)
			}
			continue
		case 8: // no slowdown: the processes lack CPU time
		}
		switch on, off := w.between(100*time.Millisecond, 2*time.Second), w.between(20*time.Millisecond, 2*time.Second); {
		case w.hasWrongState():
		case s == slowdown{}:
			w.after(lasts, w.starve(on/4, off/10, victims...))
		case w.chance(25):
			w.after(lasts, w.flap(s, on, off, victims...))
		default:
			w.after(lasts, w.slowDown(s, victims...))
		}
	}
}

// victims returns the leader, all members, or a random one, which is usually a follower.
func (w *world) victims() []*member {
	switch lead, n := w.leader(), w.rng.IntN(3); {
	case n == 0 && lead != nil:
		return []*member{lead}
	case n == 1:
		return w.members
	}
	return []*member{pick(w, w.members)}
}

// overload sends values of that size to members, at a rate in bytes per second that doesn't depend on the responses.
func (w *world) overload(at []*member, rate, size int, lasts time.Duration) {
	w.note("%v get %d bytes of writes a second for %v", at, rate, lasts)
	w.spawn(func(t *task) {
		c := w.newClient(t, 450)
		for end := w.now + lasts; w.now < end && !w.ending; t.sleep(sick.TransferTime(size, rate)) {
			if l := pick(w, at).serving(); l != nil {
				// Many concurrent writes of one node would make the search for a linearization too long.
				x := &op.Create{Path: fmt.Sprint("/load", w.rng.IntN(100)), Data: make([]byte, size), Replace: true}
				w.after(w.profile.RequestTimeout, c.begin(l, &op.Request{Op: x}))
				l.wake()
			}
		}
	})
}

// route is the way of packets from one member to another.
type route struct{ from, to *member }

func (r route) links() sick.Route { return sick.Route{From: &r.from.slow, To: &r.to.slow} }

// delay returns the latency that distance and faults add in each direction.
func (r route) delay() time.Duration { return max(r.from.distance, r.to.distance) + r.links().Delay() }

// retransmissions returns the time that TCP spends on repeating lost packets among that many bytes.
func (r route) retransmissions(bytes int) time.Duration {
	w := r.from.w
	lost, wait := r.links().Retransmissions(w.rng, bytes, 2*r.delay(), silence)
	w.count.LostPackets += lost
	return wait
}
