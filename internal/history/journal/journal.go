// Package journal keeps on disk who has changed a node, when, and what the node was before. It isn't part of the replicated state.
//
// The core puts pointers to the replaced nodes into a queue, and never waits. Whoever takes the lock of the files first empties
// the queue: the member's job, a query, or a checkpoint. Each record goes to one of 64 groups, by a hash of its top-level
// directory. A group begins with one lane, and gets another for each subtree that turns out to be busy. A lane is a list of segments,
// which are files. The largest lane loses its oldest segment first, so a busy subtree doesn't push out a quiet one.
//
// A lane has no gaps. Whatever it loses, by its limit, a failed write, damage or a snapshot, it also gives up everything older,
// and moves its horizon. So the journal never has to stop the member, and a response is exact or refused.
//
// Each checkpoint has an index of the segments as they were at its zxid, which is named after the digest of the state. A start
// keeps only what the index of its checkpoint lists, and the replay of the log adds the rest again. Without that index, as after a
// snapshot or a restore, the journal begins empty.
//
// # Which subtree gets a lane
//
//   - Top-level directories in one group count as one.
//   - A subtree gets its own lane once it has written 1 MiB of its parent's latest 16 MiB. A journal below 256 MiB has smaller thresholds.
//   - The others stay in their parent's lane. So a hundred equally busy nodes directly in /app push out /app/config.
//   - At most 23 subtrees of a group get a share of the space. After the first 15, only top-level
//     directories and their children do. Further subtrees get guest lanes, which share one.
//   - After a week without a change, a lane is idle: it passes its share on, and shrinks with age.
//   - A group has at most 128 lanes. Then a new one replaces one that is idle or empty.
//
// A damaged file costs a lane's history up to that file. If 32 MiB of changes wait for the disk, the busiest group loses its history.
// The journal gives up its space before space-mark refuses a write.
//
// # Records
//
// A record has the node before a change, the caller and its session, and the ACL from before the request. With rules, it also has the entries
// of the node's rule that grant read, so long rules make the history shorter. The record of a deletion has the node's quota and next sequence
// number. A record of release 0.4 has no session, rule or sequence number.
//
// # Scans
//
// Two scans run at a time, and one of each client. A scan needs up to 1 MiB of memory for each
// of the 32 lanes of a group that can take records at a time.
package journal

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"
	"sync/atomic"
	"syscall"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/op"
)

// Options are the settings of a journal.
type Options struct {
	FS    vfs.FS
	Dir   string       // created with the first file
	Boot  uint64       // makes the names of new files unique
	Bytes int64        // limit of the size
	Room  func() int64 // returns the size that the disk has space for
}

// Journal is the journal of a member. Add, Cut and Reset may be called by one goroutine at a time, the others by any.
type Journal struct {
	opt     Options
	queue   queue
	written atomic.Int64                    // bytes in files
	horizon atomic.Pointer[history.Horizon] // of the whole tree, at the last drain
	scans   scanLimiter
	undos   atomic.Int32 // see Stretch

	files   chan struct{} // a lock for the fields below, and for all segments
	groups  [groups]group
	size    int64 // of all lanes
	room    int64 // the latest result of Options.Room
	seq     int   // of the last segment
	guessed bool  // the time of the horizon comes from a clock, and no record has followed it yet
	cut     *index
	index   string   // file of the current checkpoint's index
	garbage []string // files that couldn't be removed yet
	fault   error    // the first one since the last call of Work
	spare   []entry
	reading map[string]vfs.File // files that were read since the last call of Work, by name
	latest  order               // of the last change
	now     op.Time             // by the clocks of a majority, so that a leader's wrong clock makes no lane idle

	tails     int // memory of all tails
	tailBytes int // the size at which a tail is written
}

// Wake returns a channel that has a value when Work should run. It must also run every second or so.
func (j *Journal) Wake() <-chan struct{} { return j.queue.wake }

// Work writes what is in the queue, and gives up the space that the disk needs. It returns the first fault since its last call,
// by which the journal may have lost records.
func (j *Journal) Work(ctx context.Context) error {
	if j.lock(ctx) != nil {
		return nil
	}
	defer j.unlock()
	j.drain()
	j.closeFiles()
	old := j.garbage
	j.garbage = nil
	for _, name := range old {
		j.remove(name)
	}
	fault := j.fault
	j.fault = nil
	return fault
}

// Close closes the files that Work would close. It follows the last call of Work.
func (j *Journal) Close() {
	j.files <- struct{}{}
	defer j.unlock()
	j.closeFiles()
}

// Stretch doubles the limit of the size until end is called, as far as the disk has space. An undo writes a record for each that it reads, and
// would otherwise push out those that it still needs.
func (j *Journal) Stretch() (end func()) {
	j.undos.Add(1)
	return func() { j.undos.Add(-1) }
}

// Written returns the size of the files, all of which the journal gives up if the disk needs it.
func (j *Journal) Written() int64 { return j.written.Load() }

// Status returns how far back the journal has reached a moment ago. It doesn't wait for the disk.
func (j *Journal) Status() op.JournalStatus {
	h := j.horizon.Load()
	return op.JournalStatus{Zxid: h.Zxid, Time: h.Time, Reason: h.Why, Bytes: j.Written()}
}

// Horizon returns how far back the journal reaches for a node or subtree, apart from erased records and the queue.
func (j *Journal) Horizon(ctx context.Context, path string, recursive bool) (history.Horizon, error) {
	if err := j.lock(ctx); err != nil {
		return history.Horizon{}, err
	}
	defer j.unlock()
	return j.horizonOf(path, recursive), nil
}

func (j *Journal) horizonOf(path string, recursive bool) (h history.Horizon) {
	for _, g := range j.groupsOf(path, recursive) {
		for _, l := range g {
			if l.mayHave(path, recursive) {
				h = h.Max(l.horizon)
			}
		}
	}
	return h
}

// take takes a lock that is a channel, so that a query can give up waiting.
func take(ctx context.Context, lock chan struct{}) error {
	select {
	case lock <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (j *Journal) lock(ctx context.Context) error { return take(ctx, j.files) }
func (j *Journal) unlock()                        { <-j.files }

// failed keeps an error for Work. A full disk isn't a fault of the journal, and has its own condition.
func (j *Journal) failed(err error) {
	if j.fault == nil && !errors.Is(err, syscall.ENOSPC) {
		j.fault = err
	}
}

// with calls use with an open file of the journal, which it creates if fresh is true.
func (j *Journal) with(name string, fresh bool, use func(vfs.File) error) error {
	open := j.opt.FS.Open
	if fresh {
		if err := j.opt.FS.MkdirAll(j.opt.Dir); err != nil {
			return err
		}
		open = j.opt.FS.Create
	}
	f, err := open(path.Join(j.opt.Dir, name))
	if err != nil {
		return err
	}
	return errors.Join(use(f), f.Close())
}

// maxReading is the number of files that stay open for reading.
const maxReading = 16

// readAt reads a part of a file, which stays open: an undo or a listing loads one record at a time.
func (j *Journal) readAt(name string, buf []byte, offset int) (err error) {
	f := j.reading[name]
	if f == nil {
		if len(j.reading) == maxReading {
			j.closeFiles()
		}
		if f, err = j.opt.FS.Open(path.Join(j.opt.Dir, name)); err != nil {
			return err
		}
		j.reading[name] = f
	}
	_, err = f.ReadAt(buf, int64(offset))
	return err
}

func (j *Journal) closeFiles() {
	for _, name := range slices.Sorted(maps.Keys(j.reading)) { // the simulator needs a fixed order
		j.failed(j.reading[name].Close())
	}
	clear(j.reading)
}

// remove removes a file. Work tries again after an error, because the file may have records that were to be erased.
func (j *Journal) remove(name string) {
	if j.reading[name] != nil { // an open file would keep its space, and Windows wouldn't remove it
		j.closeFiles()
	}
	err := j.opt.FS.Remove(path.Join(j.opt.Dir, name))
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !slices.Contains(j.garbage, name) {
		j.failed(err)
		j.garbage = append(j.garbage, name)
	}
}
