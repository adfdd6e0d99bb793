package check

import (
	"fmt"
	"sort"

	"github.com/coord-kv/coord/op"
)

// Scope determines which nodes a watch includes in addition to its own.
type Scope uint8

const (
	Exact    Scope = iota
	Children       // and its direct children
	Subtree        // and everything below it
)

// Watch is a stream of events sent to a watcher. If the stream ends, the watcher continues with another one, usually
// from another member.
type Watch struct {
	Watcher int
	Path    string
	Scope   Scope
	From    op.Zxid // position after which the stream was requested to start
	Batches []WatchBatch
	Gone    bool // the watcher was told that the history is no longer available; the next stream may start anywhere
	Open    bool // the stream continued until the end of the history, and had enough time to receive everything
}

// WatchBatch has events that were sent together, and the reported position after them.
type WatchBatch struct {
	Events []op.Event
	At     op.Zxid
}

// Watches checks every stream against the events in the log. It must have exactly the matching events (filtered), each
// once (unique), in order (ordered), no transaction split into two batches (atomic), and none missing up to the
// reported position (reliable, bookmarkable). Each stream must start where the watcher's previous one ended
// (resumable).
func Watches(h *History) error {
	log := newEventLog(h)
	last := map[int]*Watch{}
	for _, w := range h.Watches {
		prev := last[w.Watcher]
		if prev != nil && !prev.Gone && w.From != prev.position() {
			return fmt.Errorf("watcher %d went on after %d, but had come to %d", w.Watcher, w.From, prev.position())
		}
		last[w.Watcher] = w
		if err := log.check(w); err != nil {
			return fmt.Errorf("watcher %d, from %d on %s: %w", w.Watcher, w.From, w.Path, err)
		}
	}
	return nil
}

func (w *Watch) position() op.Zxid {
	if len(w.Batches) == 0 {
		return w.From
	}
	return w.Batches[len(w.Batches)-1].At
}

func (w *Watch) covers(path string) bool {
	switch w.Scope {
	case Exact:
		return path == w.Path
	case Children:
		return path == w.Path || op.Parent(path) == w.Path
	}
	return op.Within(path, w.Path)
}

// eventLog has all events in the log.
type eventLog struct {
	events []op.Event
	zxid   op.Zxid
}

func newEventLog(h *History) *eventLog {
	t, ns := &eventLog{}, NewNamespace()
	for d := range h.Replay(ns) {
		t.events = append(t.events, d.Events...)
	}
	t.zxid = ns.Zxid()
	return t
}

func (t *eventLog) check(w *Watch) error {
	expected := t.after(w)
	at := w.From
	for _, b := range w.Batches {
		if b.At < at || b.At > t.zxid {
			return fmt.Errorf("it says that it has reached %d, after %d", b.At, at)
		}
		n := 0
		for n < len(expected) && expected[n].Zxid <= b.At {
			n++
		}
		if err := sameEvents(b.Events, expected[:n]); err != nil {
			return fmt.Errorf("between %d and %d: %w", at, b.At, err)
		}
		expected, at = expected[n:], b.At
	}
	if w.Open && len(expected) > 0 {
		return fmt.Errorf("%s is missing, although the stream continued until the end", showEvent(expected[0]))
	}
	return nil
}

// after returns the events that a stream must have.
func (t *eventLog) after(w *Watch) []op.Event {
	var match []op.Event
	end := w.From
	for _, b := range w.Batches {
		end = max(end, b.At)
	}
	for _, e := range t.events[sort.Search(len(t.events), func(i int) bool { return t.events[i].Zxid > w.From }):] {
		if e.Zxid > end && !w.Open {
			break
		}
		if w.covers(e.Path) {
			match = append(match, e)
		}
	}
	return match
}

func sameEvents(got, want []op.Event) error {
	for i := range max(len(got), len(want)) {
		switch {
		case i >= len(got):
			return fmt.Errorf("%s is missing", showEvent(want[i]))
		case i >= len(want):
			return fmt.Errorf("%s is unexpected", showEvent(got[i]))
		case !sameEvent(got[i], want[i]):
			return fmt.Errorf("%s was sent instead of %s", showEvent(got[i]), showEvent(want[i]))
		}
	}
	return nil
}
