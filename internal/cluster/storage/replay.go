package storage

import (
	"fmt"
	"path"
	"slices"
	"strconv"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/internal/base/vfs"
)

// Summary describes an entry of the log without its data.
type Summary struct {
	Term uint64
	Size int // of the data
}

// replay is the state after all records of the log. It doesn't have the data of the entries, which can be three times as large as
// the member's state.
type replay struct {
	base    Position  // before the first entry
	entries []Summary // consecutive
	changes []uint64  // indexes of the entries that change the configuration
	state   *pb.HardState
	pending *Position // the log ends with the install of this snapshot

	index logIndex
	files []walFile
	tail  *segment   // the current file
	buf   []byte     // its content
	raw   []rawEntry // reused for each record

	durable int64 // offset up to which the current file is known to be durable; set by truncate
}

// TruncatedTail describes data above the watermark that a power failure has damaged, and that was removed.
type TruncatedTail struct {
	File   string
	Offset int64
	Bytes  int64 // 0 if nothing was removed
	Reason string
}

// readLog reads the last file of the log and all before it without a gap. The files before a gap are returned as
// strays. They were deleted, but a power failure has undone that. Otherwise the log doesn't reach back to the
// checkpoint, which checkReach detects.
func readLog(fsys vfs.FS, dir string, want ids, names []string) (r *replay, strays []string, err error) {
	seqs, strays := consecutive(names)
	r = &replay{}
	for _, seq := range seqs {
		if err := r.readFile(fsys, path.Join(dir, segmentFile(seq)), seq, want); err != nil {
			return nil, nil, err
		}
	}
	return r, strays, nil
}

// consecutive returns the numbers of the last files without a gap, in order, and the names of the others.
func consecutive(names []string) (seqs []uint64, strays []string) {
	// The numbers have a fixed width, so this is their numeric order.
	slices.Sort(names)
	for _, name := range names {
		seq, err := strconv.ParseUint(segmentName().FindStringSubmatch(name)[1], 10, 64)
		if err != nil {
			panic(err) // can't happen: 16 digits always fit
		}
		if n := len(seqs); n > 0 && seqs[n-1]+1 != seq {
			for _, old := range seqs {
				strays = append(strays, segmentFile(old))
			}
			seqs = nil
		}
		seqs = append(seqs, seq)
	}
	return seqs, strays
}

func (r *replay) readFile(fsys vfs.FS, name string, seq uint64, want ids) error {
	f, buf, err := openAndRead(fsys, name, r.buf)
	if err != nil {
		return err
	}
	defer f.Close()
	s, err := parseSegment(name, buf)
	if err != nil {
		return err
	}
	if s.header.ids != want {
		return otherMember(name, s.header.ids, want)
	}
	if s.header.seq != seq {
		return &CorruptError{name, preamble, fmt.Sprintf("it is log file %d with the wrong name", s.header.seq)}
	}
	if err := r.join(name, s); err != nil {
		return err
	}
	r.buf, r.tail = buf, s
	r.files = append(r.files, walFile{seq: seq, size: int64(len(buf)), end: s.end})
	return r.apply(name, s)
}

func otherMember(name string, have, want ids) error {
	return &RefusedError{name, fmt.Sprintf("it belongs to member %016x of cluster %016x, but the directory to member %016x of cluster %016x",
		have.member, have.cluster, want.member, want.cluster), "restore all files of the directory from the same copy"}
}

// join checks that the file continues exactly where the previous one ends. That one was completely durable before this
// file was created.
func (r *replay) join(name string, s *segment) error {
	if r.tail == nil {
		r.base, r.state = s.header.base, s.header.state
		return nil
	}
	if prev := r.tail; prev.end != s.header.prevEnd || prev.crc != s.header.prevCRC {
		reason := prev.damage
		if reason == "" {
			reason = fmt.Sprintf("the log ends here, but %s continues from byte %d", path.Base(name), s.header.prevEnd)
		}
		before := path.Join(path.Dir(name), segmentFile(prev.header.seq))
		return &CorruptError{before, min(prev.end, s.header.prevEnd), reason}
	}
	r.state = s.header.state // if the previous file ended with an install, the next record says whether that happened
	return nil
}

func (r *replay) apply(name string, s *segment) error {
	off := int64(segmentStart)
	for _, rec := range s.records {
		if err := r.applyRecord(rec); err != nil {
			return &CorruptError{name, off, err.Error()}
		}
		off = rec.end
	}
	return nil
}

func (r *replay) applyRecord(rec record) error {
	// An install that didn't happen is followed by kindVoid, which the start after the crash has written. Any other record
	// proves that it did.
	r.resolve(rec.kind != kindVoid)
	d := decoder{b: rec.payload}
	switch rec.kind {
	case kindEntries:
		return r.applyEntries(rec)
	case kindState:
		r.state = d.hardState()
	case kindInstall:
		r.pending = new(d.position())
	case kindVoid:
	default:
		return fmt.Errorf("a record has the unknown kind %d: start a newer version of coord", rec.kind)
	}
	return d.done()
}

// resolve ends a pending install. If it happened, the log restarts at the snapshot.
func (r *replay) resolve(took bool) {
	if r.pending != nil && took {
		r.restart(*r.pending)
		if r.state.GetCommit() < r.base.Index {
			r.state = hardState(r.state.GetTerm(), r.state.GetVote(), r.base.Index)
		}
	}
	r.pending = nil
}

// restart empties the log, which then continues after base.
func (r *replay) restart(base Position) {
	r.base = base
	r.entries, r.changes = nil, nil
}

func (r *replay) applyEntries(rec record) error {
	entries, err := scanEntries(r.raw[:0], rec.payload)
	if err != nil {
		return err
	}
	r.raw = entries
	first, last := entries[0].Index, entries[len(entries)-1].Index
	if first > r.last().Index+1 {
		return fmt.Errorf("entry %d follows entry %d", first, r.last().Index)
	}
	f := &r.files[len(r.files)-1]
	f.max = max(f.max, last)
	size := recordHeader + len(rec.payload)
	r.index = r.index.with(location{first, f.seq, rec.end - int64(size), uint32(size), rec.prev})
	if first <= r.base.Index {
		// The entries replace some in a file that is already deleted, so the term of the entry before them is unknown.
		// The first of them takes the place of that entry. This is correct because the checkpoint includes it:
		// otherwise the file would still exist.
		r.restart(entries[0].Position)
		first, entries = first+1, entries[1:]
	}
	kept, _ := slices.BinarySearch(r.changes, first)
	r.entries, r.changes = r.entries[:first-r.base.Index-1], r.changes[:kept]
	for _, e := range entries {
		r.entries = append(r.entries, Summary{Term: e.Term, Size: len(e.data)})
		if e.kind != pb.EntryNormal {
			r.changes = append(r.changes, e.Index)
		}
	}
	return nil
}

func (r *replay) last() Position {
	if n := len(r.entries); n > 0 {
		return Position{r.base.Index + uint64(n), r.entries[n-1].Term}
	}
	return r.base
}

// term returns the term of the entry at index, if the log has it.
func (r *replay) term(index uint64) (uint64, bool) {
	switch {
	case index == r.base.Index:
		return r.base.Term, true
	case index < r.base.Index || index > r.last().Index:
		return 0, false
	}
	return r.entries[index-r.base.Index-1].Term, true
}

// truncate finds the end of the log. Up to the watermark all records must be intact; damage above it is removed.
func (r *replay) truncate(dir string, mark watermark) (TruncatedTail, error) {
	seq, name := r.tail.header.seq, path.Join(dir, segmentFile(r.tail.header.seq))
	if mark.seq > seq {
		return TruncatedTail{}, &CorruptError{path.Join(dir, segmentFile(mark.seq)), -1,
			fmt.Sprintf("the file is missing, but the watermark says that it was durable up to byte %d", mark.off)}
	}
	// Records and the watermark each give a lower bound. A watermark of an earlier file says nothing about this one.
	r.durable = r.tail.mark
	if mark.seq == seq {
		r.durable = max(r.durable, mark.off)
	}
	// This member may have acknowledged what is missing, so truncating could lose a committed entry.
	if r.tail.end < r.durable {
		reason := r.tail.damage
		if reason == "" {
			reason = "the log ends here"
		}
		return TruncatedTail{}, &CorruptError{name, r.tail.end, fmt.Sprintf("%s, but the file was durable up to byte %d", reason, r.durable)}
	}
	if r.tail.damage == "" {
		return TruncatedTail{}, nil
	}
	return TruncatedTail{File: name, Offset: r.tail.end, Bytes: r.tail.used - r.tail.end, Reason: r.tail.damage}, nil
}
