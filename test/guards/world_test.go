package guards

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/api"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/memnet"
	"github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/op"
)

const user, password = "root", "a-long-password"

// world is a real member in virtual time, with a front end for each of two writers. A shared one
// would let the second writer wait for the locks of the first.
type world struct {
	*testing.T
	write
	first, second *writer

	vars    map[string]string // the fields of the scene's responses, for $name in requests
	clients []*coord.Client   // of this cell
	runs    []string          // sessions that hold a lock; see underLock
	cells   int               // so far

	proposals atomic.Int32 // of the first writer
	raceAt    atomic.Int32 // the proposal before which race is called
	race      func()
}

// writer sends requests to one front end.
type writer struct {
	*world
	server   *api.Server
	listener *memnet.Listener
}

// interrupted is a backend that lets the second writer act just before a write enters the log.
type interrupted struct {
	api.Backend
	w *world
}

func (b interrupted) Do(ctx context.Context, r *op.Request) *op.Result {
	b.before(r.Op)
	return b.Backend.Do(ctx, r)
}

func (b interrupted) DoLater(r *op.Request, done func(*op.Result)) func() bool {
	b.before(r.Op)
	return b.Backend.DoLater(r, done)
}

func (b interrupted) NewSubmitter(done func(*op.Result)) frontend.Submitter {
	submit := b.Backend.NewSubmitter(done)
	return func(r op.Request) func() bool {
		b.before(r.Op)
		return submit(r)
	}
}

func (b interrupted) before(o op.Op) {
	cleansUp := o.Verb() == op.VerbCloseSession && b.w.proposals.Load() > 0
	if !cleansUp && b.w.proposals.Add(1) == b.w.raceAt.Load() {
		b.w.race()
	}
}

func inWorld(t *testing.T, x write, f func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, write: x}
		m, err := member.Open(member.Config{
			Name: "n1", Members: []peer.Member{{Name: "n1"}}, Memory: true, Logger: slog.New(slog.DiscardHandler),
		})
		w.check(err)

		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer time.Sleep(time.Hour) // virtual, for the last timers of connections
		defer running.Wait()
		defer stop()

		running.Go(func() {
			if err := m.Run(ctx); err != nil {
				t.Errorf("the member has stopped: %v", err)
			}
		})
		synctest.Wait()

		serve := func(b api.Backend) *writer {
			s, err := api.New(api.Config{Backend: b, Name: "n1", Super: frontend.Digest(user, password)})
			w.check(err)
			l := memnet.Listen(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 7070})
			running.Go(func() { s.Serve(ctx, l) })
			return &writer{w, s, l}
		}
		w.first, w.second = serve(interrupted{m, w}), serve(m)

		defer w.closeClients()
		f(w)
	})
}

func (w *world) check(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) expand(text string) string {
	return os.Expand(text, func(name string) string { return w.vars[name] })
}

func (c *writer) dial(context.Context, string, string) (net.Conn, error) { return c.listener.Dial() }

func (c *writer) clientOptions() []coord.Option {
	return []coord.Option{coord.WithDialer(c.dial), coord.WithBasicAuth(user, password)}
}

// http sends "METHOD URL [BODY]". With a leading plus sign, the request is in the scene's session.
func (c *writer) http(line string, header http.Header) (*httptest.ResponseRecorder, error) {
	line, inSession := strings.CutPrefix(c.expand(line), "+")
	method, rest, _ := strings.Cut(line, " ")
	url, body, _ := strings.Cut(rest, " ")

	r := httptest.NewRequest(method, "http://localhost/v1"+url, strings.NewReader(body))
	maps.Copy(r.Header, header)
	r.SetBasicAuth(user, password)
	if inSession {
		r.Header.Set("Coord-Session", c.vars["session"])
		r.Header.Set("Coord-Session-Secret", secret)
	}

	response := httptest.NewRecorder()
	c.server.Handler().ServeHTTP(response, r)
	if response.Code >= http.StatusBadRequest {
		return response, fmt.Errorf("%s: %s", line, response.Body)
	}
	return response, nil
}

// must lets the second writer send requests, and returns the fields of their responses.
func (w *world) must(lines ...string) map[string]string {
	fields := map[string]string{}
	for _, line := range lines {
		response, err := w.second.http(line, nil)
		if err != nil {
			w.Error(err)
		}

		var object map[string]any
		json.Unmarshal(response.Body.Bytes(), &object)
		for name, value := range object {
			fields[name] = fmt.Sprint(value)
		}
	}
	return fields
}

// secret is that of all sessions.
const secret = "AAAAAAAAAAAAAAAAAAAAAA"

func (w *world) openSession() string {
	path := "/sessions"
	if strings.Contains(w.name, "/leases") {
		path = "/leases"
	}
	return w.must("POST " + path + ` {"ttl":"1h","secret":"` + secret + `"}`)["id"]
}

// each sends a request for each entry of a listing, with its name or id in place of the verb.
func (w *world) each(url, list, format string) {
	response, err := w.second.http("GET "+url, nil)
	w.check(err)

	var page map[string]json.RawMessage
	var entries []struct{ ID, Name string }
	w.check(json.Unmarshal(response.Body.Bytes(), &page))
	w.check(json.Unmarshal(page[list], &entries))
	for _, e := range entries {
		switch {
		case e.ID != "":
			w.must(fmt.Sprintf(format, e.ID))
		case e.Name != "zookeeper":
			w.second.http(fmt.Sprintf(format, e.Name), nil) // a container may have gone by now
		}
	}
}

// reset removes what the last cell has left, and builds the scene in a new session.
func (w *world) reset() {
	w.closeClients()
	w.each("/sessions", "sessions", "DELETE /sessions/%s")
	w.vars = map[string]string{"session": w.openSession()}
	w.build()
}

func (w *world) closeClients() {
	for _, c := range w.clients {
		c.Close()
	}
	w.clients = nil
}

// build deletes all nodes and accounts, and sends the requests of the scene.
func (w *world) build() {
	w.must(`PUT /cluster/limits {"changed_nodes":65536,"txn_ops":1000}`)
	w.each("/nodes/?children", "children", "DELETE /nodes/%s?recursive")
	w.each("/accounts", "accounts", "DELETE /accounts/%s")

	for _, line := range w.setup {
		maps.Copy(w.vars, w.must(line))
	}

	// One for each writer. A later acquisition would look like an effect of the write.
	w.runs = nil
	for w.locked && len(w.runs) < 2 {
		id := w.openSession()
		_, err := w.second.http("POST /locks/run?shared", http.Header{"Coord-Session": {id}, "Coord-Session-Secret": {secret}})
		w.check(err)
		w.runs = append(w.runs, id)
	}
}

// state returns all nodes with their stats, and the subject of the scene.
func (w *world) state() string {
	nodes, err := w.second.http("GET /nodes/?depth=0", nil)
	if err != nil {
		w.Error(err)
	}

	if w.subject == "" {
		return nodes.Body.String()
	}
	subject, err := w.second.http("GET "+w.subject, nil)
	if err != nil {
		return nodes.Body.String()
	}
	return nodes.Body.String() + position.ReplaceAllString(subject.Body.String(), "")
}

// position matches what a refused write changes in a response too.
var position = regexp.MustCompile(`"(next|zxid|expires_in)":"[^"]*"`)
