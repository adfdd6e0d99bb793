package api

import (
	"cmp"
	"hash/maphash"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/api/bind"
	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/internal/protocol/opjson"
	"github.com/coord-kv/coord/op"
)

// waitFor returns how long a request waits: ?wait=30s, Prefer: wait=30 (RFC 7240), or def. If a preference is above the
// server's limit, the limit applies, and the response shows the wait in use. A ?wait above the limit is refused.
//
// HEAD doesn't wait: it gets the response to a wait that is over.
func (c *call) waitFor(p *spec.Patience, def time.Duration) time.Duration {
	if c.r.Method == http.MethodHead {
		return 0
	}
	wait, ok := bind.PreferredWait(c.r.Header["Prefer"])
	if !ok || p.Wait != nil {
		return p.For(def)
	}
	wait = min(wait, c.q.MaxWait)
	c.w.Header()["Preference-Applied"] = []string{"wait=" + strconv.Itoa(int(wait/time.Second))}
	return wait
}

// servePoll answers with the next events, or with none when the wait is over. In both cases, the field next has the position to
// continue from. It advances even if no event matches, so that the history still has the position of a quiet watch.
func (w *watching) servePoll() error {
	taken, err := w.poll()
	var events []frame.Event
	var state *fsm.View
	if err == nil && len(taken) > 0 {
		events, state, err = w.withData(taken, w.pos)
	}
	if err != nil {
		return err
	}
	var latest []frame.Event
	w.c.s.frontend.CatchUp(len(events), func() { latest = handler.LatestChanges(state, w.filter.Auth, events) })
	appendAll := func(b []byte, events []frame.Event) []byte { return w.appendPoll(b, events, latest) }

	w.setPosition()
	w.c.allowWrite()
	next := append(opjson.AppendZxid([]byte{','}, "next", w.pos), '}', '\n')
	if err := w.c.respondShared(jsonType, w.encoded(events, latest, "poll", appendAll), frontend.WholeState, next); err != nil {
		return err
	}
	if len(events) > 0 {
		w.c.s.metrics.Delivered(events[0].Zxid, w.live)
	}
	return nil
}

// appendPoll appends the response up to its position, which differs between watches with the same events.
func (w *watching) appendPoll(b []byte, events, latest []frame.Event) []byte {
	b = append(b, '{')
	if w.page != nil {
		b = append(opjson.AppendNodes(append(b, `"nodes":`...), w.page.Nodes), ',')
	}
	b = w.appendEvents(append(b, `"events":`...), events)
	if latest != nil {
		b = w.appendEvents(append(b, `,"latest":`...), latest)
	}
	return b
}

// poll returns the next events, or none if the wait ends first. With an initial state, it returns immediately.
func (w *watching) poll() ([]op.Event, error) {
	if w.page != nil {
		return nil, cmp.Or(w.complete(), w.c.weighData(w.page))
	}
	events, err := w.await()
	if len(events) > 0 {
		events = w.coalesce(events)
	}
	return events, err
}

// await returns the next events, or none if the wait ends first. A stale member returns an error instead of none, which would
// mean that nothing has changed.
func (w *watching) await() ([]op.Event, error) {
	start := w.c.s.now()
	defer func() { w.c.waited = w.c.s.now().Sub(start) }()
	over := time.NewTimer(w.wait)
	defer over.Stop()
	for last := false; ; {
		events, err := w.take()
		stale, changed := w.c.s.frontend.Stale()
		switch {
		case len(events) > 0 || err != nil:
			return events, err
		case stale != nil:
			return nil, stale
		case last:
			return nil, nil
		}
		select {
		case <-w.stream.Ready():
		case <-changed:
		case <-over.C:
			last = true
		case <-w.c.s.frontend.Draining():
			last = true
		case <-w.c.r.Context().Done():
			last = true
		}
	}
}

// complete adds the further pages of the initial state to the first. A poll has only one response,
// so it refuses a state that is larger than the largest listing or batch of events.
func (w *watching) complete() error {
	size := 0
	for page := w.page; page.More; {
		for _, n := range page.Nodes {
			size += len(n.Path) + len(n.Data)
		}
		if len(w.page.Nodes) > handler.MaxPage || size > handler.AnswerData {
			return op.Errorf(op.TooLarge, "the initial state has more than %d nodes or %d MiB, which is too much for a long poll; "+
				"list it in pages and poll with the first page's Coord-Zxid as since, or watch with Accept: text/event-stream",
				handler.MaxPage, handler.AnswerData>>20)
		}

		var err error
		if page, err = w.readPage(page.Nodes[len(page.Nodes)-1].Path); err != nil {
			return err
		}
		w.page.Nodes = append(w.page.Nodes, page.Nodes...)
	}
	return nil
}

func (w *watching) take() ([]op.Event, error) {
	events, pos, err := w.stream.Take(handler.TakeEvents)
	if err == nil {
		w.pos = pos
	}
	return events, err
}

// coalesce waits briefly for more events if the client polls too often.
func (w *watching) coalesce(events []op.Event) []op.Event {
	p, who := &w.c.s.pacer, remoteIP(w.c.r).String()+w.filter.Path
	defer func() { p.answered(who, w.c.s.now()) }()
	pause := p.pause(who, w.c.s.now())
	if pause <= 0 || len(events) >= handler.TakeEvents {
		return events
	}
	select {
	case <-time.After(pause):
		w.c.waited += pause
	case <-w.c.r.Context().Done():
	}
	more, err := w.take()
	if err != nil { // the next poll returns the error
		return events
	}
	return append(events, more...)
}

// pacer delays the responses to clients that poll more than 20 times a second, so that each response has more events. It has a fixed
// number of slots. If two clients share a slot, their responses are at most 50 ms late.
type pacer struct {
	seed maphash.Seed
	last [1024]atomic.Int64 // time of the last response, in Unix nanoseconds
}

const pollInterval = 50 * time.Millisecond

func (p *pacer) place(who string) *atomic.Int64 {
	return &p.last[maphash.String(p.seed, who)%uint64(len(p.last))]
}

// pause returns how long to delay the next response to the client.
func (p *pacer) pause(who string, now time.Time) time.Duration {
	since := time.Duration(now.UnixNano() - p.place(who).Load())
	return pollInterval - max(since, 0)
}

func (p *pacer) answered(who string, now time.Time) { p.place(who).Store(now.UnixNano()) }
