package core

// pauses measures for how long this member's process doesn't run, by how late its ticks are. The usual causes are a CPU quota, a busy
// machine and swapping. Such a pause also prolongs a write, so it is taken out of the time of the disk. All times are in milliseconds.
type pauses struct {
	c        *Core
	lastTick uint64 // Clock.Mono; 0 before the first
	ended    uint64 // the sum of the pauses up to that tick
	readLog  bool   // the core has read from the disk since that tick, so the disk may be why the next one is late
}

// minPause is the lateness of a tick that any machine has at times.
const minPause = 20

// lateness returns how late the next tick is.
func (p *pauses) lateness() uint64 {
	late := minus(p.c.now.Mono, p.lastTick+millis(p.c.cfg.Tick))
	if p.lastTick == 0 || late <= minPause {
		return 0
	}
	return late
}

// current returns the pause since the last tick.
func (p *pauses) current() uint64 {
	if p.readLog {
		return 0
	}
	return p.lateness()
}

// total returns the sum of all pauses. It includes the current one, because the end of a write may be noticed before the next tick.
func (p *pauses) total() uint64 { return p.ended + p.current() }

func (p *pauses) tick() {
	p.ended = p.total()
	p.lastTick = p.c.now.Mono
	p.readLog = false
}

// minus returns a - b, or 0 if b is larger.
func minus(a, b uint64) uint64 { return a - min(a, b) }
