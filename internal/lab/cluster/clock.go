package cluster

import (
	"time"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/op"
)

// clock is a monotonic clock whose speed can change.
type clock struct {
	start, changed time.Time
	before         time.Duration // its reading at changed
	speed          float64
}

func newClock() clock { return clock{start: time.Now(), changed: time.Now(), speed: 1} }

func (k *clock) read() time.Duration {
	return k.before + time.Duration(float64(time.Since(k.changed))*k.speed)
}

func (k *clock) setSpeed(speed float64) {
	k.before = k.read()
	k.changed = time.Now()
	k.speed = speed
}

// now blocks while the member doesn't run. The replica reads its clock before every step and every
// read, so this freezes it.
func (p *process) now() (now replica.Clock) {
	p.c.await(p.ctx, func() bool {
		d := p.clock.read()
		now = replica.Clock{Wall: op.Time(p.clock.start.Add(d).UnixMilli()), Mono: uint64(d.Milliseconds()) + 1}
		return p.runs()
	})
	return now
}

// tick sends ticks at the speed of the member's clock. They drive elections and the expiry of sessions.
func (p *process) tick(ticks chan<- time.Time) {
	for wakeup.Sleep(p.ctx, p.tickLength()) == nil {
		select {
		case ticks <- time.Now():
		default:
		}
	}
}

func (p *process) tickLength() time.Duration {
	p.c.mu.Lock()
	defer p.c.mu.Unlock()
	if !p.c.started && p.name == Names[0] && p.state.Role != "leader" {
		return replica.DefaultTick / 8 // shortens the wait for the first election
	}
	return time.Duration(float64(replica.DefaultTick) / p.clock.speed)
}
