package coord

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// subscription is one watch, over all the connections that it needs. It buffers what arrives for
// its reader. watchSet describes its life.
type subscription struct {
	e      *engine
	want   frame.Watch
	awaits op.Op // read to execute at the first event, whose response ends the subscription; nil for a watch
	policy roomPolicy

	// Guarded by e.mu.
	state   watchState
	id      uint64    // on this connection; 0 unless the watch is requested or running
	pos     op.Zxid   // all events up to here have arrived; valid if placed
	placed  bool      // once set, it stays
	refused time.Time // since when members have had no room for it; zero if one has served it since
	initial []op.Node // nodes of an initial state that is still arriving
	items   []item    // not yet read
	bytes   int       // approximate size of items
	err     error     // returned after the last item

	ready chan struct{} // signalled when there are items or an error; capacity 1
}

// item is one thing that a watch delivers: an initial state, the events of whole transactions, only a zxid, or the
// response to subscription.awaits.
type item struct {
	answer *answer
	pos    op.Zxid
	state  bool
	nodes  []op.Node
	events []frame.Event
}

const (
	// bufferBytes is the buffer size above which a watch is paused.
	bufferBytes = 1 << 20
	// eventBytes is the approximate size of an event without its path and data.
	eventBytes = 96
)

// subscribe starts a watch. If awaits isn't nil, it starts an await instead; see frame.Await.
func (e *engine) subscribe(want frame.Watch, policy roomPolicy, awaits op.Op) *subscription {
	s := &subscription{e: e, want: want, awaits: awaits, policy: policy, ready: make(chan struct{}, 1)}
	if want.Start == frame.FromSince {
		s.pos, s.placed = want.Since, true
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	if e.work.Err() != nil {
		s.fail(interrupt(want.Path, false, context.Cause(e.work), nil))
		return s
	}
	e.p.watches.queue(s)
	e.signal()
	return s
}

// close ends the watch.
func (s *subscription) close() {
	s.e.mu.Lock()
	defer s.e.mu.Unlock()
	s.fail(ErrClosed)
	s.e.p.watches.stop(s)
	s.e.signal()
}

// restarts reports whether the watch begins again with the state, where others continue at their zxid. A copy needs that:
// a watch that continues misses changes of rights, and most replayed events have no data.
func (s *subscription) restarts() bool { return s.want.Types == watch.Copy }

// request returns the frame that starts the watch, or continues it at its zxid.
func (s *subscription) request() frame.Frame {
	if s.awaits != nil {
		return &frame.Await{
			ID: s.id, Path: s.want.Path, Scope: s.want.Scope, Types: s.want.Types, Since: s.pos, Op: s.awaits,
		}
	}
	w := s.want
	w.ID = s.id
	if s.placed && !s.restarts() {
		w.Start = frame.FromSince
		w.Since = s.pos
		w.Options = op.ReadOptions{}
	}
	return &w
}

// awaitsState reports whether the member begins the watch with an initial state.
func (s *subscription) awaitsState() bool {
	return s.want.Start == frame.FromInitial && (!s.placed || s.restarts())
}

func (s *subscription) watching(f *frame.Watching) {
	if !s.awaitsState() { // a member may still lack room for that
		s.refused = time.Time{}
	}
	if !s.placed && s.want.Start == frame.FromNow {
		s.pos, s.placed = f.Pos, true
	}
}

func (s *subscription) addState(f *frame.Initial) {
	for _, n := range f.Nodes {
		// The data points into the received message.
		n.Data = slices.Clone(n.Data)
		s.initial = append(s.initial, n)
	}
	if f.More {
		return
	}
	s.pos, s.placed = f.Pos, true
	s.refused = time.Time{}
	s.items, s.bytes = nil, 0 // the state replaces them
	s.put(item{pos: f.Pos, state: true, nodes: s.initial})
	s.initial = nil
}

// events adds the events of whole transactions, and reports whether the buffer is now full.
func (s *subscription) events(f *frame.Events) (full bool) {
	behind := s.bytes > 0
	for i := range f.Events {
		ev := &f.Events[i]
		ev.Data = slices.Clone(ev.Data)
		s.bytes += eventBytes + len(ev.Path) + len(ev.Data)
	}
	s.pos = f.Pos
	if n := len(s.items); s.restarts() && n > 0 && !s.items[n-1].state { // a Cache skips the states that it hasn't read yet
		s.items[n-1] = item{pos: f.Pos, events: append(s.items[n-1].events, f.Events...)}
	} else {
		s.put(item{pos: f.Pos, events: f.Events})
	}
	return s.bytes > bufferBytes && (behind || !s.restarts()) // one large value is no reason to read everything again
}

// bookmark adds a zxid. If the last item is only a zxid too, bookmark updates that item. Otherwise the buffer
// of an idle reader would grow with every bookmark.
func (s *subscription) bookmark(pos op.Zxid) {
	s.pos = pos
	if n := len(s.items); n > 0 && (s.items[n-1].events == nil || s.restarts()) && !s.items[n-1].state {
		s.items[n-1].pos = pos
		return
	}
	s.put(item{pos: pos})
}

func (s *subscription) put(it item) {
	s.items = append(s.items, it)
	wakeup.Signal(s.ready)
}

func (s *subscription) fail(err error) {
	s.err = cmp.Or(s.err, err)
	wakeup.Signal(s.ready)
}

// take returns the next item. If there is none, err is the reason why the watch has ended, or nil.
func (s *subscription) take() (it item, ok bool, err error) {
	s.e.mu.Lock()
	defer s.e.mu.Unlock()
	if len(s.items) == 0 {
		return item{}, false, s.err
	}
	it, s.items[0] = s.items[0], item{}
	s.items = s.items[1:]

	if len(s.items) == 0 {
		s.items, s.bytes = nil, 0
		if s.state == watchPaused {
			s.e.p.watches.queue(s)
			s.e.signal()
		}
	}
	return it, true, nil
}

// next waits for the next item. The error is the context's error, or the reason why the watch has ended.
func (s *subscription) next(ctx context.Context) (item, error) {
	for {
		it, ok, err := s.take()
		if ok || err != nil {
			return it, err
		}
		select {
		case <-s.ready:
		case <-ctx.Done():
			return item{}, ctx.Err()
		}
	}
}

// first waits for the initial state. If ctx ends before, the error is that of a read, which names the last connection error.
func (s *subscription) first(ctx context.Context) (item, error) {
	it, err := s.next(ctx)
	s.e.mu.Lock()
	trouble := s.e.behind
	s.e.mu.Unlock()
	if err != nil && err == ctx.Err() {
		err = interrupt(s.want.Path, false, context.Cause(ctx), trouble)
	}
	return it, err
}

// events implements recipe.Events.
type events struct{ s *subscription }

// Next returns the events of the next whole transactions, and the zxid after them.
func (x events) Next(ctx context.Context) ([]op.Event, op.Zxid, error) {
	for {
		it, err := x.s.nextOrGap(ctx)
		if err != nil {
			return nil, 0, err
		}
		if len(it.events) > 0 {
			return withoutData(it.events), it.pos, x.s.e.closing()
		}
	}
}

func withoutData(events []frame.Event) []op.Event {
	all := make([]op.Event, len(events))
	for i := range all {
		all[i] = events[i].Event
	}
	return all
}

// Close ends the watch.
func (x events) Close() { x.s.close() }
