package member

import (
	"context"
	"math"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/internal/history/journal"
	"github.com/coord-kv/coord/op"
)

// memoryJournal is the largest journal of a member without a disk.
const memoryJournal = 4 << 20

// OpenJournal sets d.Journal for a member that starts with the state s. mark is the free space below which writes are refused.
func (d *Disk) OpenJournal(bytes, mark int64, boot uint64, s fsm.State, now op.Time) {
	fsys, dir := d.Store.JournalDir()
	// Free counts the journal and the reserve as free, but the log can't wait for either. So the journal leaves the size of a
	// second reserve, which holds the log's next files, and half a mark for what the log writes until the journal has given way.
	room := func() int64 {
		bytes := max(d.Free(), 0) - 2*d.Reserve - mark - mark/2
		if d.cramped.Swap(false) { // inodes and quotas don't show in the free space
			return min(bytes, d.Journal.Written()/2)
		}
		return bytes
	}
	d.Journal = journal.Open(journal.Options{FS: fsys, Dir: dir, Boot: boot, Bytes: bytes, Room: room}, s, now)
}

// journalBytes returns the space that the journal would give up, or less if adding that to n would overflow.
func (d *Disk) journalBytes(n int64) int64 {
	if d.Journal == nil {
		return 0
	}
	return min(d.Journal.Written(), math.MaxInt64-n)
}

// chooseJournalBytes keeps the option in the directory, so that a start without it deletes nothing.
func (m *Member) chooseJournalBytes() error {
	if m.cfg.JournalBytes < 0 {
		m.cfg.JournalBytes = m.store.JournalBytes()
	}
	return m.store.SetJournalBytes(m.cfg.JournalBytes)
}

// JournalBytes returns the size limit of the journal, or 0 if there is none.
func (m *Member) JournalBytes() int64 { return m.cfg.JournalBytes }

// openJournal opens the journal, or deletes it if it is turned off: it could miss an erasure.
func (m *Member) openJournal(s fsm.State) {
	bytes := m.cfg.JournalBytes
	if m.cfg.Memory {
		bytes = min(bytes, memoryJournal)
	}
	if bytes > 0 {
		m.disk.OpenJournal(bytes, m.spaceMark(), m.boot, s, m.clock().Wall)
	} else if err := journal.Delete(m.store.JournalDir()); err != nil {
		m.conditions.Raise(condition.JournalFailed, "", err.Error())
	}
}

// writeJournal does the work of the journal until ctx ends.
func (m *Member) writeJournal(ctx context.Context) error {
	defer m.disk.Journal.Close()
	for j, tick := m.disk.Journal, time.Tick(time.Second); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-j.Wake():
		case <-tick:
		}
		if err := j.Work(ctx); err != nil {
			m.conditions.Raise(condition.JournalFailed, "", err.Error())
		}
	}
}

// Journal returns the journal, or nil if it is turned off or the member doesn't run yet.
func (m *Member) Journal() history.Journal {
	if m.replica.Load() == nil || m.disk.Journal == nil {
		return nil
	}
	return m.disk.Journal
}
