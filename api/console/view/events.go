package view

import (
	"context"
	"errors"
	"slices"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// maxTakes limits the work of one request. The next request continues from there.
const maxTakes = 100

type event struct {
	Zxid op.Zxid `json:"zxid"`
	Time op.Time `json:"time,omitzero"`
	Type string  `json:"type"`
	Path string  `json:"path"`
	Data string  `json:"data,omitempty"`

	Omitted bool `json:"omitted,omitempty"` // the event has written a value, but Data doesn't show it
}

// events counts the matching events after Since and up to Until, and lists the newest ones. It
// skips those that the history no longer has. Without Since, it only returns the zxid.
func (h history) events(ctx context.Context, x handler.Request, q *Query) (any, error) {
	out := struct {
		Rows  []event `json:"rows"`
		Total int     `json:"total"`
		After op.Zxid `json:"after"` // later than Since if there is a gap
		Next  op.Zxid `json:"next"`
		More  bool    `json:"more"` // the request has reached maxTakes
	}{Rows: []event{}, Next: x.State().Zxid()}
	end := x.State().Zxid() // the state doesn't have the data of later events
	if q.Until != nil {
		end = min(end, *q.Until)
	}
	if err := op.CheckPath(q.Name); err != nil {
		return nil, err
	}
	if err := x.State().Read(&op.Exists{Path: q.Name}, x.Auth()).Err; err != nil && err.Code == op.Denied {
		return nil, err
	}
	if q.Since != nil {
		if *q.Since > out.Next {
			return nil, op.Errorf(op.ClusterChanged, "this member's state is older than zxid %d", *q.Since)
		}
		out.Next = *q.Since
	}
	h.Past.Observe(x.State(), x.Now())
	below := watch.Filter{Path: q.Name, Scope: watch.Subtree}
	opened, err := x.Watch(ctx, below, out.Next)
	if gone, ok := errors.AsType[*op.Error](err); ok && gone.Code == op.HistoryGone {
		out.Next = max(out.Next, min(gone.Oldest, end))
		opened, err = x.Watch(ctx, below, gone.Oldest)
	}
	if err != nil {
		return nil, err
	}
	defer opened.Close()
	stream := opened.(handler.Taker)
	var newest []op.Event
	out.After = out.Next
	for n := 0; n < maxTakes && out.Next < end; n++ {
		taken, pos, err := stream.Take(handler.TakeEvents)
		if err != nil {
			return nil, err
		}
		for _, e := range taken {
			if e.Zxid <= end && q.matches(e.Path, e.Type.String()) {
				newest = append(newest, e)
				out.Total++
			}
		}
		newest, out.Next = newest[max(0, len(newest)-q.Limit):], min(pos, end)
	}
	out.More = out.Next < end
	values := handler.EventData{View: x.State(), Auth: x.Auth(), Room: handler.AnswerData}
	for _, e := range slices.Backward(newest) {
		data, shown := values.Of(&e)
		omitted := !shown && (e.Type == op.Created || e.Type == op.Changed)
		at := h.timeOf(x, &e)
		if n := len(out.Rows); n > 0 && out.Rows[n-1].Time != 0 {
			at = min(at, out.Rows[n-1].Time)
		}
		out.Rows = append(out.Rows, event{e.Zxid, at, e.Type.String(), e.Path, preview(data), omitted})
	}
	return out, nil
}

// timeOf returns the time of an event, or 0. The history has none. A node has the exact time of its creation and of its last
// change; for other events, it is the time at which this member applied them.
func (h history) timeOf(x handler.Request, e *op.Event) op.Time {
	switch s := x.State().Read(&op.Exists{Path: e.Path}, x.Auth()).Stat; {
	case s != nil && s.Czxid == e.Zxid:
		return s.Ctime
	case s != nil && s.Mzxid == e.Zxid:
		return s.Mtime
	}
	return h.Past.AppliedAt(e.Zxid)
}
