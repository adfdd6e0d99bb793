package lab

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/coord-kv/coord/api/console/web"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/lab/cluster"
)

// Run is a run as the page receives and saves it.
type Run struct {
	ID       string            `json:"id,omitempty"`
	Scenario *scenario         `json:"scenario"`
	Variant  variant           `json:"variant"`
	Seed     uint64            `json:"seed"`
	Models   []guarantee       `json:"models"`
	Members  map[string]string `json:"members"` // URLs
	Events   []Event           `json:"events"`
}

func (l *Lab) newRoutes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /scenarios", func(w http.ResponseWriter, _ *http.Request) { reply(w, http.StatusOK, scenarios) })
	mux.HandleFunc("GET /run", l.events)
	mux.HandleFunc("GET /run.html", l.export)
	mux.Handle("POST /run", change(l, l.start))
	mux.Handle("PUT /members/{name}", change(l, l.setMember))
	mux.Handle("POST /clients/{name}", change(l, l.act))
	mux.Handle("GET /", web.Handler(page()))
	return http.NewCrossOriginProtection().Handler(mux)
}

// ServeHTTP implements http.Handler.
func (l *Lab) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
	// The server around the lab may listen on a public address, and another site can point its name to loopback.
	if !frontend.IsLoopback(r.RemoteAddr) || !frontend.IsLoopback(r.Host) {
		fail(w, http.StatusForbidden, errors.New("the lab answers only at localhost; run `coord lab` on your own machine"))
		return
	}
	l.routes.ServeHTTP(w, r)
}

func reply(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(body)
}

func fail(w http.ResponseWriter, status int, err error) {
	body := map[string]string{"detail": err.Error()}
	if busy, ok := errors.AsType[busyError](err); ok {
		body["waitsFor"] = busy.operation
	}
	reply(w, status, body)
}

// change returns the handler of a request that changes the lab. Its response is the run.
func change[In any](l *Lab, do func(*http.Request, In) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var in In
		d := json.NewDecoder(http.MaxBytesReader(w, r.Body, 4<<10))
		d.DisallowUnknownFields()
		if err := d.Decode(&in); err != nil {
			fail(w, http.StatusBadRequest, fmt.Errorf("couldn't read the body as a JSON object: %w", err))
			return
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.closed {
			fail(w, http.StatusServiceUnavailable, errors.New("the lab is stopping"))
			return
		}
		switch err := do(r, in); {
		case errors.As(err, new(invalid)):
			fail(w, http.StatusBadRequest, err)
		case err != nil:
			fail(w, http.StatusConflict, err)
		default:
			reply(w, http.StatusOK, l.describe(l.current.Load(), 0))
		}
	}
}

func (l *Lab) describe(r *run, after int) Run {
	out := Run{ID: r.id, Scenario: r.scenario, Variant: r.variant, Seed: r.seed, Models: models, Members: map[string]string{}}
	out.Events, _ = r.after(after)
	for i, ln := range l.ports {
		out.Members[cluster.Names[i]] = "http://" + ln.Addr().String()
	}
	return out
}

// pollTime limits how long a request waits for events.
const pollTime = 5 * time.Second

// events answers with the current run, or null. If the caller has that run already, it waits for new events and sends only those.
func (l *Lab) events(w http.ResponseWriter, req *http.Request) {
	r := l.current.Load()
	query := req.URL.Query()
	after := 0
	if r == nil {
		reply(w, http.StatusOK, nil)
		return
	}
	if n, err := strconv.ParseUint(query.Get("after"), 10, 31); err == nil && query.Get("id") == r.id {
		after = int(n)
	}
	if events, grown := r.after(after); len(events) == 0 {
		select {
		case <-grown:
		case <-r.ctx.Done():
		case <-req.Context().Done():
		case <-time.After(pollTime):
		}
	}
	reply(w, http.StatusOK, l.describe(r, after))
}
