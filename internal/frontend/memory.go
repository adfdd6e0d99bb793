package frontend

import (
	"cmp"

	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/limits/budget"
)

// What clients make a member keep, in bytes. All of it counts in the pool Memory.
const (
	// ConnBytes is a connection without a goroutine and buffers, as an idle one of WebSocket or ZooKeeper. The kernel has a part of it.
	ConnBytes = 8 << 10
	// HTTPConnBytes is a connection that net/http serves.
	HTTPConnBytes = 24 << 10
	// tlsBytes is what TLS adds to either.
	tlsBytes = 24 << 10

	pollBytes  = 16 << 10 // a waiting request or an event stream, without its connection and its header
	watchBytes = 1 << 10  // a watch of a WebSocket connection, without its path

	// ZooKeeperWatchBytes is a watch of the ZooKeeper port with a short path.
	ZooKeeperWatchBytes = 200
)

// WatchesOf returns how many watches of ZooKeeper's clients fit into a member with this much memory and no data.
func WatchesOf(memory int64) int {
	b := budget.Of(memory)
	return int(min((b.Clients+b.Lendable(0))/ZooKeeperWatchBytes, 200_000_000))
}

// borrowFrom lets clients use the memory that the member's data leaves free. One client alone stays within the clients' own part, so
// that its leak takes nothing from the data.
func (f *Frontend) borrowFrom(member Backend, b budget.Budget) {
	f.Memory.Lent = func() int64 { return b.Lendable(member.StateMemory()) }
	f.Memory.Max = b.Clients - forConnections(b.Clients)
}

// Fullest returns the pool with the highest load, of those that clients fill again at another member if this one fails.
func (f *Frontend) Fullest() (fullest *Pool, load float64) {
	for _, p := range []*Pool{f.Memory, f.Conns, f.Polls, f.Watches, f.ZooKeeperWatches} {
		if u := p.Usage(); u.Load >= load {
			fullest, load = p, u.Load
		}
	}
	return fullest, load
}

// forConnections returns the part of the pool Memory that only connections get. A client that leaks watches must still be able to
// connect, so that it gets the reason, and its other requests work.
func forConnections(memory int64) int64 { return memory / 8 }

// TakeWith takes one of a pool, and the memory for that many bytes of paths or headers that come with it.
func (p *Pool) TakeWith(c Client, textBytes int) error {
	if err := p.Take(c, 1); err != nil || p.Memory == nil {
		return err
	}
	err := p.Memory.Take(c, textCost(textBytes))
	if err != nil {
		p.Give(c, 1)
	}
	return err
}

// GiveWith returns what TakeWith has taken.
func (p *Pool) GiveWith(c Client, textBytes int) {
	p.Give(c, 1)
	if p.Memory != nil {
		p.Memory.Give(c, textCost(textBytes))
	}
}

// textCost counts a text twice: as it has arrived, and decoded.
func textCost(bytes int) int64 { return 2 * int64(bytes) }

// Exempt lets clients have what an option says, even if the budget has no room for that. While memory is tight, they get only a
// little more than they have. It must be called before the first use.
func (f *Frontend) Exempt(option string) {
	for _, p := range f.Pools() {
		if p.Option == option && p.Memory != nil {
			p.Memory = nil
			f.exempt = append(f.exempt, p)
		}
	}
}

// ClientBytes returns what connections, watches and waiting requests count as, also those that are
// exempt from the budget.
func (f *Frontend) ClientBytes() int64 {
	bytes := f.Memory.inUse()
	for _, p := range f.exempt {
		bytes += p.inUse() * cmp.Or(p.UnitBytes, ConnBytes) // only a Listener knows more about a connection
	}
	return bytes
}

// ReportRefusals raises a condition when a client is refused more of what it can keep for long. It must be called before the first use.
func (f *Frontend) ReportRefusals(conditions *condition.List) {
	for _, p := range []*Pool{f.Memory, f.Polls, f.Watches} {
		p.Exceeded = func(cause string) { conditions.Raise(condition.ShareUsedUp, "", cause) }
	}
}

// SetPressure says how short the measured memory is. Under pressure, clients get less until the next call, and old states are limited.
// Nothing that a client has is taken from it, except an old state.
func (f *Frontend) SetPressure(pressure budget.Pressure) {
	tight := pressure >= budget.Tight
	withhold := func(p *Pool, usually int64) {
		switch pressure {
		case budget.Roomy:
			p.withhold(usually, false)
		case budget.Tight:
			p.withhold(p.Total/2, true)
		case budget.Full:
			p.withhold(p.Total/4*3, true)
		}
	}
	withhold(f.Memory, forConnections(f.Memory.Total))
	withhold(f.Bodies, 0)
	withhold(f.Answers, 0)
	for _, p := range f.exempt {
		switch {
		case p == f.Conns:
		case tight:
			p.stopGrowth(f.Memory.Total / 8 / p.UnitBytes)
		default:
			p.withhold(0, false)
		}
	}
	if tight {
		f.OldStates.shed()
	}
}
