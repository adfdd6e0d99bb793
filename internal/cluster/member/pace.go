package member

import (
	"context"
	"errors"
	"time"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/cluster/replica"
)

// Progress describes a checkpoint that is being written, and when the next one is due.
type Progress struct {
	Written, Size int64 // of the checkpoint in bytes; Size is an estimate
	Log, Within   int64 // bytes of log since its state; the next checkpoint is due after Within bytes
	Began         time.Time
	Awaited       bool // see replica.Checkpoint
}

// idlePace is the rate in bytes per second at which a checkpoint is written even if the log doesn't grow.
const idlePace = 8 << 20

// allowed returns the number of bytes that may be written by now. Writing a checkpoint slows down writes to the log, so
// it should take as long as possible. It is complete when the log has reached three quarters of the size that triggers
// the next one. The rest is a reserve for a wrong estimate.
func (p Progress) allowed(elapsed time.Duration) int64 {
	part := float64(p.Log) / float64(max(p.Within/4*3, 1))
	if part >= 1 || p.Awaited {
		return p.Written
	}
	return max(int64(part*float64(p.Size)), int64(elapsed.Seconds()*idlePace))
}

var errStopping = errors.New("the member is stopping")

// pace returns a function that waits until a checkpoint may continue. When ctx ends, it returns an error and the
// checkpoint is given up. That does no harm, because the log still has everything.
func pace(ctx context.Context) func(func() Progress) error {
	return func(now func() Progress) error {
		for p := now(); p.Written > p.allowed(time.Since(p.Began)); p = now() {
			if wakeup.Sleep(ctx, 5*time.Millisecond) != nil {
				return errStopping
			}
		}
		return nil
	}
}

// progress returns the progress of a checkpoint for Pace. wrote adds written bytes.
func (d *Disk) progress(cut *replica.Checkpoint) (wrote func(bytes int), now func() Progress) {
	c := cut.View.Counts()
	p := Progress{Size: max(d.size.Load(), c.DataBytes+c.KeptBytes), Within: cut.Within, Began: time.Now()}
	begin := d.logged.Load()
	return func(bytes int) { p.Written += int64(bytes) }, func() Progress {
		p.Log = d.logged.Load() - begin
		p.Awaited = cut.Awaited.Load()
		return p
	}
}
