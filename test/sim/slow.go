package sim

import (
	"fmt"
	"math"
	"time"

	"github.com/coord-kv/coord/op"
)

// This file has the faults that make a member slow without stopping it.

// slowdown is how much worse a member's disk and link are than the profile says. The zero value is a healthy member.
type slowdown struct {
	sync     time.Duration // duration of each sync
	stalled  bool          // no sync ends
	diskRate int           // bytes of log per second; 0 for no limit

	delay    time.Duration // of each packet from or to the member
	loss     float64       // percentage of these packets that are lost
	linkRate int           // bytes per second in each direction, for all streams together; 0 for no limit
	// A wrong MTU: small packets arrive, and large ones never do. The smaller packets of package peer don't help here.
	losesLargeOut, losesLargeIn bool
}

// slowDown gives members a slowdown until end is called, or until they get another one.
func (w *world) slowDown(s slowdown, members ...*member) (end func()) {
	w.note("%v slowed down: %+v", members, s)
	w.setSlowdown(s, members)
	return func() {
		for _, m := range members {
			if m.slow == s {
				w.note("%v is as fast as before", m)
				w.setSlowdown(slowdown{}, []*member{m})
			}
		}
	}
}

func (w *world) setSlowdown(s slowdown, members []*member) {
	for _, m := range members {
		m.slow = s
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
			s.sync = w.between(20*time.Millisecond, 600*time.Millisecond)
		case 1:
			w.count.StalledDisks++
			s.stalled = true
		case 2:
			w.count.Delays++
			s.delay = w.between(20*time.Millisecond, time.Second)
		case 3:
			s.loss = float64(1 + w.rng.IntN(30))
		case 4:
			w.count.NarrowLinks++
			s.linkRate = 8 << 10 << w.rng.IntN(5)
		case 5:
			s.losesLargeOut, s.losesLargeIn = true, w.chance(50)
		case 6:
			w.count.Overloads++
			s.diskRate = 32 << 10
			w.overload(victims, 2*s.diskRate, 1<<10, min(lasts, 3*time.Second))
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
		for end := w.now + lasts; w.now < end && !w.ending; t.sleep(transferTime(size, rate)) {
			if l := pick(w, at).serving(); l != nil {
				// Many concurrent writes of one node would make the search for a linearization too long.
				x := &op.Create{Path: fmt.Sprint("/load", w.rng.IntN(100)), Data: make([]byte, size), Replace: true}
				w.after(w.profile.RequestTimeout, c.begin(l, &op.Request{Op: x}))
				l.wake()
			}
		}
	})
}

// transferTime returns how long bytes take at a rate, which is 0 if there is no limit.
func transferTime(bytes, rate int) time.Duration {
	if rate == 0 {
		return 0
	}
	return time.Duration(bytes) * time.Second / time.Duration(rate)
}

// route is the way of packets from one member to another.
type route struct{ from, to *member }

// Properties of TCP.
const (
	packetBytes = 1400                   // the most that a packet carries; a wrong MTU loses all packets of that size
	minRTO      = 200 * time.Millisecond // Linux waits for a round trip and this time before it repeats a packet
)

// delay returns the latency that distance and faults add in each direction.
func (r route) delay() time.Duration {
	return max(r.from.distance, r.to.distance) + max(r.from.slow.delay, r.to.slow.delay)
}

// blocks reports whether that many bytes can't arrive, however often TCP repeats them.
func (r route) blocks(bytes int) bool {
	return bytes >= packetBytes && (r.from.slow.losesLargeOut || r.to.slow.losesLargeIn)
}

// retransmissions returns the time that TCP spends on repeating lost packets among that many bytes. Its timeout doubles
// with each attempt.
func (r route) retransmissions(bytes int) (wait time.Duration) {
	w, loss := r.from.w, max(r.from.slow.loss, r.to.slow.loss)
	if loss == 0 {
		return 0
	}
	lost := w.chance(100 * (1 - math.Pow(1-loss/100, float64(1+bytes/packetBytes))))
	for timeout := minRTO + 2*r.delay(); lost && wait < silence; timeout *= 2 {
		w.count.LostPackets++
		wait += timeout
		lost = w.chance(loss)
	}
	return wait
}

// narrow reports whether the rate of the route is limited.
func (r route) narrow() bool { return r.from.slow.linkRate > 0 || r.to.slow.linkRate > 0 }

// takeTurn puts the first part of that many bytes on a narrow route. It returns the size of the part, and how long it
// takes to pass. Connections take turns with such parts, so they share the rate as with TCP, and a heartbeat waits for
// one part of each other connection.
func (r route) takeTurn(bytes int) (part int, wait time.Duration) {
	const turnsPerSecond = 20
	out, in := r.from.slow.linkRate, r.to.slow.linkRate
	part = min(bytes, max(out, in)/turnsPerSecond)
	now := r.from.w.now
	r.from.outBusy = max(now, r.from.outBusy) + transferTime(part, out)
	r.to.inBusy = max(now, r.to.inBusy) + transferTime(part, in)
	return part, max(r.from.outBusy, r.to.inBusy) - now
}
