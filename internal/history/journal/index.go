package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"path"
	"slices"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// index lists the lanes as they were at a checkpoint. Its content is a checksum, and then each group: the directory,
// horizon and segments of its lanes.
type index struct {
	name    string
	content []byte
}

// indexName has the version of the format, so a release that changes it begins with an empty journal.
func indexName(d fsm.Digest) string { return fmt.Sprintf("index-2-%x", d[:]) }

// Open returns the journal for the state that a member starts with, and deletes all files that don't belong to that. It can't fail:
// Work reports the faults.
func Open(opt Options, s fsm.State, now op.Time) *Journal {
	j := &Journal{opt: opt, files: make(chan struct{}, 1), reading: map[string]vfs.File{}, tailBytes: maxTail}
	j.queue = queue{limit: queueBytes, recording: s.Journaled(), state: s.Size(), wake: make(chan struct{}, 1)}
	j.scans = scanLimiter{running: make(chan struct{}, maxScans), clients: map[any]*line{}}
	sizes := j.list()
	j.index = indexName(s.Digest())
	size, ok := sizes[j.index]
	if !ok || !j.load(size, sizes) {
		begin := history.Moment{Zxid: s.Zxid(), Time: max(now, s.Latest())}
		j.empty(history.Horizon{Moment: begin, Why: "this member has no journal from before"})
	}

	j.now = min(now, s.Latest())
	j.queue.now = j.now
	for _, g := range j.groups {
		g.assignRoles(j)
	}

	delete(sizes, j.index)
	j.removeAll(sizes)
	j.horizon.Store(new(j.horizonOf(op.Root, true)))
	return j
}

// Delete deletes the files of a journal that is turned off.
func Delete(fsys vfs.FS, dir string) error {
	j := &Journal{opt: Options{FS: fsys, Dir: dir}}
	j.removeAll(j.list())
	return j.fault
}

// list returns the size of each file.
func (j *Journal) list() map[string]int64 {
	infos, err := j.opt.FS.List(j.opt.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		j.failed(err)
	}
	sizes := map[string]int64{}
	for _, i := range infos {
		sizes[i.Name] = i.Size
	}
	return sizes
}

func (j *Journal) removeAll(files map[string]int64) {
	for _, name := range slices.Sorted(maps.Keys(files)) { // the simulator needs a fixed order
		j.remove(name)
	}
}

// load takes the lanes from the index, and takes their segments out of files. It reports whether the index was usable.
func (j *Journal) load(size int64, files map[string]int64) bool {
	content := make([]byte, max(size, 4))
	err := j.with(j.index, false, func(f vfs.File) error {
		_, err := f.ReadAt(content, 0)
		return err
	})
	if (err == nil && binary.LittleEndian.Uint32(content) != crc32.Checksum(content[4:], castagnoli)) || size <= 4 {
		err = errDamaged
	}
	if err != nil {
		j.failed(fmt.Errorf("%s: %w", j.index, err))
		return false
	}
	r := wire.NewReader(content[4:])
	for i := range j.groups {
		for range r.Count(5) {
			j.groups[i].add(j.loadLane(r, files))
		}
	}
	return true
}

// add appends a lane of the index.
func (g *group) add(l *lane) {
	if len(*g) > 0 {
		l.parent = g.laneOf(l.dir)
	}
	*g = append(*g, l)

	l.touch(l.horizon.Moment)
	for _, s := range l.segments {
		l.touch(s.last)
	}
}

func (j *Journal) loadLane(r *wire.Reader, files map[string]int64) *lane {
	l := &lane{dir: r.String(), horizon: history.Horizon{Moment: readMoment(r), Why: r.String()}}
	for range r.Count(4) {
		s := newSegment(r.String())
		// The previous process may have erased records without a sync. Replaying the erasure wouldn't find them.
		s.written = int(r.Uint())
		s.last = readMoment(r)
		s.closed = true
		s.dirty = true
		j.adopt(l, s, files)
	}
	return l
}

// adopt adds a segment of the index to its lane, without the records after the checkpoint.
func (j *Journal) adopt(l *lane, s *segment, files map[string]int64) {
	l.segments = append(l.segments, s)
	j.grow(l, s.written+j.overhead())
	j.written.Add(int64(s.written))
	size, ok := files[s.name]
	delete(files, s.name)
	switch {
	case !ok:
		l.lose(j, len(l.segments), history.Horizon{Why: "the journal has given up its older files"})
	case size > int64(s.written):
		if err := j.with(s.name, false, func(f vfs.File) error { return f.Truncate(int64(s.written)) }); err != nil {
			l.fail(j, s, err)
		}
	}
}

// cutIndex writes all tails, and makes the index of the lanes as they are now.
func (j *Journal) cutIndex(d fsm.Digest) {
	b := make([]byte, 4)
	for _, g := range j.groups {
		b = wire.Uint(b, uint64(len(g)))
		for _, l := range g {
			l.flush(j)
			b = wire.String(appendMoment(wire.String(b, l.dir), l.horizon.Moment), l.horizon.Why)
			b = wire.Uint(b, uint64(len(l.segments)))
			for _, s := range l.segments {
				b = appendMoment(wire.Uint(wire.String(b, s.name), uint64(s.written)), s.last)
			}
		}
	}
	binary.LittleEndian.PutUint32(b, crc32.Checksum(b[4:], castagnoli))
	j.cut, j.tailBytes = &index{indexName(d), b}, maxTail
}

// Checkpoint makes the journal durable up to the Cut of the state with that digest, and then calls commit, which makes that
// checkpoint current. It returns the error of commit: a fault of the journal only shortens the history at the next start.
func (j *Journal) Checkpoint(d fsm.Digest, commit func() error) error {
	name := indexName(d)
	fault := j.save(name)
	err := commit()
	j.files <- struct{}{}
	defer j.unlock()
	if fault != nil {
		j.failed(fault)
	}
	unused := name
	if err == nil {
		unused, j.index = j.index, name
	}
	if unused != j.index {
		j.remove(unused)
	}
	return err
}

// save syncs the segments, and then writes the index. It doesn't have the lock meanwhile, or the queue could overflow.
func (j *Journal) save(name string) error {
	j.files <- struct{}{}
	j.drain()
	cut := j.cut
	var dirty []ref
	for l := range j.lanes() {
		for _, s := range l.segments {
			if s.dirty {
				dirty, s.dirty = append(dirty, ref{lane: l, segment: s}), false
			}
		}
	}
	j.unlock()
	for _, r := range dirty {
		if err := j.with(r.segment.name, false, vfs.File.Sync); err != nil {
			j.files <- struct{}{}
			r.lane.fail(j, r.segment, err)
			j.unlock()
		}
	}
	if cut == nil || cut.name != name {
		return nil
	}
	temp := path.Join(j.opt.Dir, "index.tmp")
	_ = j.opt.FS.Remove(temp) // if one is left and stays, creating it fails
	err := j.with(path.Base(temp), true, func(f vfs.File) error {
		if _, err := f.WriteAt(cut.content, 0); err != nil {
			return err
		}
		return f.Sync()
	})
	if err == nil {
		err = j.opt.FS.Rename(temp, path.Join(j.opt.Dir, name))
	}
	if err != nil {
		return err
	}
	return j.opt.FS.SyncDir(j.opt.Dir)
}
