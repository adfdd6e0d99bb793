package coord

import (
	"bytes"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/internal/protocol/support"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// TestReleaseOfMember has stand-ins for members. TestOlderReleases in test/e2e has the real ones.
func TestReleaseOfMember(t *testing.T) {
	for name, c := range map[string]struct {
		member  string
		version string
		tooOld  bool
	}{
		"the oldest release":      {member: "n1", version: strconv.Itoa(support.OldestVersion)},
		"a future release":        {member: "n1", version: "100"},
		"the release before":      {member: "n1", version: strconv.Itoa(support.OldestVersion - 1), tooOld: true},
		"one without the header":  {member: "n1", tooOld: true},
		"a proxy that drops both": {},
	} {
		t.Run(name, func(t *testing.T) {
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Coord-Served-By", c.member)
				w.Header().Set(support.VersionHeader, c.version)
			}))
			defer s.Close()
			var log bytes.Buffer
			client := must(New(WithEndpoints(s.URL), WithLogger(slog.New(slog.NewTextHandler(&log, nil)))))(t)
			defer client.Close()
			if _, err := client.Do(t.Context(), &Request{Method: "GET", Path: "/v1/nodes/"}); errors.Is(err, endpoint.TooOld) != c.tooOld {
				t.Errorf("GET: %v; want too old: %t", err, c.tooOld)
			}
			_, err := client.Do(t.Context(), &Request{Method: "PUT", Path: "/v1/nodes/a"})
			if err != nil || strings.Contains(log.String(), support.WayToUpgrade) != c.tooOld {
				t.Errorf("a write that has taken effect: %v, with the log %q; want success, and too old in the log: %t", err, &log, c.tooOld)
			}
		})
	}
}

func TestDialAtOldMember(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Coord-Served-By", "n1")
		if r.URL.Path != wsPath {
			http.NotFound(w, r)
		} else if ws, err := (&websocket.Upgrader{Subprotocols: []string{frame.Subprotocol}}).Upgrade(w, r, w.Header()); err == nil {
			ws.Close()
		}
	}))
	defer s.Close()
	_, err := Dial(t.Context(), WithEndpoints(s.URL))
	if !errors.Is(err, endpoint.TooOld) || !strings.HasPrefix(err.Error(), "no member accepts this client") {
		t.Errorf("Dial: %v; want that the member is too old", err)
	}
}

func TestRefusalIsNoOutage(t *testing.T) {
	for _, c := range []struct {
		err  error
		want string
	}{
		{errDown, "couldn't reach any member"},
		{op.Errorf(op.NoQuorum, "a proxy's 502").WithCause(endpoint.Foreign), "couldn't reach any member"},
		{op.Errorf(op.NoQuorum, "too few members"), "the cluster is unavailable"},
		{op.Errorf(op.RateLimited, "too many connections"), "no member accepts this client"},
		{op.Errorf(op.NoSpace, "the disk is full"), "no member accepts this client"},
	} {
		client := newService(1).client()
		client.e.outOfReach([]error{errDown, c.err})
		if got := client.State().Err; !strings.HasPrefix(got.Error(), c.want) {
			t.Errorf("after %v, the state has the error %q; want %q", c.err, got, c.want)
		}
		client.Close()
	}
}

func TestVerbThatMemberLacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(1)
		s.lacks = support.Lacking{op.VerbReceive, op.VerbRank}
		c := s.client()
		defer c.Close()
		session := must(c.Session(t.Context(), TTL(15*time.Second)))(t)
		conn := session.Conn().(conn)
		_, write := conn.Do(t.Context(), &op.Txn{Then: []op.Op{&op.Receive{Queue: "/q"}}})
		_, read := conn.Read(t.Context(), &op.Rank{Path: "/a"}, op.ReadOptions{})
		_, await := conn.Await(t.Context(), watch.Filter{Path: "/a"}, 100, &op.Rank{Path: "/a"})
		for _, err := range []error{write, read, await} {
			if e, ok := errors.AsType[*Error](err); !ok || e.Code != op.Unsupported || e.Outcome != op.Refused {
				t.Errorf("got %v; want that unsupported refuses it", err)
			}
		}
		if _, err := session.Create(t.Context(), "/a", nil); err != nil {
			t.Errorf("the next write: %v", err)
		}
	})
}
