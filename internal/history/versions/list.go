package versions

import (
	"cmp"
	"context"
	"slices"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/op"
)

// Cursor is the place in a listing after the first Skip changes with that zxid. The zero value is the beginning.
type Cursor struct {
	Zxid op.Zxid
	Skip int
}

// Listing selects changes.
type Listing struct {
	Path      string
	Recursive bool
	Deleted   bool           // only deletions
	Since     history.Moment // only later changes
	After     Cursor
	Limit     int
}

// Page is a part of a listing.
type Page struct {
	Changes []*history.Record // newest first
	Next    Cursor            // zero on the last page
	Horizon history.Horizon   // older changes may be missing
}

// List returns a page of the changes that the caller may see.
func (r *Reader) List(ctx context.Context, l Listing) (*Page, error) {
	if err := r.check(ctx, l.Path, l.Recursive); err != nil {
		return nil, err
	}
	type found struct {
		zxid op.Zxid
		ref  history.Ref
	}
	// Only the newest ones are kept: those to skip, a page, and one that shows whether there are more.
	var all []found
	var older op.Zxid // than all of these, once there are enough
	var erased history.Horizon
	need := l.After.Skip + l.Limit + 1
	trim := func() {
		slices.SortStableFunc(all, func(a, b found) int { return cmp.Compare(b.zxid, a.zxid) })
		if len(all) >= need {
			all, older = all[:need], all[need-1].zxid
		}
	}
	q := r.query(l.Path, l.Recursive)
	q.After = l.Since
	visible, newest := r.filter(l.Path), cmp.Or(l.After.Zxid, q.UpTo)
	h, err := r.Journal.Scan(ctx, q, func(x *history.Record, ref history.Ref) bool {
		switch {
		case x.Zxid <= older:
			return false
		case x.Type == history.Erased:
			if op.Within(l.Path, x.Path) {
				erased = erased.Max(erasure(x, visible(x)))
				return false
			}
		case visible(x) && x.Zxid <= newest && (x.Type == op.Deleted || !l.Deleted):
			all = append(all, found{x.Zxid, ref})
			if len(all) == need || len(all) == 2*need {
				trim()
			}
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	trim()

	size, largest := 0, 0
	for _, f := range all {
		size, largest = size+f.ref.Size(), max(largest, f.ref.Size())
	}
	if err := r.reserve(min(size, fsm.PageBytes+largest)); err != nil {
		return nil, err
	}

	p, bytes := &Page{Horizon: h.Max(erased)}, 0
	var at Cursor
	for _, f := range all {
		if len(p.Changes) == l.Limit || bytes > fsm.PageBytes {
			p.Next = at
			break
		}
		if f.zxid != at.Zxid {
			at = Cursor{Zxid: f.zxid}
		}
		at.Skip++
		if at.Zxid == l.After.Zxid && at.Skip <= l.After.Skip {
			continue
		}
		x, err := f.ref.Load(ctx)
		if err != nil {
			return nil, err
		}
		r.mask(x)
		p.Changes, bytes = append(p.Changes, x), bytes+len(x.Path)+len(x.Data)+len(op.AppendACL(nil, x.ACL))
	}
	if h := &p.Horizon; p.Next == (Cursor{}) && !h.Erased && l.Since.Zxid < h.Zxid && l.Since.Time < h.Time {
		h.Why += r.further(ctx, l.Path, l.Recursive) // the listing ends at the horizon
	}
	return p, nil
}
