package handler

import (
	"errors"
	"math"
	"slices"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// What front ends send to watches.

const (
	TakeEvents  = 1000    // events of one response, unless a transaction has more
	AnswerData  = 4 << 20 // bytes of paths and data after which a response has no further transaction
	initialPage = 1000    // nodes in one message of an initial state
)

// ReadInitial reads one page of the nodes that match a filter, after the path after. A node that doesn't exist is no error,
// because it can be watched too.
func ReadInitial(v *fsm.View, f *watch.Filter, after string) (*op.Result, error) {
	var o op.Op = &op.Subtree{Path: f.Path, After: after, Limit: initialPage}
	switch f.Scope {
	case watch.Exact:
		o = &op.Get{Path: f.Path}
	case watch.Children:
		o.(*op.Subtree).Depth = 1
	}
	res := v.Read(o, f.Auth)
	switch {
	case res.Err != nil && res.Err.Code == op.NoNode:
		return new(op.Result), nil
	case res.Err != nil:
		return nil, res.Err
	case res.Stat != nil && f.Scope == watch.Exact:
		res.Nodes = []op.Node{{Path: f.Path, Data: res.Data, Stat: *res.Stat}}
	}
	return &res, nil
}

// PositionLost reports whether err means that a watch can't continue from its position. A position in the future is
// one of a cluster that was replaced.
func PositionLost(err error) bool {
	return errors.Is(err, &op.Error{Code: op.HistoryGone}) || errors.Is(err, &op.Error{Code: op.ClusterChanged}) ||
		errors.Is(err, &op.Error{Code: op.FutureZxid})
}

// WithData returns the events of one response: those of the first transactions, up to AnswerData and at least one transaction. The
// caller sends the others later. So only the event of a node that has changed again, or can't be read, lacks its data. The limits of
// a request bound the size of a transaction. v must include the events, or be nil for no data.
func WithData(v *fsm.View, auth []op.Identity, events []op.Event) []frame.Event {
	return WithDataUpTo(AnswerData, v, auth, events)
}

// WithDataUpTo is WithData with another size than AnswerData.
func WithDataUpTo(bytes int, v *fsm.View, auth []op.Identity, events []op.Event) []frame.Event {
	values := EventData{View: v, Auth: auth, Room: math.MaxInt}
	out := make([]frame.Event, 0, len(events))
	size := 0
	for i := range events {
		if size >= bytes && events[i].Zxid != events[i-1].Zxid {
			break
		}
		e := frame.Event{Event: events[i]}
		e.ACL = nil
		e.Data, e.HasData = values.Of(&events[i])
		size += len(e.Path) + len(e.Data)
		out = append(out, e)
	}
	return out
}

// EventData finds the data of nodes that one response sends with their events, up to a limit. If a node has changed again, its
// data comes with the later event.
type EventData struct {
	View *fsm.View // nil if no data is shown
	Auth []op.Identity
	Room int // bytes that are left
}

// Of returns the data of the event's node, and whether it can be sent.
func (d *EventData) Of(ev *op.Event) ([]byte, bool) {
	if d.View == nil || (ev.Type != op.Created && ev.Type != op.Changed) {
		return nil, false
	}
	res := d.View.Read(&op.Get{Path: ev.Path}, d.Auth)
	if res.Err != nil || res.Stat.Mzxid != ev.Zxid || res.Stat.Version != ev.Version || len(res.Data) > d.Room {
		return nil, false
	}
	d.Room -= len(res.Data)
	return res.Data, true
}

// LatestChanges returns the latest change of each node whose last event lacks data, or nil if there
// is no such node. A node that is gone or hidden counts as deleted. It leaves out values for which
// a response with these events has no room.
//
// Without it, a client that has fallen behind would read each node, and could fall further behind.
func LatestChanges(v *fsm.View, auth []op.Identity, events []frame.Event) (latest []frame.Event) {
	lacksData := func(e frame.Event) bool { return !e.HasData && e.Type != op.Deleted }
	if !slices.ContainsFunc(events, lacksData) {
		return nil
	}
	room := AnswerData
	for _, e := range events {
		room -= len(e.Path) + len(e.Data)
	}

	seen := map[string]bool{}
	for _, e := range slices.Backward(events) {
		needed := !seen[e.Path] && lacksData(e)
		seen[e.Path] = true
		if !needed {
			continue
		}

		latest = slices.Grow(latest, 1) // not nil, even if no value fits
		e.Type = op.Deleted
		if res := v.Read(&op.Get{Path: e.Path}, auth); res.Err == nil {
			e.Type, e.Zxid = op.Changed, res.Stat.Mzxid
			e.Version, e.Data = res.Stat.Version, res.Data
			e.HasData = true
		}
		if size := len(e.Path) + len(e.Data); size <= room {
			latest, room = append(latest, e), room-size
		}
	}
	return latest
}
