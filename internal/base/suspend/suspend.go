// Package suspend measures the time in which the machine sleeps. On Linux and macOS, Go's monotonic clock stands still then.
package suspend

import (
	"sync"
	"sync/atomic"
	"time"
)

// Total returns how much time Go's monotonic clock has missed since the machine booted. It is 0 on systems other than Linux and
// macOS. On Windows, that clock continues during sleep.
func Total() time.Duration {
	all := read(clockAll)
	return all - read(clockAwake) // read second, so that a pause between the two calls doesn't count as sleep
}

// Clock is a monotonic clock that continues while the machine sleeps. It is safe for concurrent use.
//
// Total costs two system calls. The wall clock comes with every time.Now, and gains on the monotonic clock in a sleep. So Total is
// called only after the two have moved apart.
type Clock struct {
	total  func() time.Duration
	began  time.Time
	before time.Duration // total at the start

	mu    sync.Mutex   // for writing
	gain  atomic.Int64 // of the wall clock, when slept was set
	slept atomic.Int64
}

// minGain is above the usual delay between the two readings of time.Now.
const minGain = time.Millisecond

// NewClock returns a clock that starts at 0.
func NewClock() *Clock { return &Clock{total: Total, began: time.Now(), before: Total()} }

// At returns the value of the clock. now is a result of time.Now.
func (c *Clock) At(now time.Time) time.Duration {
	return c.at(now.Sub(c.began), time.Duration(now.UnixNano()-c.began.UnixNano()))
}

func (c *Clock) at(awake, wall time.Duration) time.Duration {
	if gain := wall - awake; (gain - time.Duration(c.gain.Load())).Abs() > minGain {
		c.mu.Lock()
		c.slept.Store(max(c.slept.Load(), int64(c.total()-c.before)))
		c.gain.Store(int64(gain))
		c.mu.Unlock()
	}
	return awake + time.Duration(c.slept.Load())
}
