package whole

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/test/sick"
)

// storm has all clients, random options, and random faults that overlap.
func storm() scenario {
	const lasts = 20 * time.Second
	return scenario{"storm", (*world).chooseOptions, func(w *world) {
		w.StartClients()
		w.startRecipes()
		w.startHolders()
		w.startRude()
		w.useDNS()
		workOff := w.startBacklog(lasts)
		calm := w.between(time.Second, 5*time.Second)
		for end := time.Now().Add(lasts); !passed(end); w.wait(w.between(calm/4, calm)) {
			if w.rng.IntN(10) == 0 {
				w.damageFiles()
			}
			w.injectRandom()
			if w.rng.IntN(3) == 0 { // a pair
				w.injectRandom()
			}
		}
		workOff()
	}}
}

// lowOptions are far from their defaults, but leave each client a way to make progress. A run has about a third of them.
var lowOptions = []string{
	"--max-connections=64", "--max-connect-rate=100", "--max-requests=4", "--max-watches=8", "--max-subscriptions=32",
	"--max-body-memory=2MiB", "--max-answer-memory=8MiB", "--max-header-size=4KiB", "--header-timeout=1s", "--body-timeout=2s",
	"--idle-timeout=1s", "--write-timeout=2s", "--bookmark-interval=100ms", "--drain-timeout=100ms", "--hand-over-timeout=100ms",
	"--history-memory=1MiB", "--journal-size=16MiB", "--fast-http=false", "--audit=writes", "--preferred-leaders=n2",
	"--tick=20ms --election-timeout=200ms",
}

func (w *world) chooseOptions() {
	w.size = pick(w, 3, 3, 3, 5)
	w.crowded = true
	w.checkpointBytes = 16 << 10 << w.rng.IntN(8)
	w.options = []string{pick(w, "--request-timeout=1s", "--request-timeout=2s")} // below the clients' patience
	for _, option := range lowOptions {
		if w.rng.IntN(3) == 0 {
			w.options = append(w.options, strings.Fields(option)...)
		}
	}
	w.smallHistory = w.rng.IntN(3) > 0
	switch w.rng.IntN(3) {
	case 0:
		w.options = append(w.options, smallMaxData)
	case 1:
		w.backlogQuota = 10 + w.rng.IntN(50)
	}
}

// injectRandom begins a fault at the leader, at a random member, or at all.
func (w *world) injectRandom() {
	victims := []*machine{pick(w, w.members...)}
	switch n := w.rng.IntN(6); {
	case n == 0:
		victims = w.members
	case n < 4:
		victims[0] = cmp.Or(w.leader(), victims[0])
	}
	lasts := pick(w, w.between(5*time.Millisecond, time.Second), w.between(time.Second, 8*time.Second))
	one := pick(w, sick.OfOne...)
	type choice struct {
		name   string
		fault  fault
		bursts bool // it can come in bursts
	}
	c := pick(w, []choice{
		{"kill", crash(false), false},
		{"power", crash(true), false},
		{"kill in a write", crashInWrite(false), false},
		{"power in a write", crashInWrite(true), false},
		{"disk error", diskError, false},
		{"restart", terminate, false},
		{"restart", terminate, false},
		{"hand-over", handOver, false},
		{"full disk", fillDisk, false},
		{"wrong clock", wrongClock, false},
		{"overload", overload, false},
		{"stalled log", stallLog, true},
		{"refused write", refuseEntries, true},
		{"pause", pause, true},
		{"unplug", unplug, true},
		{"isolate", cut(true, w.members...), true},
		{"one-way", cut(false, w.members...), true},
		{"split", cut(w.rng.IntN(3) > 0, pick(w, w.members...)), true},
		{"broken connections", breakConnections, true},
		{"stalled clients", stallClients, true},
		{"stalled-disk", slowDown(sick.Slowdown{Stalled: true}), true},
		{one.Name, slowDown(one.Slowdown), true},
		{one.Name, slowDown(one.Slowdown), true},
		{one.Name, slowDown(one.Slowdown), true},
	}...)
	if c.bursts && w.rng.IntN(3) == 0 {
		on := w.between(50*time.Millisecond, 2*time.Second)
		c.name += " in bursts"
		c.fault = inBursts(c.fault, on, w.between(on/5, 2*on))
		lasts += 4 * on
	}
	w.inflict(c.name, c.fault, lasts, victims...)
}

// overload sends a member more than the disks can write.
func overload(m *machine) func() {
	var ends []func()
	for _, each := range m.w.members {
		ends = append(ends, slowDown(sick.Slowdown{DiskRate: 128 << 10})(each))
	}
	ends = append(ends, upload(16, 24<<10, func(bool) {})(m))
	return func() {
		for _, end := range slices.Backward(ends) {
			end()
		}
	}
}
