// Package sick describes the faults that make a machine slow without stopping it, and how TCP behaves under them. The simulator and
// the test of whole members share it.
package sick

import (
	"math"
	"math/rand/v2"
	"time"
)

// Slowdown is how much worse than usual a machine's disk and link are. The zero value is a healthy machine.
type Slowdown struct {
	Sync     time.Duration // duration of each sync
	Stalled  bool          // no sync ends
	DiskRate int           // bytes of log per second; 0 for no limit

	Delay    time.Duration // of each packet from or to the machine
	Loss     float64       // percentage of these packets that are lost
	LinkRate int           // bytes per second in each direction, for all streams together; 0 for no limit
	// A wrong MTU: small packets arrive, and large ones never do. The smaller packets of package peer don't help here.
	LosesLargeOut, LosesLargeIn bool
}

// Fault is a slowdown with a name.
type Fault struct {
	Name string
	Slowdown
}

// OfOne are the faults of a single member, with which the cluster must work about as well as if that member were off.
var OfOne = []Fault{
	{"slow-disk", Slowdown{Sync: 200 * time.Millisecond}},
	{"very-slow-disk", Slowdown{Sync: 700 * time.Millisecond}},
	{"stalled-disk", Slowdown{Stalled: true}},
	{"delay", Slowdown{Delay: 150 * time.Millisecond}},
	{"long-delay", Slowdown{Delay: time.Second}},
	{"loss", Slowdown{Loss: 15}},
	{"narrow-link", Slowdown{LinkRate: 48 << 10}},
	{"large-packets", Slowdown{LosesLargeOut: true, LosesLargeIn: true}},
	{"large-packets-out", Slowdown{LosesLargeOut: true}},
}

// OfAll are the faults that all members may have at once without a failed call.
var OfAll = []Fault{
	{"slow-disk", Slowdown{Sync: 200 * time.Millisecond}},
	{"delay", Slowdown{Delay: 150 * time.Millisecond}},
	{"loss", Slowdown{Loss: 1}},
	{"narrow-link", Slowdown{LinkRate: 512 << 10}},
}

// TransferTime returns how long bytes take at a rate, which is 0 if there is no limit.
func TransferTime(bytes, rate int) time.Duration {
	if rate == 0 {
		return 0
	}
	return time.Duration(bytes) * time.Second / time.Duration(rate)
}

// Properties of TCP.
const (
	PacketBytes = 1400                   // the most that a packet carries; a wrong MTU loses all packets of that size
	minRTO      = 200 * time.Millisecond // Linux waits for a round trip and this time before it repeats a packet
)

// Link is the connection of a machine to the network.
type Link struct {
	Slowdown
	outBusy, inBusy time.Duration // until when the two directions of a narrow link are in use
}

// Route is the way of packets from one machine to another.
type Route struct{ From, To *Link }

// Delay returns the latency that the faults add in each direction.
func (r Route) Delay() time.Duration { return max(r.From.Delay, r.To.Delay) }

// Blocks reports whether that many bytes can't arrive, however often TCP repeats them.
func (r Route) Blocks(bytes int) bool {
	return bytes >= PacketBytes && (r.From.LosesLargeOut || r.To.LosesLargeIn)
}

// Retransmissions returns how often TCP repeats lost packets among that many bytes, and the time that this takes. Its timeout doubles
// with each attempt. The count ends once the time is above limit.
func (r Route) Retransmissions(rng *rand.Rand, bytes int, roundTrip, limit time.Duration) (n int, wait time.Duration) {
	loss := max(r.From.Loss, r.To.Loss) / 100
	if loss == 0 {
		return 0, 0
	}
	lost := rng.Float64() < 1-math.Pow(1-loss, float64(1+bytes/PacketBytes))
	for timeout := minRTO + roundTrip; lost && wait < limit; timeout *= 2 {
		n++
		wait += timeout
		lost = rng.Float64() < loss
	}
	return n, wait
}

// Narrow reports whether the rate of the route is limited.
func (r Route) Narrow() bool { return r.From.LinkRate > 0 || r.To.LinkRate > 0 }

// TakeTurn puts the first part of that many bytes on a narrow route. It returns the size of the part, and how long it
// takes to pass. Connections take turns with such parts, so they share the rate as with TCP, and a heartbeat waits for
// one part of each other connection.
func (r Route) TakeTurn(now time.Duration, bytes int) (part int, wait time.Duration) {
	const turnsPerSecond = 20
	out, in := r.From.LinkRate, r.To.LinkRate
	part = min(bytes, max(out, in)/turnsPerSecond)
	r.From.outBusy = max(now, r.From.outBusy) + TransferTime(part, out)
	r.To.inBusy = max(now, r.To.inBusy) + TransferTime(part, in)
	return part, max(r.From.outBusy, r.To.inBusy) - now
}
