package api

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/api/bind"
	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/internal/protocol/opjson"
	"github.com/coord-kv/coord/op"
)

// An event stream (HTML standard, 9.2) has one message for each transaction. The id of the message is the zxid. When an
// EventSource reconnects, it sends the last id that it has received, and the stream continues from there.

// serveEvents writes messages until the client disconnects, the server drains or is stale, or the history no longer has the
// position. If the stream can't continue from the position that the client has sent, lost is the reason. serveEvents sends it in a
// message, because an EventSource doesn't show the status of a response to its page.
func (w *watching) serveEvents(lost error) error {
	w.c.endBuild()
	h := w.c.w.Header()
	h["Content-Type"] = []string{string(eventFormat)}
	h["X-Accel-Buffering"] = []string{"no"} // otherwise nginx would delay messages
	w.setPosition()
	w.c.replied = true
	w.c.w.WriteHeader(http.StatusOK)
	if w.c.r.Method == http.MethodHead {
		return nil
	}
	if lost != nil {
		return w.send(w.appendReset([]byte("retry: 1000\n\n"), lost))
	}
	start := w.c.s.now()
	defer func() { w.c.waited = w.c.s.now().Sub(start) }()
	return w.stopped(w.follow())
}

// eventFormat is the format of an event stream.
const eventFormat spec.Format = "text/event-stream"

// isEventSource reports whether the client is an EventSource of a browser, or a library that follows the HTML standard. These
// prefer event streams, and forbid cached responses.
func isEventSource(h http.Header) bool {
	cache := h.Get("Cache-Control")
	return (strings.Contains(cache, "no-cache") || strings.Contains(cache, "no-store")) &&
		bind.Preferred(h, spec.JSON, eventFormat) == eventFormat
}

// retryLater answers an EventSource whose watch can't begin at the moment. After any status other than 200, an EventSource
// doesn't reconnect, and its page would get no events even after the problem is solved. After an empty stream, it reconnects.
func (w *watching) retryLater(err error) {
	b := fmt.Appendf(nil, "retry: 1000\n: %s\n", problem.Of(err).What.Code)
	w.pos = w.since

	// An old state is good enough: from an earlier position, the client only gets more changes.
	v, _, _, ok := w.c.s.backend.ViewNow(op.ReadOptions{Level: op.Eventual})
	if ok && v != nil && w.from == "" {
		w.pos = v.Zxid()
		b = w.endOpening(b)
	} else {
		b = append(b, '\n')
	}

	w.setPosition()
	w.c.respond(http.StatusOK, string(eventFormat), b)
}

// endOpening ends the first message of a stream, and gives a position to a client that has none.
// Otherwise the client would reconnect at a later "now", and miss changes.
func (w *watching) endOpening(b []byte) []byte {
	switch {
	case w.from != "" || w.initial: // with an id, a reconnect would skip the initial state
		return append(b, '\n')
	case isEventSource(w.c.r.Header): // some libraries ignore an id without data
		return w.appendBookmark(append(b, '\n'))
	}

	// A script around curl may take the first data for a change.
	return appendID(b, w.pos)
}

// follow writes the initial state, and then events as they happen.
func (w *watching) follow() error {
	if err := w.sendOpening(); err != nil {
		return err
	}
	bookmark := time.NewTicker(w.c.s.limits.Bookmark)
	defer bookmark.Stop()
	for quiet, ending := false, false; ; {
		sent, err := w.sendEvents()
		switch {
		case sent:
			bookmark.Reset(w.c.s.limits.Bookmark)
		case err == nil && (quiet || ending):
			err = w.send(w.appendBookmark(nil))
		}
		if err != nil || ending {
			return err
		}
		stale, changed := w.c.s.frontend.Stale()
		quiet, ending = false, stale != nil
		if ending {
			continue
		}
		select {
		case <-w.stream.Ready():
		case <-changed:
		case <-bookmark.C:
			quiet = true
		case <-w.c.s.frontend.Draining():
			ending = true
		case <-w.c.r.Context().Done():
			return nil
		}
	}
}

// stopped counts clients that were too slow, and logs unexpected errors. It returns nil, because the stream has ended and can't
// carry an error.
func (w *watching) stopped(err error) error {
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		w.c.s.metrics.SlowConsumer()
	case errors.Is(err, &op.Error{Code: op.Overloaded}): // the memory budget has counted it
	case errors.Is(err, &op.Error{Code: op.Denied}):
	case err != nil && w.c.r.Context().Err() == nil:
		w.c.s.log.Warn("an event stream failed", "request", w.c.id(), "error", err)
	}
	return nil
}

// sendOpening sends what comes before the events: the delay for a reconnect, and any initial state.
func (w *watching) sendOpening() error {
	// This precedes the first write, which may wait for the client. Data that is replaced before
	// the call of hold doesn't count.
	if w.page != nil {
		defer w.c.hold(frontend.WholeState)()
		w.page = nil // nothing would count it while the stream waits
	}

	if err := w.send(w.endOpening([]byte("retry: 1000\n"))); err != nil {
		return err
	}

	return w.sendInitial()
}

// sendInitial sends the initial state in pages. Only the last page has an id, so a client that loses its connection before that
// starts again with the first page.
func (w *watching) sendInitial() error {
	for after := ""; w.state != nil; {
		b, next, err := w.encodePage(after)
		if err != nil {
			return err
		}

		after = next
		if next == "" {
			w.state, b = nil, appendID(b, w.pos)
		} else {
			b = append(b, '\n')
		}
		if err := w.send(b); err != nil {
			return err
		}
	}
	return nil
}

// encodePage returns a message of the initial state without its end, and its last path if another
// one follows.
func (w *watching) encodePage(after string) (b []byte, next string, err error) {
	var page *op.Result
	w.c.s.frontend.Build(handler.InitialNodes(w.state, &w.filter), func() int {
		if page, err = w.readPage(after); err != nil {
			return 0
		}
		return handler.ResultBytes(page)
	}, func() {
		if err != nil {
			return
		}

		b = opjson.AppendZxid([]byte("event: initial\ndata: {"), "zxid", w.pos)
		b = opjson.AppendNodes(append(b, `,"nodes":`...), page.Nodes)
		b = append(opjson.AppendBool(append(b, ','), "more", page.More), "}\n"...)
		if page.More {
			next = page.Nodes[len(page.Nodes)-1].Path
		}
	})
	return b, next, err
}

// sendEvents sends the available events, and reports whether it has sent anything. If the watch can't continue from its position, it
// sends a reset and returns the error.
func (w *watching) sendEvents() (bool, error) {
	var events []op.Event
	var err error
	w.c.s.frontend.CatchUp(w.behind, func() { events, err = w.take() })
	w.behind = len(events)
	if lost := handler.PositionLost(err); lost || errors.Is(err, &op.Error{Code: op.Denied}) {
		if lost {
			w.c.s.metrics.SlowConsumer()
		}
		return true, errors.Join(err, w.send(w.appendReset(nil, err)))
	}
	if err != nil || len(events) == 0 {
		return false, err
	}
	for end := w.pos; len(events) > 0; {
		first, _, err := w.withData(events, end)
		if err != nil {
			return true, err
		}
		if err := w.sendShared(w.encoded(first, nil, "stream", w.appendChanges)); err != nil {
			return true, err
		}
		w.c.s.metrics.Delivered(first[0].Zxid, w.live)
		events = events[len(first):]
	}
	return true, nil
}

// appendChanges appends a message for each transaction.
func (w *watching) appendChanges(b []byte, events []frame.Event) []byte {
	for len(events) > 0 {
		n := transaction(events)
		b = w.appendChange(b, events[:n])
		events = events[n:]
	}
	return b
}

// transaction returns how many events at the beginning of events belong to the same transaction.
func transaction(events []frame.Event) int {
	n := 1
	for n < len(events) && events[n].Zxid == events[0].Zxid {
		n++
	}
	return n
}

func (w *watching) appendChange(b []byte, events []frame.Event) []byte {
	b = opjson.AppendZxid(append(b, "event: change\ndata: {"...), "zxid", events[0].Zxid)
	b = w.appendEvents(append(b, `,"events":`...), events)
	return appendID(append(b, "}\n"...), events[0].Zxid)
}

// appendBookmark appends a message that confirms that all events up to the position have been sent.
func (w *watching) appendBookmark(b []byte) []byte {
	b = opjson.AppendZxid(append(b, "event: bookmark\ndata: {"...), "zxid", w.pos)
	return appendID(append(b, "}\n"...), w.pos)
}

// appendReset appends a message after which the client must start again. The empty id makes an EventSource forget its position.
// It then starts again from its URL, and not from the position that caused the reset.
func (w *watching) appendReset(b []byte, err error) []byte {
	b = append(append(b, "event: reset\nid\ndata: "...), opjson.Marshal(w.c.plainProblem(err))...)
	return append(b, '\n')
}

// appendID appends the id, which ends a message.
func appendID(b []byte, z op.Zxid) []byte {
	return append(strconv.AppendUint(append(b, "id: "...), uint64(z), 10), '\n', '\n')
}

// send writes and flushes messages. If the memory budget has no space for them, the stream ends. The client reconnects with its
// position, and misses nothing.
func (w *watching) send(b []byte) error { return w.sendShared(&sharedBody{bytes: b}) }

func (w *watching) sendShared(b *sharedBody) error {
	leave, err := b.join(w.c.s.frontend, w.c.who.Client)
	if err != nil {
		return err
	}
	defer leave()
	if w.c.shed.Load() {
		return errShed
	}
	w.c.allowWrite()
	if _, err := w.c.w.Write(b.bytes); err != nil {
		return err
	}
	return http.NewResponseController(w.c.w).Flush()
}
