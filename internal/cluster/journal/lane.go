package journal

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/cluster/vfs"
	"github.com/coord-kv/coord/internal/protocol/history"
	"github.com/coord-kv/coord/op"
)

const (
	lanes     = 64
	tailBytes = 32 << 10 // of a lane that wait in memory for a write
)

// lane has the records of some top-level directories.
type lane struct {
	segments []*segment // oldest first; only the last one has a tail
	size     int64
	horizon  history.Horizon
}

// segment is a file of records. A record never moves, and only an erasure changes it.
type segment struct {
	name    string
	seed    uint32 // of the checksums
	written int
	tail    []byte         // follows the written bytes
	last    history.Moment // the highest zxid and time of its records
	closed  bool           // it takes no more records
	dirty   bool           // the file needs a sync
	lost    bool           // it has left its lane
}

func newSegment(name string) *segment {
	return &segment{name: name, seed: crc32.Checksum([]byte(name), castagnoli)}
}

func (s *segment) size() int { return s.written + len(s.tail) }

// laneOf returns the number of a path's lane, by FNV-1a. Indexes on disk depend on it.
func laneOf(path string) int {
	top, _, _ := strings.Cut(path[1:], "/")
	h := uint32(2166136261)
	for i := range len(top) {
		h = (h ^ uint32(top[i])) * 16777619
	}
	return int((h ^ h>>16) % lanes)
}

// lanesOf returns the lanes that have the records of a node or subtree.
func (j *Journal) lanesOf(path string, recursive bool) []lane {
	if path == op.Root && recursive {
		return j.lanes[:]
	}
	return j.lanes[laneOf(path):][:1]
}

// segmentBytes returns the size at which a segment is closed. Each one also counts with overhead, for its last block.
func (j *Journal) segmentBytes() int { return int(min(j.opt.Bytes/256, 1<<20)) }
func (j *Journal) overhead() int     { return j.segmentBytes() / 256 }

func (j *Journal) grow(l *lane, bytes int) {
	l.size += int64(bytes)
	j.size += int64(bytes)
}

// store adds a record to its lane.
func (j *Journal) store(e *entry) {
	if j.guessed {
		j.guessed = false
		for i := range j.lanes { // a replayed change can be older than the start, and the unknown ones are older still
			j.lanes[i].horizon.Time = min(j.lanes[i].horizon.Time, e.time)
		}
	}
	if e.Type == 0 {
		j.erase(e.Path)
	}
	l := &j.lanes[laneOf(e.Path)]
	if len(l.segments) == 0 || l.segments[len(l.segments)-1].closed {
		j.seq++
		l.segments = append(l.segments, newSegment(fmt.Sprintf("%016x-%06d", j.opt.Boot, j.seq)))
		j.grow(l, j.overhead())
	}
	s := l.segments[len(l.segments)-1]
	at := len(s.tail)
	s.tail = appendRecord(s.tail, e)
	s.frame(s.tail[at:], s.written+at)
	s.last, s.closed = s.last.Max(e.moment()), s.size() >= j.segmentBytes()
	j.grow(l, len(s.tail)-at)
	j.trim()
	if s.closed || len(s.tail) >= tailBytes {
		l.flush(j)
	}
}

// flush writes the tail of a lane.
func (l *lane) flush(j *Journal) {
	if len(l.segments) == 0 || len(l.segments[len(l.segments)-1].tail) == 0 {
		return
	}
	s := l.segments[len(l.segments)-1]
	err := j.with(s.name, s.written == 0, func(f vfs.File) error {
		_, err := f.WriteAt(s.tail, int64(s.written))
		return err
	})
	if err != nil {
		l.fail(j, s, err)
		return
	}
	j.written.Add(int64(len(s.tail)))
	s.written, s.tail, s.dirty = s.size(), s.tail[:0], true
	if s.closed || cap(s.tail) > 2*tailBytes {
		s.tail = nil
	}
}

// read returns the bytes of a segment from offset to end, in buf if that is large enough.
func (j *Journal) read(s *segment, offset, end int, buf []byte) ([]byte, error) {
	buf = slices.Grow(buf[:0], end-offset)[:end-offset]
	inFile := max(0, min(end, s.written)-offset)
	copy(buf[inFile:], s.tail[max(0, offset-s.written):])
	if inFile == 0 {
		return buf, nil
	}
	return buf, j.with(s.name, false, func(f vfs.File) error {
		_, err := f.ReadAt(buf[:inFile], int64(offset))
		return err
	})
}

// trim makes the journal fit into its limit and onto the disk.
func (j *Journal) trim() {
	for j.size > max(0, min(j.opt.Bytes, j.room)) {
		largest := &j.lanes[0]
		for i := range j.lanes {
			if j.lanes[i].size > largest.size {
				largest = &j.lanes[i]
			}
		}
		why := "the journal has reached journal-size"
		if j.room < j.opt.Bytes {
			why = "the disk of this member was nearly full"
		}
		largest.lose(j, 1, history.Horizon{Why: why})
	}
}

// lose gives up the n oldest segments, and all that is before h.
func (l *lane) lose(j *Journal, n int, h history.Horizon) {
	for _, s := range l.segments[:n] {
		h.Moment = h.Moment.Max(s.last)
		j.grow(l, -s.size()-j.overhead())
		j.written.Add(-int64(s.written))
		j.remove(s.name)
		s.lost, s.tail = true, nil
	}
	l.segments, l.horizon = slices.Delete(l.segments, 0, n), l.horizon.Max(h)
}

// fail gives up a segment that couldn't be read or written, and the older ones.
func (l *lane) fail(j *Journal, s *segment, err error) {
	if !s.lost {
		j.failed(fmt.Errorf("segment %s: %w", s.name, err))
		l.lose(j, slices.Index(l.segments, s)+1, history.Horizon{Why: "a file of the journal was damaged, or couldn't be written"})
	}
}

// empty gives up all records. The new horizon can be lower than the old one, if a wrong state was replaced.
func (j *Journal) empty(h history.Horizon) {
	for i := range j.lanes {
		l := &j.lanes[i]
		l.lose(j, len(l.segments), h)
		l.horizon = h
	}
	j.guessed = true
}

// erase overwrites the records of a subtree. They keep their places, so every index stays valid, and the disk needs no space. After
// a crash, a record is as before, erased or damaged, and the replay of the log erases again.
func (j *Journal) erase(dir string) {
	var buf []byte
	all := j.lanesOf(dir, true)
	for i := range all {
		for _, s := range slices.Clone(all[i].segments) {
			var err error
			buf, err = j.read(s, 0, s.size(), buf)
			if err == nil {
				err = j.eraseIn(s, buf, dir)
			}
			if err != nil {
				all[i].fail(j, s, err)
			}
		}
	}
}

func (j *Journal) eraseIn(s *segment, content []byte, dir string) error {
	found := false
	err := s.each(content, func(x *history.Record, raw []byte, offset int) {
		if op.Within(x.Path, dir) {
			clear(raw)
			appendHead(raw[:0], x.Moment, history.Erased, dir) // fits, because dir is no longer than the path
			s.frame(raw, offset)
			found = true
		}
	})
	if err != nil || !found {
		return err
	}
	copy(s.tail, content[s.written:])
	if s.written == 0 {
		return nil
	}
	s.dirty = true
	return j.with(s.name, false, func(f vfs.File) error {
		_, err := f.WriteAt(content[:s.written], 0)
		return err
	})
}

// each calls f with the head of each record in the content of a segment, oldest first.
func (s *segment) each(content []byte, f func(head *history.Record, raw []byte, offset int)) error {
	var head history.Record
	for offset := 0; offset < len(content); {
		raw := s.first(content[offset:], offset)
		if raw == nil {
			return fmt.Errorf("%w at offset %d", errDamaged, offset)
		}
		readHead(raw, &head)
		f(&head, raw, offset)
		offset += len(raw)
	}
	return nil
}
