package whole

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/workload"
)

// line is a recipe in which requests wait.
type line struct {
	dir     string // of the places
	request string // over HTTP, without wait and ttl
	message string // over WebSocket; "" if there is none
	held    bool   // the first request is granted, and the others wait for it
}

var lines = []line{
	{"/locks/dead-mutex", "/v1/locks/dead-mutex?delay=1h", `{"id":2,"op":"lock","name":"dead-mutex"}`, true},
	{"/locks/dead-pool", "/v1/locks/dead-pool?limit=1", `{"id":2,"op":"lock","name":"dead-pool","limit":1}`, true},
	{"/elections/dead", "/v1/elections/dead?", `{"id":2,"op":"campaign","name":"dead"}`, true},
	{"/double-barriers/dead/members", "/v1/barriers/dead/enter?count=9", "", false},
}

// placeTime is the time in which the place of a dead request ends: the timeout of its request session, and an election.
const placeTime = 15 * time.Second

// deadRequests: a member fails under requests that wait with leases of an hour. Their places end within seconds. Those at other members
// stay, and so does what was granted after a wait.
func (w *world) deadRequests() {
	victim := pick(w, w.members...)
	other := pick(w, w.others(victim)...)
	observer := w.client([]*workload.Machine{other.Machine})
	sessionsIn := func(l line) map[op.SessionID]bool {
		ctx, cancel := context.WithTimeout(w.Context(), patience)
		defer cancel()
		ids := map[op.SessionID]bool{}
		for n, err := range observer.Children(ctx, l.dir) {
			if err == nil {
				ids[op.SessionID(n.Stat.EphemeralOwner)] = true
			} else if !errors.Is(err, coord.ErrNoNode) {
				return nil
			}
		}
		return ids
	}

	// Each line gets a holder, the requests that will die, and one that lives.
	holders, living := make([]lease, len(lines)), make([]lease, len(lines))
	granted := make([]atomic.Bool, len(lines))
	all, left := make([]int, len(lines)), make([]int, len(lines))
	for i, l := range lines {
		left[i] = 1
		if l.held {
			holders[i] = w.openLease(other)
			w.waitIn(victim, l, holders[i], new(atomic.Bool))
			left[i]++
		}
		w.waitIn(victim, l, lease{}, new(atomic.Bool))
		w.waitIn(victim, l, w.openLease(other), new(atomic.Bool))
		all[i] = left[i] + 2
		if l.message != "" {
			w.waitOnSocket(victim, l)
			all[i]++
		}
		living[i] = w.openLease(other)
		w.waitIn(other, l, living[i], &granted[i])
	}
	expect := func(limit time.Duration, what string, sessions []int) {
		w.within(limit, what, func() bool {
			for i, l := range lines {
				if in := sessionsIn(l); len(in) != sessions[i] || !in[living[i].ID] {
					w.wait(500 * time.Millisecond)
					return false
				}
			}
			return true
		})
	}
	w.wait(2 * placeTime)
	expect(0, "the requests at healthy members have their places", all)

	w.inflict("failure under waiting requests", pick(w, crash(false), crash(true), unplug, pause), 3*placeTime, victim)
	expect(placeTime, "the dead requests have lost their places", left)

	for i, l := range lines {
		if l.held {
			w.mustRequest(other, "DELETE", "/v1/leases/"+holders[i].ID.String(), "", "Coord-Session-Secret", holders[i].Secret)
			w.within(time.Second, "the living request has "+l.dir, granted[i].Load)
			left[i]--
		}
	}
	w.wait(2 * placeTime)
	expect(0, "the living requests keep what they have", left)
	for _, l := range living {
		w.mustRequest(other, "DELETE", "/v1/leases/"+l.ID.String(), "", "Coord-Session-Secret", l.Secret)
	}
}

type lease struct {
	ID     op.SessionID
	Secret string
}

func (w *world) openLease(at *machine) (l lease) {
	text, _ := at.Request("POST", "/v1/leases", `{"ttl":"1h"}`)
	w.must("open a lease", json.Unmarshal(text, &l))
	return l
}

// waitIn sends a request that waits: in a lease, or without one for a lease of its own.
func (w *world) waitIn(at *machine, l line, in lease, granted *atomic.Bool) {
	url := w.URL(at.Machine) + l.request + "&wait=9m"
	var header []string
	if in.ID == 0 {
		url += "&ttl=1h"
	} else {
		header = []string{"Coord-Session", in.ID.String(), "Coord-Session-Secret", in.Secret}
	}
	c := &http.Client{Transport: &http.Transport{DialContext: w.dialerAt(w.newHost()), DisableKeepAlives: true}}
	w.background(func(ctx context.Context) {
		if resp, err := workload.Send(ctx, c, "POST", url, "", header...); err == nil {
			resp.Body.Close()
			granted.Store(resp.StatusCode == http.StatusCreated)
		}
	})
	w.wait(100 * time.Millisecond)
}

// waitOnSocket sends a message that waits, in a session that is never resumed.
func (w *world) waitOnSocket(at *machine, l line) {
	dialer := websocket.Dialer{NetDialContext: w.dialerAt(w.newHost())}
	ws, _, err := dialer.Dial(strings.Replace(w.URL(at.Machine), "http", "ws", 1)+"/v1/ws", nil)
	w.must("open a WebSocket", err)
	for _, message := range []string{`{"id":1,"op":"hello","session":{"ttl":"1h"}}`, l.message} {
		w.must(fmt.Sprint("send ", message), ws.WriteMessage(websocket.TextMessage, []byte(message)))
		_, _, err := ws.ReadMessage()
		w.must(fmt.Sprint("read the answer to ", message), err)
	}
	w.background(func(ctx context.Context) {
		defer context.AfterFunc(ctx, func() { ws.Close() })()
		defer ws.Close()
		for err := error(nil); err == nil; { // reading answers the pings
			_, _, err = ws.ReadMessage()
		}
	})
}
