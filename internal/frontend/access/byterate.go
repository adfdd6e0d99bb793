package access

import (
	"math"
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/op"
)

// LargeWrite is the size above which a write counts for the byte rate. Smaller ones always pass, so
// no lock waits for another program's upload.
const LargeWrite = limits.LargeWrite

const averagedSeconds = 10

// flows has the large writes of each account at this member.
type flows struct {
	mu sync.Mutex
	of map[string]flow
}

// flow is a leaky bucket. It accepts a write whole while it holds less than the bytes of a second.
// A token bucket could never accept a value that is larger than the rate.
type flow struct {
	at      time.Time
	level   float64 // bytes; 0 without a limit
	average float64 // bytes a second
}

func (f flow) advance(now time.Time, limit int64) flow {
	seconds := max(0, now.Sub(f.at).Seconds())
	return flow{now, max(0, f.level-seconds*float64(limit)), f.average * math.Exp(-seconds/averagedSeconds)}
}

// CheckBytes returns an error if the caller's byte rate refuses a write of this size.
func (g *Guard) CheckBytes(c *Caller, bytes int) error {
	if bytes <= LargeWrite {
		return nil
	}

	limit := g.limits(c).ByteRate
	if limit > 0 && g.flow(c.account(), limit).level >= float64(limit) {
		return overLimit(c.account(), "byte-rate", limit, "bytes a second in writes above 16 KiB at this member")
	}
	return nil
}

// ChargeBytes counts a write that all limits have accepted.
func (g *Guard) ChargeBytes(c *Caller, bytes int) {
	if bytes <= LargeWrite || c.token == nil {
		return
	}
	limit := g.limits(c).ByteRate

	g.flows.mu.Lock()
	defer g.flows.mu.Unlock()
	if len(g.flows.of) > op.MaxAccounts { // then some belong to removed accounts
		clear(g.flows.of)
	}

	// Writes that pass a full bucket must not build up a debt that outlasts them.
	f := g.flows.of[c.account()].advance(g.cfg.Now(), limit)
	f.level = min(f.level, float64(limit)) + float64(bytes)
	f.average += float64(bytes) / averagedSeconds
	if limit == 0 {
		f.level = 0
	}
	g.flows.of[c.account()] = f
}

func (g *Guard) flow(account string, limit int64) flow {
	g.flows.mu.Lock()
	defer g.flows.mu.Unlock()
	return g.flows.of[account].advance(g.cfg.Now(), limit)
}

// Bytes returns the size of the values that an operation writes, with their paths.
func Bytes(o op.Op) (n int) {
	switch x := o.(type) {
	case *op.Create:
		return len(x.Path) + len(x.Data)
	case *op.Set:
		return len(x.Path) + len(x.Data)
	case *op.Txn:
		for _, branch := range [...][]op.Op{x.Then, x.Else} {
			for _, o := range branch {
				n += Bytes(o)
			}
		}
	}
	return n
}
