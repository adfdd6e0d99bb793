package coord

import (
	"maps"
	"slices"

	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/internal/protocol/support"
)

// watchState says which collection of a watchSet has a watch.
type watchState uint8

const (
	watchOff       watchState = iota // none: it hasn't started, or has ended
	watchQueued                      // queued
	watchRequested                   // sent
	watchRunning                     // sent, and the member has confirmed it
	watchResting                     // resting
	watchPaused                      // paused
)

// watchSet owns the watches and awaits of a pipeline. Only its methods change their state and id.
//
// A watch begins queued. The writer requests it with a new ID, and it runs once the member has
// confirmed it. Three things interrupt it, and each leads back to the queue:
//
//   - The connection breaks. The watch is queued at once.
//   - The member ends it with a temporary error. It rests until the backoff is over.
//   - Its buffer is full. The client cancels it, and it is paused until its reader has emptied the
//     buffer. So a slow reader delays neither the connection nor other watches.
//
// The next request continues at the zxid that the watch has reached, so no event is lost. A watch
// ends with a lasting error, the response to an await, or when its reader leaves.
//
// Invariant: a watch is in at most one collection, the one that its state names, and has an ID only
// in sent. So frames for an earlier request find no watch, and no event arrives twice.
type watchSet struct {
	queued  []*subscription          // in the order in which they will be requested
	sent    map[uint64]*subscription // by their ID on this connection
	resting []*subscription
	paused  map[*subscription]bool

	cancels []uint64 // IDs that the member must be told to end; none of them is in sent
}

// byID returns the watch that a frame is for, or nil.
func (w *watchSet) byID(id uint64) *subscription { return w.sent[id] }

// active returns the number of watches that need a connection.
func (w *watchSet) active() int { return len(w.queued) + len(w.sent) + len(w.resting) }

func (w *watchSet) all() []*subscription {
	all := slices.AppendSeq(slices.Concat(w.queued, w.resting), maps.Values(w.sent))
	return slices.AppendSeq(all, maps.Keys(w.paused))
}

// served reports whether the member serves all active watches. It doesn't confirm an await.
func (w *watchSet) served() bool {
	if len(w.sent) < w.active() {
		return false
	}
	for _, s := range w.sent {
		if s.state != watchRunning && s.awaits == nil {
			return false
		}
	}
	return true
}

// queue starts a watch, or starts it again.
func (w *watchSet) queue(s *subscription) {
	w.remove(s)
	s.state, w.queued = watchQueued, append(w.queued, s)
}

// take is pipeline.take for cancellations and watches. The former come first, to make room.
func (w *watchSet) take(b []byte, bytes int, id func() uint64, lacking support.Lacking) []byte {
	for ; len(w.cancels) > 0 && len(b) < bytes; w.cancels = w.cancels[1:] {
		b = frame.Append(b, &frame.Unwatch{ID: id(), Watch: w.cancels[0]})
	}

	for ; len(w.queued) > 0 && len(b) < bytes; w.queued = w.queued[1:] {
		s := w.queued[0]
		if err := lacking.Check(s.awaits); err != nil {
			s.state = watchOff
			s.fail(err)
			continue
		}
		s.state, s.id = watchRequested, id()
		w.sent[s.id] = s
		b = frame.Append(b, s.request())
	}
	return b
}

func (w *watchSet) confirm(s *subscription) { s.state = watchRunning }

func (w *watchSet) rest(s *subscription) {
	w.remove(s)
	s.state, w.resting = watchResting, append(w.resting, s)
}

func (w *watchSet) endRest() {
	for _, s := range w.resting {
		s.state = watchQueued
	}
	w.queued, w.resting = append(w.queued, w.resting...), nil
}

func (w *watchSet) pause(s *subscription) {
	w.stop(s)
	s.state, w.paused[s] = watchPaused, true
}

// stop removes a watch that the member may still serve.
func (w *watchSet) stop(s *subscription) {
	if s.id != 0 {
		w.cancel(s.id)
	}
	w.remove(s)
}

// cancel ends a request at the member. The same frame ends a write that its caller has abandoned.
func (w *watchSet) cancel(id uint64) { w.cancels = append(w.cancels, id) }

// remove turns a watch off. It drops an incomplete initial state, which a member sends again whole.
func (w *watchSet) remove(s *subscription) {
	isIt := func(x *subscription) bool { return x == s }
	switch s.state {
	case watchQueued:
		w.queued = slices.DeleteFunc(w.queued, isIt)
	case watchRequested, watchRunning:
		delete(w.sent, s.id)
	case watchResting:
		w.resting = slices.DeleteFunc(w.resting, isIt)
	case watchPaused:
		delete(w.paused, s)
	}
	s.state, s.id = watchOff, 0
	s.initial = nil
}

// detached queues the watches of a lost connection.
func (w *watchSet) detached() {
	w.cancels = nil
	for _, id := range slices.Sorted(maps.Keys(w.sent)) {
		w.queue(w.sent[id])
	}

	// If the next member lacks room for some watches, those that had room here must not be the ones.
	slices.SortStableFunc(w.queued, func(a, b *subscription) int { return a.refused.Compare(b.refused) })
}

// end fails all watches. The caller discards the set.
func (w *watchSet) end(why error) {
	for _, s := range w.all() {
		s.state, s.id = watchOff, 0
		s.fail(why)
	}
}
