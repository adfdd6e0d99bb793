package storage

import (
	"fmt"
	"iter"
	"path"
	"slices"
	"sort"

	pb "go.etcd.io/raft/v3/raftpb"
)

// logIndex locates the records with entries, by rising index. The entries of a record count up to the first entry of the next
// one, which may have replaced the others.
type logIndex []location

type location struct {
	first uint64 // index of the first entry
	seq   uint64 // of the file
	off   int64
	size  uint32
	prev  uint32 // crc of the previous record
}

func (x logIndex) with(l location) logIndex {
	for len(x) > 0 && x[len(x)-1].first >= l.first {
		x = x[:len(x)-1]
	}
	return append(x, l)
}

// fromFile returns the index without the files before seq.
func (x logIndex) fromFile(seq uint64) logIndex {
	return slices.Clone(x[sort.Search(len(x), func(i int) bool { return x[i].seq >= seq }):])
}

// Entries reads the entries from lo to before hi from the log's files, and verifies their checksums. It doesn't wait for an Append
// that is in progress, so the caller must ask only for entries whose Append has returned, and that no checkpoint may delete.
func (s *Store) Entries(lo, hi uint64) ([]*pb.Entry, error) {
	if s.isClosed() {
		return nil, ErrClosed
	}
	if s.wal == nil {
		return nil, errNoCluster
	}
	records, err := s.wal.locate(lo, hi)
	if err != nil {
		return nil, err
	}
	all, err := s.wal.read(records)
	if err != nil {
		return nil, err
	}
	return all[lo-records[0].first : hi-records[0].first], nil
}

// readStep is the size of the entries that EntriesAfter has in memory at a time.
const readStep = 4 << 20

// EntriesAfter yields the entries that Open has found after an index, which is that of the checkpoint or later. It ends after an error.
func (s *Store) EntriesAfter(r *Recovered, index uint64) iter.Seq2[*pb.Entry, error] {
	return func(yield func(*pb.Entry, error) bool) {
		lo := index + 1
		for end := r.Base.Index + 1 + uint64(len(r.Stored)); lo < end; {
			hi := lo
			for size := 0; hi < end && size < readStep; hi++ {
				size += r.Stored[hi-r.Base.Index-1].Size + recordHeader
			}
			entries, err := s.Entries(lo, hi)
			if err != nil {
				yield(nil, err)
				return
			}
			for _, e := range entries {
				if !yield(e, nil) {
					return
				}
			}
			lo = hi
		}
		for _, e := range r.Entries {
			if e.GetIndex() >= lo && !yield(e, nil) {
				return
			}
		}
	}
}

// locate returns the records with the entries from lo to before hi.
func (w *wal) locate(lo, hi uint64) (logIndex, error) {
	w.indexMu.Lock()
	defer w.indexMu.Unlock()
	after := func(index uint64) int {
		return sort.Search(len(w.index), func(i int) bool { return w.index[i].first > index })
	}
	if lo <= w.first || lo >= hi || hi > w.last.Index+1 || after(lo) == 0 {
		return nil, fmt.Errorf("the log has entries %d to %d, not %d to %d", w.first+1, w.last.Index, lo, hi-1)
	}
	return slices.Clone(w.index[after(lo)-1 : after(hi-1)]), nil
}

// read returns the entries of consecutive records, with one read for each file.
func (w *wal) read(records logIndex) (entries []*pb.Entry, err error) {
	for base := records[0].first; len(records) > 0; {
		n := sort.Search(len(records), func(i int) bool { return records[i].seq > records[0].seq })
		name := path.Join(w.dir, segmentFile(records[0].seq))
		start := records[0].off
		last := records[n-1]
		buf := make([]byte, last.off+int64(last.size)-start)
		f, err := w.fs.Open(name)
		if err == nil {
			_, err = f.ReadAt(buf, start)
			f.Close()
		}
		if err != nil {
			return nil, w.readFailed(w.fs, name, fmt.Errorf("couldn't read %s: %w", name, err))
		}
		for _, l := range records[:n] {
			var some []*pb.Entry
			rec, err := parseRecord(buf, l.off-start, l.prev)
			if err == nil {
				some, err = parseEntries(rec.payload)
			}
			if err != nil {
				return nil, w.damage(name, &CorruptError{name, l.off, err.Error()})
			}
			// A later record replaces the entries from its first index on.
			entries = append(entries[:l.first-base], some...)
		}
		records = records[n:]
	}
	return entries, nil
}
