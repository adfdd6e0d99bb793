package storage

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"sync"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/internal/base/vfs"
)

// wal writes the log. Only one goroutine at a time may use it, except for locate and read.
type wal struct {
	fs       vfs.FS
	dir      string
	ids      ids
	capacity int64 // maximum size of a file in bytes
	*faults
	release func() bool             // frees the reserved space; returns false if there is none
	spare   func() int64            // returns the size of the largest file that the log may create
	room    func(bytes int64) error // see Store.room

	mark *markFile

	// The current file.
	f      vfs.File
	pin    vfs.Pin
	size   int64    // preallocated
	off    int64    // offset of the next record
	synced int64    // offset up to which the file is durable
	crc    uint32   // of the last record
	buf    []byte   // records that aren't synced
	sent   int      // bytes of buf that are written; the rest will be written at off
	added  location // of the last record, without first

	// indexMu is held to change the next three fields of an open log, and by locate. It is never held during I/O.
	indexMu sync.Mutex
	index   logIndex
	last    Position // of the last entry
	first   uint64   // index before the first entry of the log

	files []walFile // all files; the last one is the current one
	state *pb.HardState

	installing bool // the last record is an install, whose snapshot hasn't replaced the log yet

	stats LogStats
}

// walFile describes a file of the log.
type walFile struct {
	seq  uint64
	max  uint64 // highest index of an entry in it; 0 if none
	size int64  // preallocated bytes
	end  int64  // of its records; not set for the current file
}

// LogStats has the size of the log, and counters since it was opened.
type LogStats struct {
	Bytes   int64  // space that its files take
	Written uint64 // bytes written, including the watermark
}

// start creates the first file of a log that begins at base, and the watermark.
func (w *wal) start(seq uint64, base Position, state *pb.HardState) error {
	w.state = state
	w.last = base
	w.first = base.Index
	name := path.Join(w.dir, markName)
	// The watermark comes first: create syncs the directory, which makes both names durable.
	if err := createMark(w.fs, name, watermark{ids: w.ids, seq: seq, off: segmentStart}); err != nil {
		return err
	}
	if err := w.create(&segmentHeader{ids: w.ids, seq: seq, base: base, state: state}, w.capacity); err != nil {
		return err
	}
	mark, err := openMark(w.fs, name)
	w.mark = mark
	return err
}

// resume continues after the entries that were read. It first repairs two things that a crashed process can leave
// behind. The name of a new file may not be durable yet, and a power failure would remove the file with everything
// written to it later: so the directory is synced. And if a sync failed, data above the watermark may be only in the
// kernel's cache, where it can be read, but no later sync writes it: so this data is written again.
func (w *wal) resume(r *replay) error {
	w.files = r.files
	w.state = r.state
	w.last = r.last()
	w.first = r.base.Index
	w.index = r.index
	if err := syncFailed(w.fs.SyncDir(w.dir)); err != nil {
		return w.writeFailed(fmt.Errorf("couldn't sync %s: %w", w.dir, err))
	}
	f, err := w.fs.Open(w.current())
	if err != nil {
		return err
	}
	w.f = f
	w.size = int64(len(r.buf))
	w.pin = vfs.NewPin(w.fs, w.current())
	w.off = r.tail.end
	w.synced = r.durable
	w.crc = r.tail.crc
	defer func() { w.f = vfs.Appending(f, w.off) }() // when the rest of the file is zero
	if r.tail.used <= r.durable {
		return nil
	}
	// The next start would take these bytes for damage again, if shorter records were written over them.
	damaged := r.buf[r.tail.end:r.tail.used]
	clear(damaged)
	if _, err := f.WriteAt(r.buf[r.durable:r.tail.used], r.durable); err != nil {
		return w.writeFailed(fmt.Errorf("couldn't rewrite the end of %s: %w", w.current(), err))
	}
	w.synced = 0 // otherwise a tail that was only truncated would count as synced
	if err := w.sync(); err != nil {
		return err
	}
	return w.syncAll()
}

// append writes entries and the state, durably if sync is set. Both are optional. Entries replace those with the same
// and higher indexes. A state alone that needn't be durable (a new commit index) is written with the next record or by
// syncAll, so that clients don't have to wait for the write.
func (w *wal) append(state *pb.HardState, entries []*pb.Entry, sync bool) error {
	if err := w.check(); err != nil {
		return err
	}
	if err := w.checkEntries(entries); err != nil {
		return err
	}
	// Growing step by step would leave four times the size of a large write as garbage.
	size := 0
	for _, e := range entries {
		size += len(e.GetData())
	}
	w.buf = slices.Grow(w.buf, size+size/64)
	for rest := entries; len(rest) > 0; {
		var err error
		if rest, err = w.addEntries(rest); err != nil {
			return err
		}
	}
	// After the entries, so that a torn write never leaves a commit index beyond the end of the log.
	if state != nil {
		if err := w.add(kindState, func(b []byte) []byte { return appendHardState(b, state) }); err != nil {
			return err
		}
		w.state = hardState(state.GetTerm(), state.GetVote(), state.GetCommit())
	}
	if len(entries) == 0 && !sync {
		return nil
	}
	return w.finish(sync)
}

// checkEntries rejects entries that the log couldn't read back.
func (w *wal) checkEntries(entries []*pb.Entry) error {
	for i, e := range entries {
		switch {
		case e.GetIndex() != entries[0].GetIndex()+uint64(i), e.GetIndex() <= w.first, e.GetIndex() > w.last.Index+1+uint64(i):
			panic(fmt.Sprintf("storage: entry %d appended to a log of %d to %d", e.GetIndex(), w.first+1, w.last.Index))
		case len(e.GetData()) > maxRecord/2:
			return fmt.Errorf("couldn't append entry %d: it has %d bytes (limit %d)", e.GetIndex(), len(e.GetData()), maxRecord/2)
		}
	}
	return nil
}

// addEntries adds a record with the first entries, and returns those that didn't fit.
func (w *wal) addEntries(entries []*pb.Entry) ([]*pb.Entry, error) {
	var rest []*pb.Entry
	err := w.add(kindEntries, func(b []byte) []byte {
		b, rest = appendEntries(b, entries)
		return b
	})
	if err != nil {
		return nil, err
	}
	w.added.first = entries[0].GetIndex()
	done := entries[:len(entries)-len(rest)]
	end := done[len(done)-1]
	w.indexMu.Lock()
	w.index = w.index.with(w.added)
	w.last = Position{end.GetIndex(), end.GetTerm()}
	w.indexMu.Unlock()
	f := &w.files[len(w.files)-1]
	// The index can go back when a leader replaces entries. The file still has the old ones.
	f.max = max(f.max, w.last.Index)
	return rest, nil
}

// add adds a record to the buffer. If the record doesn't fit into the file, it starts a new file.
func (w *wal) add(kind recordKind, fill func([]byte) []byte) error {
	start := len(w.buf)
	crc := w.crc
	w.buf, w.crc = appendRecord(w.buf, w.crc, kind, w.synced, fill)
	w.added = location{seq: w.seq(), off: w.off + int64(start-w.sent), size: uint32(len(w.buf) - start), prev: crc}
	if w.off+int64(len(w.buf)-w.sent) <= w.size {
		return nil
	}
	// Records never span files. This one is taken back, and sealed again for the new file, because its checksum continues that
	// of the previous record.
	rec := w.buf[start:]
	w.buf, w.crc = w.buf[:start], crc
	if err := w.roll(int64(len(rec))); err != nil {
		return err
	}
	w.added.seq = w.seq()
	w.added.off = w.off
	w.added.prev = w.crc
	w.buf = append(w.buf, rec...)
	w.crc = seal(w.buf, w.crc, kind, w.synced)
	return nil
}

// finish writes the buffered records, and syncs them if sync is set.
func (w *wal) finish(sync bool) error {
	if err := w.flush(); err != nil {
		return err
	}
	if !sync {
		return nil
	}
	return w.sync()
}

func (w *wal) flush() error {
	records := w.buf[w.sent:]
	if len(records) == 0 {
		return nil
	}
	// The watermark covers the previous sync, never these records. Writing it here keeps it off the path between a sync and
	// its acknowledgements.
	if err := w.moveMark(); err != nil {
		return err
	}
	if err := w.orReserve(func() error { _, err := w.f.WriteAt(records, w.off); return err }); err != nil {
		return w.writeFailed(fmt.Errorf("couldn't append to %s: %w", w.current(), err))
	}
	w.stats.Written += uint64(len(records))
	w.off += int64(len(records))
	w.sent = len(w.buf)
	return nil
}

// orReserve calls write, and on a full disk once more without the reserve. A file system that copies on write needs
// space even to overwrite a block.
func (w *wal) orReserve(write func() error) error {
	err := write()
	if isFull(err) && w.release() {
		return write()
	}
	return err
}

// sync makes all written records durable. The watermark is written later, by moveMark.
func (w *wal) sync() error {
	if w.synced == w.off {
		return nil
	}
	if err := w.f.Sync(); err != nil {
		// Never retried: the kernel may have dropped the unwritten pages, and would report success the next time. Repair
		// writes the records to a new file.
		return w.writeFailed(fmt.Errorf("couldn't sync %s: %w", w.current(), err))
	}
	w.markSynced()
	return nil
}

func (w *wal) markSynced() {
	w.synced = w.off
	w.buf, w.sent = w.buf[:copy(w.buf, w.buf[w.sent:])], 0
}

// moveMark writes the watermark. This happens before more records are written, and when the log is idle.
func (w *wal) moveMark() error {
	if w.mark.last.seq == w.seq() && w.mark.last.off == w.synced {
		return nil
	}
	if err := w.orReserve(func() error { return w.mark.write(w.seq(), w.synced) }); err != nil {
		return w.writeFailed(fmt.Errorf("couldn't write the watermark: %w", err))
	}
	w.stats.Written += markSize
	return nil
}

// syncAll makes all records durable and then the watermark. Damage after a power failure while the log is idle can
// therefore never be mistaken for corruption.
func (w *wal) syncAll() error {
	if err := w.check(); err != nil {
		return err
	}
	if err := w.finish(true); err != nil {
		return err
	}
	if err := w.moveMark(); err != nil {
		return err
	}
	if !w.mark.dirty {
		return nil
	}
	if err := w.mark.sync(); err != nil {
		return w.writeFailed(fmt.Errorf("couldn't sync the watermark: %w", err))
	}
	return nil
}

// roll continues in a new file with space for a record of this size. It writes and syncs the buffered records to the
// old file first. Because every file but the last is completely durable, damage there can't come from a power failure.
func (w *wal) roll(need int64) error {
	if err := w.finish(true); err != nil {
		return err
	}
	return w.next(w.last, segmentStart+need)
}

// withSize calls create with the usual size of a file. On a full disk, it tries a smaller size, but none below least.
func (w *wal) withSize(least int64, create func(size int64) error) error {
	size := max(w.capacity, least)
	err := w.orReserve(func() error { return create(size) })
	if isFull(err) {
		if short := w.spare(); short >= least && short < size {
			err = create(short)
		}
	}
	return err
}

// next starts a new file of at least this size, whose entries follow base.
func (w *wal) next(base Position, least int64) error {
	if err := w.flush(); err != nil {
		return err
	}
	h := &segmentHeader{ids: w.ids, seq: w.seq() + 1, prevEnd: w.off, prevCRC: w.crc, base: base, state: w.state}
	old := w.f
	w.files[len(w.files)-1].end = w.off
	if err := w.withSize(least, func(size int64) error { return w.create(h, size) }); err != nil {
		return w.classify(fmt.Errorf("couldn't start a new log file: %w", err))
	}
	old.Close()
	_ = w.room(manifestSpace) // gives up the reserve if the new file has taken the last bytes
	// The watermark names the new file durably, so a start notices if that file is missing.
	if err := w.moveMark(); err != nil {
		return err
	}
	return w.syncAll()
}

// create creates a file of the log and makes it the current one. The file and its name are durable. If it fails,
// nothing has changed.
func (w *wal) create(h *segmentHeader, size int64) error {
	b, crc := newSegment(h)
	name := path.Join(w.dir, segmentFile(h.seq))
	err := createFile(w.fs, name, func(f vfs.File) error {
		if err := f.Preallocate(size); err != nil {
			return err
		}
		if _, err := f.WriteAt(b, 0); err != nil {
			return err
		}
		return syncFailed(f.Sync())
	})
	if err != nil {
		return err
	}
	if err := w.fs.SyncDir(w.dir); err != nil {
		return syncFailed(err)
	}
	f, err := w.fs.Open(name)
	if err != nil {
		return w.writeFailed(err) // the previous file must take no more records while this one exists
	}
	w.f = vfs.Appending(f, int64(len(b)))
	w.size = size
	w.off = int64(len(b))
	w.synced = int64(len(b))
	w.crc = crc
	w.files = append(w.files, walFile{seq: h.seq, size: size})
	w.pin = vfs.NewPin(w.fs, w.current())
	w.stats.Written += uint64(len(b))
	return nil
}

// checkReaches returns an error unless the log continues from a checkpoint at index. It syncs the log.
func (w *wal) checkReaches(index uint64) error {
	if index < w.first || index > w.last.Index {
		return fmt.Errorf("%w: the checkpoint is at entry %d, the log has the entries after %d up to %d", ErrUnreachable, index, w.first, w.last.Index)
	}
	// Otherwise a power failure could leave a checkpoint that is ahead of the log, which checkReach refuses.
	return w.finish(true)
}

// install records that a snapshot will replace the log. The commit index stays until then, because the log's entries up
// to the snapshot may differ from those that were committed.
func (w *wal) install(at Position) error {
	if err := w.check(); err != nil {
		return err
	}
	// A repeated call adds no second record: a start would take that as proof of the first install.
	if !w.installing {
		if err := w.add(kindInstall, at.appendTo); err != nil {
			return err
		}
		w.installing = true
	}
	return w.finish(true)
}

// voidInstall records that the last install didn't happen because of a crash.
func (w *wal) voidInstall() error {
	if err := w.add(kindVoid, func(b []byte) []byte { return b }); err != nil {
		return err
	}
	return w.finish(true)
}

// continueAfter starts a new file after the installed snapshot, and returns the names of the files to delete.
func (w *wal) continueAfter(at Position) ([]string, error) {
	w.state = hardState(w.state.GetTerm(), w.state.GetVote(), max(w.state.GetCommit(), at.Index))
	w.indexMu.Lock()
	w.last, w.first = at, at.Index
	w.indexMu.Unlock()
	// Without space for a new file, the current one is used: the entries after its install record follow the snapshot.
	if err := w.next(at, w.capacity); err != nil && !errors.Is(err, ErrNoSpace) {
		return nil, err
	}
	w.installing = false
	return w.removeFiles(len(w.files) - 1), nil
}

// drop removes the oldest files that have no entry above index from the list, and returns their names.
func (w *wal) drop(index uint64) []string {
	n := 0
	// Only from the start, and never the current file: readLog ignores all files before a gap.
	for ; n < len(w.files)-1 && w.files[n].max <= index; n++ {
		w.indexMu.Lock()
		w.first = max(w.first, w.files[n].max)
		w.indexMu.Unlock()
	}
	return w.removeFiles(n)
}

// removeFiles removes the n oldest files from the list, and returns their names. The caller must delete them in this
// order.
func (w *wal) removeFiles(n int) (names []string) {
	for _, f := range w.files[:n] {
		names = append(names, path.Join(w.dir, segmentFile(f.seq)))
	}
	w.files = w.files[n:]
	w.indexMu.Lock()
	defer w.indexMu.Unlock()
	w.index = w.index.fromFile(w.files[0].seq)
	return names
}

func (w *wal) seq() uint64 { return w.files[len(w.files)-1].seq }

func (w *wal) current() string { return path.Join(w.dir, segmentFile(w.seq())) }

func (w *wal) snapshotStats() LogStats {
	s := w.stats
	for _, f := range w.files {
		s.Bytes += f.size
	}
	return s
}

// close makes everything durable. It may be called only once.
func (w *wal) close() error {
	err := w.syncAll()
	w.closeFiles()
	return err
}

func (w *wal) closeFiles() {
	if w.f != nil {
		w.f.Close()
	}
	if w.mark != nil {
		w.mark.f.Close()
	}
}
