package replica

import (
	"errors"
	"fmt"
	"runtime"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/cluster/replica/core"
)

// ErrRefused marks the error of a write that can be repeated: the disk is full, or the member is repairing its files.
var ErrRefused = errors.New("the disk has refused a write")

// ErrNoSpace is an ErrRefused.
var ErrNoSpace = fmt.Errorf("%w: the log has no space", ErrRefused)

// refusedWrite is a write that has ended with ErrRefused. Raft can't take back the entries, so the write is repeated on every tick. To
// the core, the disk has stalled, so the member acknowledges nothing meanwhile.
type refusedWrite struct {
	core.Write
	due, running bool
}

// hasWrite reports whether takeWrite may be called. The caller must be driving.
func (r *Replica) hasWrite() bool { return r.core.HasWrite() || (r.refused != nil && r.refused.due) }

// takeWrite begins the next write. The caller must be driving.
func (r *Replica) takeWrite() core.Write {
	r.space.used = true
	// To the core, the refused write is still running, so it has no other one.
	if r.refused != nil {
		r.refused.due, r.refused.running = false, true
		return r.refused.Write
	}
	w := r.core.TakeWrite()
	r.batch.beginWrite()
	r.archive.installing = w.Install != nil
	r.tellInbox()
	return w
}

// write does a write of the core, and takes the steps out of w that must not be repeated. It doesn't use the core, which another
// goroutine may be driving.
func (r *Replica) write(w *core.Write) error {
	if w.Install != nil {
		if err := r.opt.Disk.Install(w.Install); err != nil {
			return fmt.Errorf("couldn't install a snapshot: %w", err)
		}
		w.Install = nil
	}
	for ; len(w.Discard) > 0; w.Discard = w.Discard[1:] {
		if err := r.opt.Disk.Discard(w.Discard[0]); err != nil {
			return fmt.Errorf("couldn't discard a snapshot: %w", err)
		}
	}
	if err := r.append(*w); err != nil {
		return fmt.Errorf("couldn't write to the log: %w", err)
	}
	if w.LogComplete {
		if err := r.opt.Disk.LogComplete(); err != nil {
			return fmt.Errorf("couldn't record that the log is complete: %w", err)
		}
	}
	return nil
}

func (r *Replica) append(w core.Write) error {
	if len(w.Entries) > 0 && r.Leads() && r.opt.Network.Queued() {
		runtime.Gosched() // let other goroutines send the entries before this one blocks on the disk
	}
	if w.HardState != nil || len(w.Entries) > 0 {
		memory.Proceed(buffersFor(w.Entries))
		start := time.Now()
		if err := r.opt.Disk.Append(w.HardState, w.Entries, w.Sync); err != nil {
			return err
		}
		r.syncTime = time.Since(start)
	}
	if w.Flush {
		return r.opt.Disk.Flush()
	}
	return nil
}

// buffersFor returns how much memory it may take to write entries. The log copies them into a buffer, and then into one for
// direct I/O. Both grow with room to spare.
func buffersFor(entries []*raftpb.Entry) (bytes int64) {
	for _, e := range entries {
		bytes += 3 * int64(len(e.GetData()))
	}
	return bytes
}

// written takes the result of a write. The caller must be driving.
func (r *Replica) written(w core.Write, err error) error {
	r.core.SetSuspended(r.opt.Disk.Suspended()) // after the write, so that the answer covers it
	if errors.Is(err, ErrRefused) {
		if r.refused == nil {
			r.opt.Logger.Warn("couldn't write to the log; trying again on every tick", "error", err)
			r.core.SetClock(r.opt.Now())
			r.core.Refused()
			r.core.HandOver()
		}
		r.refused = &refusedWrite{Write: w}
		r.inbox.signal() // the next iteration publishes a suspension
		return nil
	}
	if err != nil {
		return err
	}
	r.refused = nil
	r.watch.now = time.Time{}
	r.core.SetClock(r.opt.Now())
	if w.Sync && r.opt.Observe != nil {
		r.opt.Observe.SyncDone(max(0, r.syncTime-r.core.PausedInWrite()))
	}
	r.core.Persisted()
	if r.archive.installing {
		r.opt.Disk.Installed()
	}
	// After Persisted, because it must not be called while a write runs.
	r.core.LogRoom(r.opt.Disk.LogRoom())
	return r.workOrGather()
}
