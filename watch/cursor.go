package watch

import "github.com/coord-kv/coord/op"

// This file has the methods of History that move the cursors of its streams. Except for Subscribe, seek, advance and
// close, the caller must hold h.mu.

// Subscribe opens a stream of the events after the zxid from that match the filter. The error is an *op.Error:
// bad_path; denied if the rules hide everything that the filter covers;
// cluster_changed for a zxid below the floor; future_zxid for a zxid above the current one;
// history_gone, with Oldest, if some events after from are no longer stored; overloaded if too many streams are open.
func (h *History) Subscribe(f Filter, from op.Zxid) (*Stream, error) {
	if err := f.check(); err != nil {
		return nil, err
	}
	rules := h.rules.Load()
	if rules.hides(&f) {
		return nil, &op.Error{Code: op.Denied, Path: f.Path}
	}
	key := keyOf(f.Path)
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := h.admit(from); err != nil {
		return nil, err
	}
	s := &Stream{h: h, filter: f, key: key, rules: rules, ready: make(chan struct{}, 1)}
	h.index.add(s)
	h.streams[f.Scope]++
	h.behind++
	h.moveTo(s, from+1)
	s.signalNewRules()
	return s, nil
}

func (h *History) admit(from op.Zxid) error {
	open := h.streams[Exact] + h.streams[Children] + h.streams[Subtree]
	switch {
	case from < h.floor:
		return op.Errorf(op.ClusterChanged, "zxid %d is from before the restore that began at %d", from, h.floor)
	case from > h.current:
		return op.Errorf(op.FutureZxid, "zxid %d is ahead of this member, which is at %d", from, h.current)
	case from < h.chunks.oldest:
		return h.historyGone()
	case open >= h.limits.MaxStreams:
		return &op.Error{Code: op.Overloaded, Limit: int64(h.limits.MaxStreams), Have: int64(open) + 1}
	}
	return nil
}

func (h *History) historyGone() error {
	return &op.Error{Code: op.HistoryGone, Oldest: h.chunks.oldest}
}

// seek returns the next page that the stream has to read, or nil if it has read everything, and the stream's zxid.
func (h *History) seek(s *Stream) (*page, op.Zxid, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case s.closed:
		return nil, 0, ErrClosed
	case s.next == 0:
		return nil, h.current, nil
	case s.gone || s.next <= h.chunks.oldest:
		h.markGone(s)
		return nil, s.next - 1, h.historyGone()
	case s.next >= h.packed.first:
		return h.openPage(), s.next - 1, nil
	}
	return h.pageFor(s, h.chunks.covering(s.next)), s.next - 1, nil
}

// markGone records that the stream needs events that are no longer stored.
func (h *History) markGone(s *Stream) {
	if !s.gone {
		s.gone = true
		h.gone++
	}
}

// advance records that the stream has delivered all matching events before next, and reports whether it waits for new ones now.
func (h *History) advance(s *Stream, next op.Zxid) (waits bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case s.closed || s.gone:
	case next > h.current+1: // Replace has installed a history that ends earlier
		h.markGone(s)
	default:
		h.moveTo(s, next)
		s.signalNewRules()
	}
	return s.next == 0
}

// moveTo moves a stream to next. If that is the end of the history, the stream waits.
func (h *History) moveTo(s *Stream, next op.Zxid) {
	if next <= h.current {
		s.next = next
		s.signal()
		return
	}
	s.next = 0
	s.clearSignal()
	s.list.wait(s)
	h.behind--
}

func (h *History) close(s *Stream) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if s.closed {
		return
	}
	s.closed = true
	close(s.ready)
	h.index.remove(s)
	h.streams[s.filter.Scope]--
	if s.next != 0 {
		h.behind--
	}
}

// continueStream moves a stream from the old history, which ended at the zxid ended, to the new one.
func (h *History) continueStream(s *Stream, ended op.Zxid) {
	if s.next == 0 {
		s.next = ended + 1
		s.list.stopWaiting(s)
		h.behind++
	}
	if s.next > h.current+1 {
		h.markGone(s)
		s.signal()
	}
	if !s.gone {
		h.moveTo(s, s.next)
	}
}
