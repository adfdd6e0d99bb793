package journal

import (
	"cmp"
	"slices"
	"sync"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/op"
)

// queue has what the core has added, in order.
type queue struct {
	sync.Mutex
	entries   []entry
	bytes     int64 // of memory that the entries keep in use
	limit     int64
	recording bool    // the state was journaled after the last batch
	state     int64   // its size then
	peak      int64   // its largest size before a batch in the queue
	now       op.Time // see Journal.now
	wake      chan struct{}
}

// entry is a change, or a step that must keep its place among the changes.
type entry struct {
	fsm.Replaced
	time      op.Time
	auth      []op.Identity
	session   op.SessionID
	recursive bool // the request was a recursive deletion
	step      func()
}

func (e *entry) moment() history.Moment { return history.Moment{Zxid: e.Zxid, Time: e.time} }

const (
	wakeBytes  = 512 << 10 // waking the job for each write would slow down single writes
	queueBytes = 32 << 20  // only a disk that stalls fills the queue
	maxSpare   = 1 << 13   // entries whose memory is kept for the next ones
)

// Add records the changes of a batch, after which the state is s. Call it before s is published.
func (j *Journal) Add(batch *op.Batch, changes []fsm.Replaced, s fsm.State) {
	q := &j.queue
	q.Lock()
	defer q.Unlock()
	if !q.recording || !s.Journaled() {
		j.begin(s, batch.Wall, "the cluster kept no history before")
		return
	}
	q.now = cmp.Or(batch.Latest, q.now)
	urgent := false
	for i := range changes {
		c := &changes[i]
		r := batch.Requests[c.Request]
		d, deletes := r.Op.(*op.Delete)
		q.entries = append(q.entries, entry{Replaced: *c, time: batch.Wall, auth: r.Auth, session: r.Session, recursive: deletes && d.Recursive})
		q.bytes += c.Size()
		urgent = urgent || c.Type == 0
	}
	// Deleted nodes were in memory anyway. So a large deletion, which is what users want to undo, doesn't overflow the queue.
	q.peak, q.state = max(q.peak, q.state), s.Size()
	for q.bytes > q.limit+max(0, q.peak-q.state) && j.shed() {
	}
	if urgent || q.bytes >= wakeBytes {
		wakeup.Signal(q.wake)
	}
}

// Reset says that s has replaced the state. The changes in between are unknown, and one of them may have been an erasure.
func (j *Journal) Reset(s fsm.State, now op.Time) {
	j.queue.Lock()
	defer j.queue.Unlock()
	j.begin(s, max(now, s.Latest()), "this member has caught up by a snapshot")
}

// begin empties the journal, which then starts at s, whose last change was no later than t.
func (j *Journal) begin(s fsm.State, t op.Time, why string) {
	q, h := &j.queue, history.Horizon{Zxid: s.Zxid(), Time: t, Why: why}
	clear(q.entries)
	q.entries = append(q.entries[:0], entry{step: func() { j.empty(h) }})
	q.bytes = 0
	q.recording = s.Journaled()
	q.state = s.Size()
}

// Cut says that s, the current state, will be written as a checkpoint.
func (j *Journal) Cut(s fsm.State) {
	q, digest := &j.queue, s.Digest()
	q.Lock()
	defer q.Unlock()
	if q.recording {
		q.entries = append(q.entries, entry{step: func() { j.cutIndex(digest) }})
	}
}

// shed drops the changes of the group that has the most in the queue, and reports whether there were any. The group loses its
// records at the place of the first one, so that no index in between has a gap.
func (j *Journal) shed() bool {
	q := &j.queue
	var bytes [groups]int64
	for i := range q.entries {
		if e := &q.entries[i]; e.Type != 0 {
			bytes[groupOf(e.Path)] += e.Size()
		}
	}
	n := slices.Index(bytes[:], slices.Max(bytes[:]))
	dropped := func(e entry) bool { return e.Type != 0 && groupOf(e.Path) == n }
	first := slices.IndexFunc(q.entries, dropped)
	if first < 0 {
		return false
	}
	h := history.Horizon{Why: "the disk of this member was too slow for the journal"}
	for _, e := range q.entries[first:] {
		if dropped(e) {
			h.Moment = h.Moment.Max(e.moment())
		}
	}
	q.entries[first] = entry{step: func() {
		for _, l := range j.groups[n] {
			l.lose(j, len(l.segments), h)
		}
		j.guessed = false
	}}
	q.entries, q.bytes = slices.DeleteFunc(q.entries, dropped), q.bytes-bytes[n]
	return true
}

// drain moves the queue into the lanes. The caller has the lock of the files.
func (j *Journal) drain() {
	q := &j.queue
	q.Lock()
	entries := q.entries
	q.entries = j.spare
	q.bytes = 0
	q.peak = 0
	j.now = q.now
	q.Unlock()
	j.room = j.opt.Room()
	j.trim()
	for i := range entries {
		if e := &entries[i]; e.step != nil {
			e.step()
		} else {
			j.store(e)
		}
	}
	j.horizon.Store(new(j.horizonOf(op.Root, true)))
	j.spare = nil
	if cap(entries) <= maxSpare {
		clear(entries)
		j.spare = entries[:0]
	}
}
