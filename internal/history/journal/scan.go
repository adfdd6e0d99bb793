package journal

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"syscall"

	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/op"
)

// Scan implements history.Journal. It has the lock of the files only while it reads a segment.
func (j *Journal) Scan(ctx context.Context, q history.Query, f func(*history.Record, history.Ref) bool) (h history.Horizon, err error) {
	done, err := j.scans.await(ctx, q.Client)
	if err != nil {
		return h, err
	}
	defer done()
	if err := j.lock(ctx); err != nil {
		return h, err
	}
	j.drain()
	j.unlock()
	s := scan{j: j, q: q, f: f}
	all := j.groupsOf(q.Path, q.Recursive)
	for i := range all {
		reached, err := s.group(ctx, &all[i])
		if err != nil {
			return h, err
		}
		h = h.Max(reached)
	}
	return h, nil
}

// scan is a call of Scan.
type scan struct {
	j *Journal
	q history.Query
	f func(*history.Record, history.Ref) bool

	// The memory of a cursor that has finished a segment, for the next one that reads.
	buf   []byte
	found []match
}

// cursor goes through a lane, from the newest record.
type cursor struct {
	lane     *lane
	horizon  history.Horizon
	segments []*segment // that it hasn't read yet
	bounds   []op.Zxid  // the last zxid of each, which can only be read with the lock
	buf      []byte     // the segment that it has read last
	found    []match    // what is left of that
	ended    bool
}

// hides reports whether the lane may have lost a later change of a record's node, or the deletion
// of an ancestor whose ACL hides it.
func (c *cursor) hides(x *history.Record) bool {
	lost := x.Zxid < c.horizon.Zxid || (c.ended && x.Zxid == c.horizon.Zxid)
	return lost && op.Within(x.Path, c.lane.dir)
}

type match struct {
	order
	ref
}

// next returns the order of the next record, or an upper bound if that isn't known yet.
func (c *cursor) next() order {
	switch {
	case len(c.found) > 0:
		return c.found[len(c.found)-1].order
	case len(c.segments) > 0:
		return order{c.bounds[len(c.segments)-1], math.MaxInt32}
	}
	return order{zxid: math.MaxInt64}
}

func compareCursors(a, b *cursor) int {
	x, y := a.next(), b.next()
	return cmp.Or(cmp.Compare(x.zxid, y.zxid), cmp.Compare(x.place, y.place))
}

// cursors returns a cursor for each lane of a group that can have records of the query, and their horizon.
func (s *scan) cursors(g group) (all []*cursor, h history.Horizon) {
	early := func(x *segment) bool { return x.last.Zxid <= s.q.After.Zxid || x.last.Time <= s.q.After.Time }
	for _, l := range g {
		if l.mayHave(s.q.Path, s.q.Recursive) {
			c := &cursor{lane: l, horizon: l.horizon, segments: slices.DeleteFunc(slices.Clone(l.segments), early)}
			for _, x := range c.segments {
				c.bounds = append(c.bounds, x.last.Zxid)
			}
			all, h = append(all, c), h.Max(l.horizon)
		}
	}
	return all, h
}

// group merges the lanes of a group, and returns their horizon.
func (s *scan) group(ctx context.Context, g *group) (history.Horizon, error) {
	if err := s.j.lock(ctx); err != nil {
		return history.Horizon{}, err
	}
	all, h := s.cursors(*g)
	s.j.unlock()

	open := slices.SortedFunc(slices.Values(all), compareCursors)
	for len(open) > 0 {
		// Only the last cursor has moved.
		for i := len(open) - 1; i > 0 && compareCursors(open[i-1], open[i]) > 0; i-- {
			open[i-1], open[i] = open[i], open[i-1]
		}

		c := open[len(open)-1]
		switch {
		case len(c.found) > 0:
			r := c.found[len(c.found)-1].ref
			c.found = c.found[:len(c.found)-1]
			x := decode(c.buf[r.offset:r.end])
			if slices.ContainsFunc(all, func(other *cursor) bool { return other.hides(x) }) {
				h.Moment = h.Moment.Max(x.Moment)
			} else if !s.f(x, r) {
				return h, nil
			}
		case len(c.segments) > 0:
			err := s.read(ctx, c)
			if lost, ok := errors.AsType[lostError](err); ok {
				c.horizon = c.horizon.Max(lost.Horizon)
				c.segments = nil
				c.found = nil
			} else if err != nil {
				return h, err
			}
		default:
			open = open[:len(open)-1]
			c.ended = true
			h = h.Max(c.horizon)
		}

		if len(c.found) == 0 && c.buf != nil {
			s.buf, c.buf = c.buf, nil
			s.found, c.found = c.found, nil
		}
	}
	return h, nil
}

// read moves a cursor to its next segment.
func (s *scan) read(ctx context.Context, c *cursor) error {
	l, seg := c.lane, c.segments[len(c.segments)-1]
	c.segments = c.segments[:len(c.segments)-1]
	c.buf, s.buf = s.buf, nil
	c.found, s.found = s.found, nil

	err := s.j.use(ctx, l, seg, func() (err error) {
		c.buf, err = s.j.read(seg, 0, seg.size(), c.buf)
		return err
	})
	if err != nil {
		return err
	}
	damage := seg.each(c.buf, func(h *head, raw []byte, offset int) {
		if h.Zxid > s.q.After.Zxid && h.Time > s.q.After.Time && h.Zxid <= s.q.UpTo && s.q.Concerns(h.typ, h.path) {
			c.found = append(c.found, match{order{h.Zxid, h.place}, ref{s.j, l, seg, int32(offset), int32(offset + len(raw))}})
		}
	})
	if damage == nil {
		return nil
	}
	return s.j.use(ctx, l, seg, func() error { return damage })
}

// lostError says that a segment has left its lane.
type lostError struct{ history.Horizon }

func (e lostError) Error() string { return e.Why }

// use calls read with the lock of the files. If read fails, the lane loses the segment, unless the process only lacks file descriptors.
func (j *Journal) use(ctx context.Context, l *lane, s *segment, read func() error) error {
	if err := j.lock(ctx); err != nil {
		return err
	}
	defer j.unlock()
	if !s.lost {
		switch err := read(); {
		case err == nil:
			return nil
		case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE):
			return op.Errorf(op.Overloaded, "couldn't read the journal: %s", err)
		default:
			l.fail(j, s, err)
		}
	}
	return lostError{history.Horizon{Moment: s.last}.Max(l.horizon)}
}

// ref implements history.Ref.
type ref struct {
	j           *Journal
	lane        *lane
	segment     *segment
	offset, end int32
}

func (r ref) Size() int { return int(r.end - r.offset) }

func (r ref) Load(ctx context.Context) (*history.Record, error) {
	var raw []byte
	err := r.j.use(ctx, r.lane, r.segment, func() (err error) {
		raw, err = r.j.read(r.segment, int(r.offset), int(r.end), nil)
		if err == nil && r.segment.first(raw, int(r.offset)) == nil {
			return errDamaged
		}
		return err
	})
	if lost, ok := errors.AsType[lostError](err); ok {
		return nil, &op.Error{Code: op.HistoryGone, Oldest: lost.Zxid, Detail: "the journal has just lost a part of this: " + lost.Why}
	}
	if err != nil {
		return nil, err
	}
	x := decode(raw)
	if x.Type == history.Erased {
		return nil, op.Errorf(op.HistoryGone, "the history of %s has just been erased", x.Path)
	}
	return x, nil
}
