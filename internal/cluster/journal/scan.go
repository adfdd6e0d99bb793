package journal

import (
	"context"
	"errors"
	"slices"
	"syscall"

	"github.com/coord-kv/coord/internal/protocol/history"
	"github.com/coord-kv/coord/op"
)

// Scan implements history.Journal. It has the lock of the files only while it reads a segment.
func (j *Journal) Scan(ctx context.Context, q history.Query, f func(*history.Record, history.Ref) bool) (h history.Horizon, err error) {
	if err := take(ctx, j.scanning); err != nil {
		return h, err
	}
	defer func() { <-j.scanning }()
	if err := j.lock(ctx); err != nil {
		return h, err
	}
	j.drain()
	j.unlock()
	s := scan{j: j, q: q, f: f}
	all := j.lanesOf(q.Path, q.Recursive)
	for i := range all {
		reached, err := s.lane(ctx, &all[i])
		if err != nil {
			return h, err
		}
		h = h.Max(reached)
	}
	return h, nil
}

// scan is a call of Scan.
type scan struct {
	j     *Journal
	q     history.Query
	f     func(*history.Record, history.Ref) bool
	buf   []byte
	found []ref
}

// lane scans a lane, and returns its horizon.
func (s *scan) lane(ctx context.Context, l *lane) (history.Horizon, error) {
	if err := s.j.lock(ctx); err != nil {
		return history.Horizon{}, err
	}
	h, after := l.horizon, s.q.After
	segments := slices.DeleteFunc(slices.Clone(l.segments), func(x *segment) bool { return x.last.Zxid <= after.Zxid || x.last.Time <= after.Time })
	s.j.unlock()
	for _, seg := range slices.Backward(segments) {
		if err := s.segment(ctx, l, seg); err != nil {
			if lost, ok := errors.AsType[lostError](err); ok {
				return h.Max(lost.Horizon), nil
			}
			return h, err
		}
		for _, r := range slices.Backward(s.found) {
			if !s.f(decode(s.buf[r.offset:r.end]), r) {
				return h, nil
			}
		}
	}
	return h, nil
}

// segment reads a segment into buf, and sets found.
func (s *scan) segment(ctx context.Context, l *lane, seg *segment) error {
	err := s.j.use(ctx, l, seg, func() (err error) {
		s.buf, err = s.j.read(seg, 0, seg.size(), s.buf)
		return err
	})
	if err != nil {
		return err
	}
	s.found = s.found[:0]
	damage := seg.each(s.buf, func(x *history.Record, raw []byte, offset int) {
		if x.Zxid > s.q.After.Zxid && x.Time > s.q.After.Time && x.Zxid <= s.q.UpTo && s.q.Concerns(x.Type, x.Path) {
			s.found = append(s.found, ref{s.j, l, seg, int32(offset), int32(offset + len(raw))})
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
