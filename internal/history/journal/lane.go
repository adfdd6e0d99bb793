package journal

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/op"
)

// A write costs much more than its bytes, so a tail waits until it is large. With many busy lanes, the tails have to be smaller.
const (
	maxTail  = 256 << 10
	allTails = 2 << 20
)

// lane has the records of a subtree, except for those that have gone to deeper lanes.
type lane struct {
	dir      string
	segments []*segment // oldest first; only the last one has a tail
	size     int64
	horizon  history.Horizon
	traffic  traffic

	parent *lane          // nil for the root
	used   history.Moment // of the latest record in this lane or one below it
	host   *lane          // of a guest, the nearest lane above it with a share; otherwise nil
	closed bool           // it takes no records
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

// segmentBytes returns the size at which a segment is closed. Each one also counts with overhead, for its last block.
// A lane loses whole segments, so they are small beside the journal. A subtree is busy once it has
// written enough to fill one.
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
		for l := range j.lanes() { // a replayed change can be older than the start, and the unknown ones are older still
			l.horizon.Time = min(l.horizon.Time, e.time)
		}
	}
	if e.Type == 0 {
		j.erase(e.Path)
	}
	if e.Zxid != j.latest.zxid {
		j.latest = order{zxid: e.Zxid}
	}
	j.latest.place++
	g := &j.groups[groupOf(e.Path)]
	l := g.laneOf(e.Path)
	s := l.open(j)
	at := len(s.tail)
	j.setTail(s, appendRecord(s.tail, e, j.latest.place))
	raw := s.tail[at:]
	s.frame(raw, s.written+at)
	s.last, s.closed = s.last.Max(e.moment()), s.size() >= j.segmentBytes()
	j.grow(l, len(raw))

	l.touch(history.Moment{Zxid: e.Zxid, Time: cmp.Or(j.now, e.time)})
	if busy := l.count(e.Path, len(raw), j.segmentBytes()); busy != "" {
		g.split(j, l, busy)
	}

	j.trim()
	if s.closed || len(s.tail) >= j.tailBytes {
		l.flush(j)
	}
	if j.tails > allTails {
		j.shrinkTails()
	}
}

// newest returns the last segment, or nil.
func (l *lane) newest() *segment {
	if len(l.segments) == 0 {
		return nil
	}
	return l.segments[len(l.segments)-1]
}

// open returns the segment that takes the next record.
func (l *lane) open(j *Journal) *segment {
	last := l.newest()
	if last != nil && !last.closed {
		return last
	}
	j.seq++
	s := newSegment(fmt.Sprintf("%016x-%06d", j.opt.Boot, j.seq))
	if last != nil {
		s.tail, last.tail = last.tail, nil // only its memory is left
	}
	l.segments = append(l.segments, s)
	j.grow(l, j.overhead())
	return s
}

func (j *Journal) setTail(s *segment, tail []byte) {
	j.tails += cap(tail) - cap(s.tail)
	s.tail = tail
}

// shrinkTails frees all tails, and halves their size until the next checkpoint.
func (j *Journal) shrinkTails() {
	j.tailBytes /= 2
	for l := range j.lanes() {
		l.flush(j)
		if s := l.newest(); s != nil {
			j.setTail(s, nil)
		}
	}
}

// flush writes the tail of a lane.
func (l *lane) flush(j *Journal) {
	s := l.newest()
	if s == nil || len(s.tail) == 0 {
		return
	}
	err := j.with(s.name, s.written == 0, func(f vfs.File) error {
		_, err := f.WriteAt(s.tail, int64(s.written))
		return err
	})
	if err != nil {
		l.fail(j, s, err)
		return
	}
	j.written.Add(int64(len(s.tail)))
	s.written = s.size()
	s.tail = s.tail[:0]
	s.dirty = true
	if cap(s.tail) > 2*j.tailBytes { // or large records would make shrinkTails halve the size again and again
		j.setTail(s, nil)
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
	return buf, j.readAt(s.name, buf[:inFile], offset)
}

// trim makes the journal fit into its limit and onto the disk.
func (j *Journal) trim() {
	limit := j.opt.Bytes
	if j.undos.Load() > 0 {
		limit *= 2
	}
	for j.size > max(0, min(limit, j.room)) {
		why := "the journal has reached journal-size"
		if j.room < limit {
			why = "the disk of this member was nearly full"
		}
		j.victim().lose(j, 1, history.Horizon{Why: why})
	}
}

// lose gives up the n oldest segments, and all that is before h.
func (l *lane) lose(j *Journal, n int, h history.Horizon) {
	for _, s := range l.segments[:n] {
		h.Moment = h.Moment.Max(s.last)
		j.grow(l, -s.size()-j.overhead())
		j.written.Add(-int64(s.written))
		j.remove(s.name)
		j.setTail(s, nil)
		s.lost = true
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
	for l := range j.lanes() {
		l.lose(j, len(l.segments), h)
	}
	for i := range j.groups {
		j.groups[i] = group{{dir: op.Root, horizon: h}}
	}
	j.guessed = true
}

// erase overwrites the records of a subtree. They keep their places, so every index stays valid, and the disk needs no space. After
// a crash, a record is as before, erased or damaged, and the replay of the log erases again.
func (j *Journal) erase(dir string) {
	var buf []byte
	for _, l := range slices.Concat(j.groupsOf(dir, true)...) {
		if !l.mayHave(dir, true) {
			continue
		}
		for _, s := range slices.Clone(l.segments) {
			var err error
			buf, err = j.read(s, 0, s.size(), buf)
			if err == nil {
				err = j.eraseIn(s, buf, dir)
			}
			if err != nil {
				l.fail(j, s, err)
			}
		}
	}
}

func (j *Journal) eraseIn(s *segment, content []byte, dir string) error {
	found := false
	err := s.each(content, func(h *head, raw []byte, offset int) {
		if op.Within(h.path, dir) {
			clear(raw)
			appendHead(raw[:0], &head{h.Moment, h.place, history.Erased, dir}) // fits, because dir is no longer than the path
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
func (s *segment) each(content []byte, f func(h *head, raw []byte, offset int)) error {
	var h head
	for offset := 0; offset < len(content); {
		raw := s.first(content[offset:], offset)
		if raw == nil {
			return fmt.Errorf("%w at offset %d", errDamaged, offset)
		}
		h.read(raw)
		f(&h, raw, offset)
		offset += len(raw)
	}
	return nil
}
