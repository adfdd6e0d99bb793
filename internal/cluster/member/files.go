package member

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/internal/base/iolock"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/watch"
)

// Times of the care for the files.
const (
	repairInterval = 5 * time.Second        // between two looks at names and sizes
	repairPoll     = 100 * time.Millisecond // at least between two repairs, and while a checkpoint is on its way
	retryInterval  = time.Second            // between two attempts on a disk that takes no writes

	relapseTime = time.Minute // a second failed write within this time shows that the repair of the first hasn't helped

	verifyRate     = 8 << 20          // bytes per second at which all files are read in the background
	verifyDelay    = 10 * time.Second // before the first pass
	verifyInterval = 24 * time.Hour   // between two passes

	// A stop reads the files once more, and repairs them, because the memory may have the only intact copy. Both fit into the 30
	// seconds that supervisors allow.
	lastVerifyTime = 3 * time.Second
	lastRepairTime = 15 * time.Second
)

// files has what a member needs to repair its files.
type files struct {
	mu      iolock.Mutex   // held by repair
	history *watch.History // set before Member.replica
}

// keepFiles repairs the files whenever the store has met a problem, and looks for problems regularly. It returns when ctx ends, or after a
// last repair when stop ends. If that repair fails, it returns a LossError. If the member should exit, it returns the failed write.
func (m *Member) keepFiles(ctx, stop context.Context) error {
	running, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(stop, cancel)()
	if m.cfg.Memory {
		<-running.Done()
		return nil
	}
	var verifying sync.WaitGroup
	verifying.Go(func() { m.verifyFiles(running) })
	var repairedAt time.Time // after a failed write
	wasLow, spaceDue := false, time.Now().Add(repairInterval)
	for pause := repairPoll; wakeup.Sleep(running, pause) == nil; {
		pause = repairPoll
		loss := m.repair()
		if loss.Failure != nil {
			lasts := loss.Unwritable != nil || time.Since(repairedAt) < relapseTime
			if lasts && m.shouldExit(ctx, loss) {
				cancel()
				verifying.Wait()
				return m.leave(ctx, loss.Failure)
			}
			if loss.Unwritable == nil {
				repairedAt = time.Now()
			}
		}
		if loss.Unwritable == nil && !time.Now().Before(spaceDue) {
			wasLow, spaceDue = m.keepSpace(wasLow), time.Now().Add(repairInterval)
		}
		switch {
		case awaitsCheckpoint(loss):
		case loss.Err != nil || loss.Unwritable != nil:
			pause = retryInterval
		default:
			select {
			case <-running.Done():
			case <-m.store.Faults():
			case <-time.After(repairInterval):
			}
		}
	}
	verifying.Wait()
	if ctx.Err() != nil || m.replica.Load() == nil {
		return nil
	}
	return m.repairBeforeStop(ctx)
}

// shouldExit reports whether a member whose disk has failed is of more use as a stopped one: its
// supervisor and the alerts then see the fault. It stays, suspended, if its memory may have the
// only copy of some data, if no other member could serve, or if a restart can't help.
func (m *Member) shouldExit(ctx context.Context, loss storage.Loss) bool {
	onlyVoter := slices.Equal(m.voters(), []uint64{m.id})
	if onlyVoter || loss.Err != nil || outlastsRestart(loss.Failure) {
		return false
	}

	m.verifyBriefly(ctx)
	loss = m.repair()
	return loss.Err == nil && !outlastsRestart(loss.Failure)
}

// outlastsRestart reports whether a write has failed for a reason that a start would meet too. A
// member that stays can send a backup meanwhile, and goes on by itself when the fault ends.
func outlastsRestart(failure error) bool {
	protected := errors.Is(failure, syscall.EROFS) || errors.Is(failure, fs.ErrPermission)
	return protected || storage.LacksSpace(failure)
}

// leave waits until a leader has handed over, and returns the reason of the exit.
func (m *Member) leave(ctx context.Context, failure error) error {
	m.log.Error("the member stops, because it can't write; its files have all its data", "error", failure)
	ctx, cancel := context.WithTimeout(ctx, m.electionTimeout())
	defer cancel()
	if err := m.HandOver(ctx); err != nil {
		m.log.Warn("couldn't hand over leadership before stopping, so writes wait for an election", "error", err)
	}
	return failure
}

// reachesDespiteSuspension reports whether this member is suspended, and has a stream to another one. Its core exchanges no frames then, and
// takes all others for down.
func (m *Member) reachesDespiteSuspension(id uint64) bool {
	return m.disk.Suspended() && m.hasStream(id)
}

// LossError is the result of a member that has stopped without the files that its next start needs.
type LossError struct{ Err error }

func (e *LossError) Error() string {
	return "the member has stopped without the files that its next start needs: " + e.Err.Error()
}

func (e *LossError) Unwrap() error { return e.Err }

// awaitsCheckpoint reports whether a checkpoint can end a loss.
func awaitsCheckpoint(loss storage.Loss) bool {
	return loss.Unwritable == nil && (loss.Log || loss.NeedsCheckpoint)
}

// verifyFiles reads all files slowly, again and again, so that damage is found before a start or another member needs the file.
func (m *Member) verifyFiles(ctx context.Context) {
	for pause := verifyDelay; wakeup.Sleep(ctx, pause) == nil; pause = cmp.Or(m.cfg.VerifyInterval, verifyInterval) {
		owed := 0
		_ = m.store.Verify(true, func(bytes int) error { // the error is that of ctx
			owed += bytes
			if owed >= verifyRate/32 {
				wakeup.Sleep(ctx, time.Duration(owed)*time.Second/verifyRate)
				owed = 0
			}
			return ctx.Err()
		})
	}
}

// verifyBriefly reads the files at full speed. A large member verifies only a part.
func (m *Member) verifyBriefly(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lastVerifyTime)
	defer cancel()
	_ = m.store.Verify(false, func(int) error { return ctx.Err() }) // the next repair finds what it has reported
}

func (m *Member) repairBeforeStop(ctx context.Context) error {
	m.verifyBriefly(ctx)
	repairing, cancel := context.WithTimeout(ctx, lastRepairTime)
	defer cancel()
	loss := m.repair()
	for awaitsCheckpoint(loss) && wakeup.Sleep(repairing, repairPoll) == nil {
		loss = m.repair()
	}
	if loss.Err != nil {
		return &LossError{loss.Err}
	}
	return nil
}

// Whereabouts is [storage.Store.Whereabouts].
func (m *Member) Whereabouts() (inPlace bool, movedTo string) { return m.store.Whereabouts() }

// RepairFiles looks for the files that the next start needs, replaces lost ones from memory, and updates the conditions. It returns why
// that start would still fail. A lost checkpoint or log takes several calls, between which the member writes a checkpoint. A running member
// makes these calls itself.
func (m *Member) RepairFiles() error {
	loss := m.repair()
	return cmp.Or(loss.Err, loss.Unwritable)
}

func (m *Member) repair() storage.Loss {
	r := m.replica.Load()
	if r == nil {
		return storage.Loss{}
	}
	m.files.mu.Lock()
	defer m.files.mu.Unlock()
	loss := m.store.Repair()
	m.disk.forgetLostHistory(m.files.history)
	cause := loss.Err
	switch {
	case !awaitsCheckpoint(loss):
	case r.FilesLost(loss.LogUpTo, loss.NeedsCheckpoint) && m.store.DropLog(loss.LogUpTo) == nil: // otherwise the next call tries again
		m.log.Warn("a checkpoint has replaced lost or damaged log files", "error", loss.Err)
		loss = m.store.Repair()
		cause = loss.Err
	default:
		cause = fmt.Errorf("%w; a new checkpoint is on its way", cause)
	}
	m.conditions.Set(condition.NextStart, condition.LostFiles, cause)
	m.conditions.Set(condition.DirectoryMoved, "", loss.Unwritable)
	switch state := m.store.State(); {
	case state == storage.Recreated:
		m.conditions.Raise(condition.DirectoryDeleted, "", m.cfg.Dir+" was deleted, emptied, or moved to another volume")
	case state == storage.Writable && loss.Err == nil:
		m.reportRepairs()
	}
	return loss
}

// reportRepairs shows finished repairs to the operator, because their cause may be a dying disk.
func (m *Member) reportRepairs() {
	for _, cause := range m.store.Repairs() {
		m.conditions.Raise(condition.FilesRepaired, "", cause.Error())
		if m.cfg.Observe != nil {
			m.cfg.Observe.FileRepaired()
		}
	}
}

// keepSpace creates the reserve again, and reports whether writes are refused for lack of space. If they were at the last call too, a
// checkpoint hasn't helped, and the event history gives way.
func (m *Member) keepSpace(wasLow bool) (low bool) {
	if m.replica.Load() == nil {
		return false
	}
	lacking := m.spaceMark() - m.disk.Free()
	shrunk, err := false, m.disk.KeepReserve()
	if err == nil && wasLow && lacking > 0 {
		shrunk, err = m.disk.shrinkHistory(m.files.history, lacking)
	}
	if err != nil {
		m.log.Warn("couldn't make room in the data directory", "error", err)
	} else if shrunk {
		m.log.Warn("deleted the older event history, because the disk is nearly full", "oldest", m.files.history.Oldest())
	}
	return lacking > 0
}

// Append also reports a write for which the file system has no space. The replica repeats it, and doesn't know the cause.
func (r checkpointDisk) Append(hs *raftpb.HardState, entries []*raftpb.Entry, sync bool) error {
	err := r.Disk.Append(hs, entries, sync)
	full := errors.Is(err, storage.ErrNoSpace)
	if was := r.refused.Swap(full); full {
		r.m.conditions.Raise(condition.LowSpace, condition.LogWrite, r.m.explainRefusal(err))
	} else if was {
		r.m.conditions.Clear(condition.LowSpace, condition.LogWrite)
	}
	return err
}

func (m *Member) explainRefusal(err error) string {
	_, cause, _ := strings.Cut(err.Error(), storage.ErrNoSpace.Error()+": ")
	if free, err := m.store.Free(); err == nil && free > max(m.cfg.Disk.SegmentBytes, storage.DefaultSegmentBytes) {
		return fmt.Sprintf("%s; %s is free, so the inodes (df -i) or a disk quota are used up", cause, phrase.Mebibytes(free))
	}
	return cause
}
