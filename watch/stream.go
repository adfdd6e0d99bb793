package watch

import (
	"context"
	"errors"
	"slices"
	"sort"

	"github.com/coord-kv/coord/op"
)

// ErrClosed is the error of a closed stream.
var ErrClosed = errors.New("the watch stream is closed")

const (
	// takeChunks limits the number of chunks that one call of Take reads: a megabyte with the default size.
	takeChunks = 16
	// nextEvents is the number of events after which Next returns, at the end of a transaction.
	nextEvents = 1024
)

// Stream is a cursor into a History. Only one goroutine at a time may read it. Close can be called by any goroutine at
// any time.
type Stream struct {
	h      *History
	filter Filter
	key    uint32 // of the filter's path in a summary
	ready  chan struct{}
	rules  *ruleSet // those of the last events; used only by the reader

	// The following fields are guarded by h.mu.

	onReady func() // called with each signal; may be nil

	// next is 0 while the stream waits: no matching event is left in the history. Otherwise the stream is behind: it
	// has returned all matching events before next, and ready has a signal.
	next   op.Zxid
	list   *list // in the index
	slot   int   // in list.streams
	gone   bool  // events that the stream needs were deleted
	closed bool
}

// Ready returns a channel that has a signal while Take may return something new. A change that the filter doesn't match
// gives no signal, but there can be a signal without events. Close closes the channel.
func (s *Stream) Ready() <-chan struct{} { return s.ready }

// OnReady makes the stream call f whenever Ready gets a signal, and once now. It serves readers of many streams, which
// can't wait for each channel. The publisher calls f while the history is locked, so f must neither block nor use a
// History or a Stream.
func (s *Stream) OnReady(f func()) {
	s.h.mu.Lock()
	defer s.h.mu.Unlock()
	s.onReady = f
	f()
}

// Take returns the next matching events and the stream's new zxid, which is at least the zxid of the last event. It
// doesn't wait: if there are no events, none match up to the zxid. It stops after maxEvents, but always at the end
// of a transaction, so it can return more. It also stops after reading a lot of history without a match. In both cases,
// Ready gets a signal again. The caller owns the events.
//
// The error is an *op.Error with history_gone and Oldest, or denied, which end the stream; ErrClosed; or the error of
// the Archive if events couldn't be read. In the last case Take can be called again.
func (s *Stream) Take(maxEvents int) (events []op.Event, pos op.Zxid, err error) {
	maxEvents = max(maxEvents, 1)
	for range takeChunks {
		seg, at, err := s.h.seek(s)
		pos = at
		if err == nil {
			err = s.review(pos)
		}
		if err != nil || seg == nil {
			return s.taken(events, pos, err)
		}
		all, err := seg.events()
		if err != nil {
			return s.taken(events, pos, s.h.unreadable(s, seg, err))
		}
		var next op.Zxid
		had := len(events)
		events, next, err = s.pick(events, all, pos+1, seg.last+1, maxEvents)
		if len(events) == had {
			s.h.readInVain(seg, all)
		}
		pos = next - 1
		waits := s.h.advance(s, next)
		if err != nil || len(events) >= maxEvents || waits {
			return s.taken(events, pos, err)
		}
	}
	return events, pos, nil
}

// taken drops the error if there are events. The next call of Take returns it again.
func (s *Stream) taken(events []op.Event, pos op.Zxid, err error) ([]op.Event, op.Zxid, error) {
	if len(events) > 0 {
		err = nil
	}
	return events, pos, err
}

// pick appends the matching events of all, from the zxid from on, until there are maxEvents and a transaction ends. It
// returns the zxid at which to continue: that of the next event, or end. With an error, that is the transaction at
// which the stream ends.
func (s *Stream) pick(got, all []op.Event, from, end op.Zxid, maxEvents int) ([]op.Event, op.Zxid, error) {
	first := sort.Search(len(all), func(i int) bool { return all[i].Zxid >= from })
	for i := first; i < len(all); i++ {
		if len(got) >= maxEvents && all[i].Zxid != all[i-1].Zxid {
			return got, all[i].Zxid, nil
		}
		if s.filter.matches(&all[i], s.rules.Rules) {
			got = append(got, all[i])
		} else if s.filter.misses(&all[i], s.rules) {
			at := all[i].Zxid
			return slices.DeleteFunc(got, func(ev op.Event) bool { return ev.Zxid == at }), at, rightsChanged(at)
		}
	}
	return got, end, nil
}

// Next waits until Take returns events or an error, or ctx is done.
func (s *Stream) Next(ctx context.Context) ([]op.Event, op.Zxid, error) {
	for {
		events, pos, err := s.Take(nextEvents)
		if len(events) > 0 || err != nil {
			return events, pos, err
		}
		select {
		case <-s.ready:
		case <-ctx.Done():
			return nil, pos, ctx.Err()
		}
	}
}

// Close closes the stream and wakes its reader. It can be called several times.
func (s *Stream) Close() { s.h.close(s) }

// signal wakes the reader. The caller must hold h.mu, so the channel can't be closed.
func (s *Stream) signal() {
	select {
	case s.ready <- struct{}{}:
	default:
	}
	if s.onReady != nil {
		s.onReady()
	}
}

// signalNewRules repeats the signal of SetRules, which a stream that begins to wait may have missed or cleared. The
// caller must be the reader, and hold h.mu.
func (s *Stream) signalNewRules() {
	if s.rules != s.h.rules.Load() {
		s.signal()
	}
}

// clearSignal removes the signal. The caller must hold h.mu.
func (s *Stream) clearSignal() {
	select {
	case <-s.ready:
	default:
	}
}
