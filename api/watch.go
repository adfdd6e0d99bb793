package api

import (
	"strconv"
	"time"

	"github.com/coord-kv/coord/api/bind"
	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/internal/protocol/opjson"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// watching is one watch: its parameters and, after begin, its stream.
type watching struct {
	c       *call
	filter  watch.Filter
	since   op.Zxid
	from    string // parameter or header that has set since; "" to begin now
	wait    time.Duration
	initial bool

	state  *fsm.View  // the initial state, if requested
	page   *op.Result // first page of the initial state
	stream *watch.Stream
	pos    op.Zxid // all events up to this zxid have been delivered
	behind int     // expected number of events: that of the last time, or ManyEvents if there may be many
	live   op.Zxid // later events happened after the watch began
}

// watch serves a long poll, or an event stream if the client prefers that.
func (c *call) watch(in *spec.Watching) error {
	c.vary("Accept")
	sse := bind.Preferred(c.r.Header, spec.JSON, eventFormat) == eventFormat
	w := c.newWatching(in, sse)
	err := w.serve(sse)
	if err != nil && !c.replied && isEventSource(c.r.Header) && errcode.Of(problem.Of(err).What.Code).Retry != errcode.Never {
		w.retryLater(err)
		return nil
	}
	return err
}

func (w *watching) serve(sse bool) error {
	c := w.c
	wait := w.wait
	if sse {
		wait = handler.AsLongAsConnected
	}
	if err := c.takeSlot(wait, false); err != nil {
		return err
	}

	give, err := c.takePoll()
	if err != nil {
		return err
	}
	defer give()
	if sse && c.s.frontend.IsDraining() {
		return op.Errorf(op.Draining, "this member is stopping; open the event stream on another one")
	}
	err = w.begin()
	if err == nil {
		defer w.stream.Close()
		defer c.s.metrics.WatchBegan(w.filter.Scope)()
	}
	switch stale, _ := c.s.frontend.Stale(); {
	case sse && err == nil && stale != nil && !w.initial: // an initial state has the consistency that the caller asked for
		return stale
	case sse && (err == nil || (w.from == lastEventID && handler.PositionLost(err))):
		return w.serveEvents(err)
	case err != nil:
		return err
	}
	return w.servePoll()
}

// lastEventID is the header in which an EventSource sends its zxid when it reconnects.
const lastEventID = "Last-Event-ID"

// newWatching reads the parameters of a watch. Last-Event-ID takes precedence over the URL, because an EventSource reconnects
// with its original URL.
func (c *call) newWatching(in *spec.Watching, sse bool) *watching {
	w := &watching{c: c, filter: watch.Filter{Path: in.Path, Scope: in.Scope(), Auth: c.who.Auth}}
	w.initial = in.Initial
	if in.Since != nil {
		w.from, w.since = "since", *in.Since
	}
	if id := c.header("Last-Event-Id"); sse && id != "" {
		w.from, w.initial = lastEventID, false
		if w.since.UnmarshalText([]byte(id)) != nil {
			c.q.Faults.Add(lastEventID, "must be the id of an event: a decimal number")
		}
	}
	if !sse {
		w.wait = c.waitFor(&in.Patience, spec.PollWait)
	} else if in.Wait != nil {
		c.q.Faults.Unknown("wait", "is only for long polls: an event stream has no time limit")
	}
	return w
}

// begin determines the first zxid, and opens the stream.
func (w *watching) begin() error {
	v, err := w.view()
	if err != nil {
		return err
	}
	w.pos = v.Zxid()
	w.live = w.pos
	if w.from != "" {
		w.pos = w.since
	}
	if w.initial {
		w.state = v
		if err := w.c.weigh(handler.InitialNodes(v, &w.filter)); err != nil {
			return err
		}
		if w.page, err = w.readPage(""); err != nil {
			return err
		}
	}
	if w.pos < v.Zxid() {
		w.behind = frontend.ManyEvents
	}
	w.stream, err = w.c.s.backend.Watch(w.filter, w.pos)
	if w.from != "" {
		w.c.s.metrics.WatchResumed(err, w.pos == v.Zxid())
	}
	return err
}

// view returns the state at which the watch begins. For a new watch, it is as fresh as the caller asks. To continue a watch, it
// must have reached the zxid of the watch. This also detects a zxid from another cluster, or from before a restore.
func (w *watching) view() (*fsm.View, error) {
	o := w.c.readOptions()
	if err := w.c.q.Done(); err != nil {
		return nil, err
	}
	if w.from != "" {
		o = op.ReadOptions{Level: op.Eventual, MinZxid: w.since}
	}
	v, info, err := w.c.viewAt(o)
	if err == nil && w.from == "" {
		w.c.setFreshness(info)
	}
	return v, err
}

// readPage reads a page of the initial state. It begins after the path after.
func (w *watching) readPage(after string) (*op.Result, error) {
	return handler.ReadInitial(w.state, &w.filter, after)
}

// withData returns the first events, as many as one response has, and moves the position back to the last of those. pos is the zxid
// after all events. It also returns the state that has the data, for which it may wait briefly,
// because events are published first.
func (w *watching) withData(events []op.Event, pos op.Zxid) ([]frame.Event, *fsm.View, error) {
	ctx, cancel := w.c.withTimeout()
	defer cancel()
	v, _, err := w.c.s.backend.View(ctx, op.ReadOptions{Level: op.Eventual, MinZxid: events[len(events)-1].Zxid})
	if err != nil {
		return nil, nil, handler.ReadError(err)
	}
	var first []frame.Event
	w.c.s.frontend.CatchUp(len(events), func() { first = handler.WithData(v, w.filter.Auth, events) })
	w.pos = pos
	if n := len(first); n < len(events) {
		w.pos = first[n-1].Zxid
	}
	return first, v, nil
}

// encoded returns what appendAll makes of the events. If they have much data, watches with the same events share that. form names
// the format. latest has the further changes that appendAll adds, and may be nil.
func (w *watching) encoded(events, latest []frame.Event, form string, appendAll func([]byte, []frame.Event) []byte) *sharedBody {
	size := 0
	for i := range events {
		size += len(events[i].Data)
		w.c.s.metrics.EventSent(events[i].Type)
	}
	for i := range latest {
		size += len(latest[i].Data)
	}
	if size < frontend.LargeAnswer {
		b := new(sharedBody)
		w.c.s.frontend.CatchUp(len(events), func() { b.bytes = appendAll(nil, events) })
		return b
	}
	content := []byte(form)
	for _, list := range [][]frame.Event{events, latest} {
		for i := range list { // an event identifies its data
			content = opjson.AppendEvent(content, &list[i].Event, nil, list[i].HasData)
		}
		content = append(content, ';')
	}
	return w.c.shareContent(string(content), func() []byte { return appendAll(nil, events) })
}

func (w *watching) appendEvents(b []byte, events []frame.Event) []byte {
	b = append(b, '[')
	for i := range events {
		if i > 0 {
			b = append(b, ',')
		}
		e := &events[i]
		b = opjson.AppendEvent(b, &e.Event, e.Data, e.HasData)
	}
	return append(b, ']')
}

// setPosition sets the headers with the zxid to continue from.
func (w *watching) setPosition() {
	w.c.w.Header()["Coord-Watch-Position"] = []string{strconv.FormatUint(uint64(w.pos), 10)}
	w.c.setZxid(w.pos)
}
