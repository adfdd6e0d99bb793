package sim

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/test/sick"
	"github.com/coord-kv/coord/watch"
)

// coroutine is a goroutine of a member's process that runs only while the simulator resumes it. It can be interrupted
// wherever it waits, and ends there if the process ends.
type coroutine struct {
	resume func()
	stop   func()
	yield  func(wait time.Duration) bool
}

// parked is the wait of a coroutine that something else resumes.
const parked = -1

// newCoroutine returns a coroutine that starts when it is resumed. If f returns an error, the process ends.
func (l *process) newCoroutine(f func() error) *coroutine {
	co := &coroutine{}
	var err error
	next, stop := iter.Pull(func(yield func(time.Duration) bool) {
		co.yield = yield
		err = f()
	})
	within := func(do func()) {
		before := l.running
		l.running = co
		defer func() { l.running = before }()
		do()
	}
	co.stop = func() { within(stop) }
	co.resume = func() {
		var wait time.Duration
		var more bool
		within(func() { wait, more = next() })
		switch {
		case !more && err != nil:
			l.failed(err)
			return
		case more && wait != parked:
			l.after(wait, co.resume)
		}
		if l.replica.Pending() {
			l.wake()
		}
	}
	return co
}

func (co *coroutine) pause(d time.Duration) error {
	if !co.yield(d) {
		return errDead
	}
	return nil
}

// Go runs a job beside the loop.
func (l *process) Go(job func() error) {
	var co *coroutine
	co = l.newCoroutine(func() error {
		defer func() {
			if !l.dead { // otherwise stop is going through the list
				l.jobs = slices.DeleteFunc(l.jobs, func(other *coroutine) bool { return other == co })
			}
		}()
		return job()
	})
	l.jobs = append(l.jobs, co)
	l.after(0, co.resume)
}

// pause makes the running coroutine wait.
func (l *process) pause(d time.Duration) error {
	if l.running == nil {
		return nil
	}
	return l.running.pause(d)
}

// slowDisk adds the latency of the simulated disk. The process can end in the middle of a write.
type slowDisk struct {
	replica.Disk
	l *process
}

// sync makes the running coroutine wait for the duration of a sync.
func (l *process) sync() error {
	for l.m.slow.Stalled && l.running != nil {
		if err := l.pause(l.w.profile.Tick); err != nil {
			return err
		}
	}
	return l.pause(l.m.slow.Sync + l.w.between(l.w.profile.SyncLow, l.w.profile.SyncHigh))
}

// write calls f, and takes the time for its bytes and for each sync that the store makes. The caller says whether there is
// one for certain. The wait for that one comes first. If the process ends meanwhile, f may still have done a part of its work.
func (d slowDisk) write(sync bool, bytes int, f func() error) error {
	l, paid := d.l, 0
	err := l.pause(10*time.Microsecond + sick.TransferTime(bytes, l.m.slow.DiskRate))
	if err == nil && sync {
		err, paid = l.sync(), 1
	}
	if err == nil {
		before := l.access.syncs
		err = f()
		for n := l.access.syncs - before - paid; n > 0 && err == nil; n-- {
			err = l.sync()
		}
		return err
	}
	if l.w.chance(60) {
		l.access.failAfter(1+l.w.rng.IntN(6), nil)
		if err := f(); err != nil {
			l.w.count.CrashesInWrite++
		}
	}
	return errDead
}

// Append implements replica.Disk.
func (d slowDisk) Append(hs *raftpb.HardState, entries []*raftpb.Entry, sync bool) error {
	bytes := 0
	for _, e := range entries {
		bytes += len(e.GetData())
	}
	return d.write(sync, bytes, func() error { return d.Disk.Append(hs, entries, sync) })
}

// Flush implements replica.Disk.
func (d slowDisk) Flush() error { return d.write(false, 0, d.Disk.Flush) }

// Install implements replica.Disk.
func (d slowDisk) Install(in *replica.ReceivedSnapshot) error {
	d.l.batchAt = d.l.w.now
	d.l.replaced = &replacement{in, d.l.w.wrongStates[in.Digest]}
	return d.write(true, 0, func() error { return d.Disk.Install(in) })
}

// Discard implements replica.Disk.
func (d slowDisk) Discard(in *replica.ReceivedSnapshot) error {
	return d.write(false, 0, func() error { return d.Disk.Discard(in) })
}

// LogComplete implements replica.Disk.
func (d slowDisk) LogComplete() error { return d.write(true, 0, d.Disk.LogComplete) }

// WriteCheckpoint implements replica.Disk. Its latency is that of the adapter's Pace.
func (d slowDisk) WriteCheckpoint(cut *replica.Checkpoint, h *watch.History) (int64, error) {
	l := d.l
	if l.w.isCorrupted(cut.View) { // a member that is corrupted now may have taken this state before
		l.w.wrongStates[cut.Digest] = true
	}
	size, err := d.Disk.WriteCheckpoint(cut, h)
	if err == nil {
		l.w.count.Checkpoints++
	}
	return size, err
}

// StoreHistory implements replica.Disk. In a job, a snapshot or a crash can come before the write. The replay takes no time.
func (d slowDisk) StoreHistory(h *watch.History) (stored bool, err error) {
	store := func() (err error) {
		if stored, err = d.Disk.StoreHistory(h); stored {
			d.l.w.count.Archived++
		}
		return err
	}
	if d.l.running == d.l.loop {
		err = store()
	} else {
		err = d.write(true, 0, store)
	}
	return stored, err
}

// noting is a slog.Handler that writes a member's log into the trace.
type noting struct{ l *process }

// Enabled implements slog.Handler.
func (n noting) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelInfo }

// Handle implements slog.Handler. It omits durations: they are in real time, so they would differ between two runs.
func (n noting) Handle(_ context.Context, r slog.Record) error {
	line := fmt.Appendf(nil, "%v: %s", n.l.m, r.Message)
	r.Attrs(func(a slog.Attr) bool {
		if a.Value.Kind() != slog.KindDuration {
			line = fmt.Appendf(line, " %s=%v", a.Key, a.Value)
		}
		return true
	})
	n.l.w.note("%s", line)
	if r.Message == "handing over leadership" {
		n.l.w.count.Yielded++
	}
	return nil
}

// WithAttrs implements slog.Handler. Nothing in a replica calls it.
func (n noting) WithAttrs([]slog.Attr) slog.Handler { return n }

// WithGroup implements slog.Handler. Nothing in a replica calls it.
func (n noting) WithGroup(string) slog.Handler { return n }
