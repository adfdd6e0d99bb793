package replica

import (
	"fmt"
	"runtime"
	"time"

	"github.com/coord-kv/coord/internal/cluster/replica/core"
)

// takeWrite begins the core's next write. The caller must be driving.
func (r *Replica) takeWrite() core.Write {
	w := r.core.TakeWrite()
	r.space.used = true
	r.tellInbox()
	return w
}

// write does a write of the core. It doesn't use the core, which another goroutine may be driving.
func (r *Replica) write(w core.Write) error {
	if w.Install != nil {
		if err := r.opt.Disk.Install(w.Install); err != nil {
			return fmt.Errorf("couldn't install a snapshot: %w", err)
		}
	}
	for _, in := range w.Discard {
		if err := r.opt.Disk.Discard(in); err != nil {
			return fmt.Errorf("couldn't discard a snapshot: %w", err)
		}
	}
	if err := r.append(w); err != nil {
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
	if n, ok := r.opt.Network.(queueing); ok && len(w.Entries) > 0 && r.Leads() && n.Queued() {
		runtime.Gosched() // let other goroutines send the entries before this one blocks on the disk
	}
	if w.HardState != nil || len(w.Entries) > 0 {
		start := time.Now()
		if err := r.opt.Disk.Append(w.HardState, w.Entries, w.Sync); err != nil {
			return err
		}
		if w.Sync && r.opt.Observe != nil {
			r.opt.Observe.SyncDone(time.Since(start))
		}
	}
	if w.Flush {
		return r.opt.Disk.Flush()
	}
	return nil
}

// written ends the write. The caller must be driving.
func (r *Replica) written() error {
	r.watch.now = time.Time{}
	r.core.SetClock(r.opt.Now())
	r.core.Persisted()
	r.core.LogRoom(r.opt.Disk.LogRoom())
	return r.work()
}
