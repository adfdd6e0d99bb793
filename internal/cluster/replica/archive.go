package replica

import (
	"fmt"
	"sync/atomic"
	"time"
)

// archiver writes the event history to the disk between checkpoints. These are too far apart for that: a history that has filled its
// memory loses all older events, also those on the disk.
//
// A job does the writing. Only the replay of a start does it itself, because it makes events faster than a disk takes them.
type archiver struct {
	running atomic.Bool // there is a job
	blocked atomic.Bool // the last attempt could store nothing, so the next one waits for a tick

	// Only for the driving goroutine.
	installing bool   // the latest write installs a snapshot
	lost       uint64 // chunks that were reported as lost
	loggedAt   uint64 // Clock.Mono of the last warning; 0 if there was none
}

// lossWarningInterval is the time between two warnings of lost events.
const lossWarningInterval = time.Minute

// startArchiver starts a job if events wait for the disk. The caller must be driving.
func (r *Replica) startArchiver() {
	a := &r.archive
	if !r.history.Backlog() || a.blocked.Load() || a.running.Swap(true) {
		return
	}
	r.jobs.Go(func() error {
		defer a.running.Store(false)
		return r.storeHistory()
	})
}

// storeHistory writes events until too few are left, or the disk takes no more.
func (r *Replica) storeHistory() error {
	for r.history.Backlog() && !r.archive.blocked.Load() && r.jobsCtx.Err() == nil {
		stored, err := r.opt.Disk.StoreHistory(r.history)
		if err != nil {
			return fmt.Errorf("couldn't write the event history: %w", err)
		}
		r.archive.blocked.Store(!stored)
	}
	return nil
}

// tickArchiver allows another attempt, and reports lost events. The caller must be driving.
func (r *Replica) tickArchiver() {
	a := &r.archive
	a.blocked.Store(false)
	stats := r.history.Stats()
	if stats.Lost == a.lost {
		return
	}
	if r.opt.Observe != nil {
		r.opt.Observe.HistoryLost(stats.Lost - a.lost)
	}
	a.lost = stats.Lost
	if now := r.opt.Now().Mono; a.loggedAt == 0 || now-a.loggedAt >= uint64(lossWarningInterval.Milliseconds()) {
		a.loggedAt = now
		r.opt.Logger.Warn("deleted the older event history, because events came faster than the disk took them: check the disk, or raise history-memory",
			"oldest", stats.Oldest)
	}
}
