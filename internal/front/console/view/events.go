package view

import (
	"context"
	"slices"

	"github.com/coord-kv/coord/internal/front/handler"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// maxTakes limits the work of one request. The next request continues from there.
const maxTakes = 100

type event struct {
	Zxid op.Zxid `json:"zxid"`
	Type string  `json:"type"`
	Path string  `json:"path"`
	Data string  `json:"data,omitempty"`
}

// events counts the matching events after Since, and lists the newest ones. Without Since, it only returns the position.
func events(ctx context.Context, x handler.Request, q *Query) (any, error) {
	out := struct {
		Rows  []event `json:"rows"`
		Total int     `json:"total"`
		Next  op.Zxid `json:"next"`
	}{Rows: []event{}, Next: x.State().Zxid()}
	if err := op.CheckPath(q.Name); err != nil {
		return nil, err
	}
	if err := x.State().Read(&op.Exists{Path: q.Name}, x.Auth()).Err; err != nil && err.Code == op.Denied {
		return nil, err
	}
	if q.Since != nil {
		if *q.Since > out.Next {
			return nil, op.Errorf(op.ClusterChanged, "this member's state is older than position %d", *q.Since)
		}
		out.Next = *q.Since
	}
	opened, err := x.Watch(ctx, watch.Filter{Path: q.Name, Scope: watch.Subtree}, out.Next)
	if err != nil {
		return nil, err
	}
	stream := opened.(*watch.Stream) // only Take returns without waiting
	defer stream.Close()
	var newest []op.Event
	end := x.State().Zxid() // the state doesn't have the data of later events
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
	values := handler.EventData{View: x.State(), Auth: x.Auth(), Room: handler.AnswerData}
	for _, e := range slices.Backward(newest) {
		data, _ := values.Of(&e)
		out.Rows = append(out.Rows, event{e.Zxid, e.Type.String(), e.Path, preview(data)})
	}
	return out, nil
}
