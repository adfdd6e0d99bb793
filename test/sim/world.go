package sim

import (
	"container/heap"
	"fmt"
	"hash"
	"hash/fnv"
	"io"
	"math/rand/v2"
	"runtime/debug"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/test/check"
)

// world contains everything in a run, and its time.
type world struct {
	profile Profile
	rng     *rand.Rand
	now     time.Duration
	order   int64 // number of the last event in the history
	queue   queue
	trace   trace

	members  []*member // without those that are gone
	all      []*member // by index
	operator operator
	net      *network
	tasks    []*task
	history  *check.History
	count    Counters
	failed   error // why the run has failed, or nil
	requests int   // number of hosted requests so far
	ending   bool  // the active phase is over, so clients should end

	erased [][]byte // values whose history was erased

	wrongStates map[fsm.Digest]bool // digests of checkpoints with a wrong state

	proposed map[proposal]proposed // all entries that were in any log
}

// newWorld returns a world without members.
func newWorld(p Profile, out io.Writer) *world {
	w := &world{
		profile: p, rng: rand.New(rand.NewPCG(p.Seed, 0x636f6f7264)), history: &check.History{Small: check.Small{Schedules: schedules}},
		wrongStates: map[fsm.Digest]bool{}, proposed: map[proposal]proposed{},
		trace: trace{out: out, sum: fnv.New64a()},
	}
	w.net = &network{w: w}
	return w
}

// proposal identifies an entry of a log, committed or not.
type proposal struct{ term, index uint64 }

// proposed says when an entry was first written to a log, and when its leader had written the previous batch.
type proposed struct {
	at    check.Moment
	since time.Duration
}

// accepted records the entries that a member has added to its log. The first member to have an entry is its leader.
func (l *process) accepted(entries []*raftpb.Entry) {
	for _, e := range entries {
		l.m.entries[e.GetIndex()] = e
		p := proposal{e.GetTerm(), e.GetIndex()}
		if l.w.proposed[p].at.Never() {
			l.w.proposed[p] = proposed{l.w.moment(), l.batchAt}
		}
		if len(batchOf(e)) > 0 {
			l.batchAt = l.w.now
		}
	}
}

// event is a function that will be called at some time.
type event struct {
	at    time.Duration
	order uint64 // order of scheduling, in which events of the same time happen
	do    func()
}

// queue is a heap of events, ordered by time.
type queue struct {
	events []event
	next   uint64
}

func (q *queue) Len() int { return len(q.events) }
func (q *queue) Less(i, j int) bool {
	a, b := &q.events[i], &q.events[j]
	return a.at < b.at || (a.at == b.at && a.order < b.order)
}
func (q *queue) Swap(i, j int) { q.events[i], q.events[j] = q.events[j], q.events[i] }
func (q *queue) Push(x any)    { q.events = append(q.events, x.(event)) }
func (q *queue) Pop() any {
	last := q.events[len(q.events)-1]
	q.events = q.events[:len(q.events)-1]
	return last
}

// after schedules f.
func (w *world) after(d time.Duration, f func()) {
	w.queue.next++
	heap.Push(&w.queue, event{w.now + max(0, d), w.queue.next, f})
}

// run processes events until that time, or until enough returns true.
func (w *world) run(until time.Duration, enough func() bool) {
	for w.failed == nil && w.queue.Len() > 0 && w.queue.events[0].at <= until {
		if enough != nil && enough() {
			return
		}
		e := heap.Pop(&w.queue).(event)
		w.now = e.at
		w.guard(e.do)
	}
	if w.failed == nil && (enough == nil || !enough()) {
		w.now = until
	}
}

// guard turns a panic into a failure of the run.
func (w *world) guard(do func()) {
	defer func() {
		if p := recover(); p != nil {
			w.fail("panic: %v\n%s", p, debug.Stack())
		}
	}()
	do()
}

func (w *world) fail(format string, args ...any) {
	if w.failed == nil {
		w.failed = fmt.Errorf(format, args...)
		w.note("FAILED: %v", w.failed)
	}
}

// moment returns the current time, with a number that orders all moments.
func (w *world) moment() check.Moment {
	w.order++
	return check.Moment{Order: w.order, At: w.now}
}

// trace is the log of a run. Its hash shows whether two runs are identical.
type trace struct {
	out   io.Writer // may be nil
	sum   hash.Hash64
	lines int
}

// note writes a line to the trace.
func (w *world) note(format string, args ...any) {
	w.trace.lines++
	line := fmt.Appendf(nil, "%12.6f ", w.now.Seconds())
	line = append(fmt.Appendf(line, format, args...), '\n')
	w.trace.sum.Write(line)
	if w.trace.out != nil {
		w.trace.out.Write(line)
	}
}

// chance returns true with that probability, in percent.
func (w *world) chance(percent float64) bool { return w.rng.Float64()*100 < percent }

// between returns a random duration in that range. Short ones are more likely.
func (w *world) between(low, high time.Duration) time.Duration {
	if high <= low {
		return low
	}
	return low + time.Duration(w.rng.Float64()*w.rng.Float64()*float64(high-low))
}

// pick returns a random item.
func pick[T any](w *world, items []T) T { return items[w.rng.IntN(len(items))] }
