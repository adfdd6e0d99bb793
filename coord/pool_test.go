package coord

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/op"
)

// pipedMember is an HTTP server on virtual time, and its own listener.
type pipedMember struct {
	conns    chan net.Conn
	answer   atomic.Value // http.HandlerFunc
	requests atomic.Int32 // of the API
}

func (m *pipedMember) Addr() net.Addr { return &net.TCPAddr{} }

func (m *pipedMember) Close() error {
	close(m.conns)
	return nil
}

func (m *pipedMember) Accept() (net.Conn, error) {
	if c, ok := <-m.conns; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func answerAfter(d time.Duration) http.HandlerFunc {
	return func(_ http.ResponseWriter, r *http.Request) { wakeup.Sleep(r.Context(), d) }
}

// liveButLate is a member that is slow or cut off.
func liveButLate(d time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != livePath {
			answerAfter(d)(w, r)
		}
	}
}

func proxyPage(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		clear(w.Header())
		w.WriteHeader(status)
		io.WriteString(w, "<html>")
	}
}

// site has two members, and a client that begins at the first one.
type site struct {
	*Client
	members [2]pipedMember
	dials   atomic.Int32
	closed  atomic.Int32
	noDNS   atomic.Bool
}

func newSite(t *testing.T, endpoints string, http2 bool) *site {
	s := &site{Client: must(New(WithEndpoints(strings.Fields(endpoints)...), WithProxy(nil)))(t)}
	s.cfg.comparison = nil // it would find a frozen member before the request under test
	var protocols http.Protocols
	protocols.SetHTTP1(!http2)
	protocols.SetUnencryptedHTTP2(http2)
	s.cfg.http.Transport.(*http.Transport).Protocols = &protocols

	for i := range s.members {
		m := &s.members[i]
		m.conns = make(chan net.Conn)
		m.answer.Store(good("{}"))
		server := &http.Server{Protocols: &protocols, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != livePath {
				m.requests.Add(1)
			}
			w.Header().Set("Coord-Served-By", fmt.Sprint("n", i))
			w.Header().Set("Coord-Max-State-Version", "100")
			m.answer.Load().(http.HandlerFunc)(w, r)
		})}
		server.ConnState = func(_ net.Conn, state http.ConnState) {
			if state == http.StateClosed {
				s.closed.Add(1)
			}
		}
		go server.Serve(m)
		t.Cleanup(func() { server.Close() })
	}
	t.Cleanup(func() {
		time.Sleep(time.Minute) // for requests in the background
		s.Close()
	})

	s.cfg.finder.names.lookup = func(ctx context.Context, host string) ([]string, error) {
		if s.noDNS.Load() {
			return nil, wakeup.Sleep(ctx, time.Hour)
		}
		return strings.Split(host, "-and-"), nil
	}
	s.cfg.dialer = func(_ context.Context, _, addr string) (net.Conn, error) {
		m := &s.members[0]
		if n := s.dials.Add(1); addr == "second:7070" || (addr == "balancer:7070" && n == 5) {
			m = &s.members[1]
		}
		mine, theirs := net.Pipe()
		m.conns <- theirs
		return mine, nil
	}
	return s
}

func (s *site) within(limit time.Duration, r *Request) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	_, err := s.Do(ctx, r)
	return err
}

// atSites runs a test for each form of address, with HTTP/1.1 and HTTP/2.
func atSites(t *testing.T, forms []string, test func(*testing.T, *site)) {
	for _, form := range forms {
		for _, http2 := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s,http2=%t", form, http2), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(t, newSite(t, form, http2)) })
			})
		}
	}
}

var allForms = []string{"first second", "first-and-second", "balancer"}

func TestRequestsLeaveMember(t *testing.T) {
	keepAlive := &Request{Method: "PUT", Path: "/v1/sessions/1/keepalive", Harmless: true}
	for _, fault := range []http.HandlerFunc{answerAfter(time.Hour), liveButLate(time.Hour), trouble(503, op.NoLeader, op.Refused)} {
		atSites(t, allForms, func(t *testing.T, s *site) {
			must(0, s.within(time.Second, keepAlive))(t)
			synctest.Wait()
			s.noDNS.Store(true)
			s.members[0].answer.Store(answerAfter(time.Hour))
			// With this poll, a connection of HTTP/2 is never idle.
			go s.within(50*time.Second, &Request{Method: "GET", Path: "/v1/nodes/x", Query: url.Values{"wait": {"1m"}}})
			synctest.Wait()

			s.members[0].answer.Store(fault)
			must(0, s.within(5*time.Second, keepAlive))(t)
			must(0, s.within(time.Millisecond, keepAlive))(t)
		})
	}
}

func TestFirstRequestAtCutOffMember(t *testing.T) {
	atSites(t, allForms, func(t *testing.T, s *site) {
		s.members[0].answer.Store(liveButLate(time.Hour))
		must(0, s.within(7*time.Second, readRequest()))(t) // it dials after 0, 2, 4, 5 and 6 s
	})
}

func TestRequestFollowsMovedMember(t *testing.T) {
	atSites(t, []string{"first-and-second"}, func(t *testing.T, s *site) {
		must(0, s.within(time.Second, readRequest()))(t)
		s.members[0].answer.Store(answerAfter(time.Hour))
		s.members[1].answer.Store(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Coord-Served-By", "n0")
		}))
		must(0, s.within(2*time.Second, readRequest()))(t)
	})
}

// A write without a key is never repeated, but the next one goes to a member that has responded.
func TestPlainWriteAfterSilence(t *testing.T) {
	plain := &Request{Method: "POST", Path: "/v1/txn"}
	atSites(t, allForms, func(t *testing.T, s *site) {
		must(0, s.within(time.Second, plain))(t)
		s.members[0].answer.Store(answerAfter(time.Hour))
		if err := s.within(5*time.Second, plain); !isCode(err, op.OutcomeUnknown) || s.members[1].requests.Load() > 0 {
			t.Errorf("got %v, want an unknown outcome and no second attempt", err)
		}
		must(0, s.within(10*time.Second, plain))(t)
	})
	atSites(t, allForms[:2], func(t *testing.T, s *site) {
		s.members[0].answer.Store(answerAfter(time.Hour))
		must(0, s.within(5*time.Second, plain))(t)
	})
}

func TestRefusalOfSecondAttemptLeavesDoubt(t *testing.T) {
	atSites(t, allForms[1:], func(t *testing.T, s *site) {
		s.members[0].answer.Store(answerAfter(time.Hour))
		s.members[1].answer.Store(trouble(403, op.Denied, op.Refused))
		if err := s.within(10*time.Second, writeRequest("k")); !isCode(err, op.OutcomeUnknown) {
			t.Errorf("got %v, want an unknown outcome", err)
		}
	})
}

func TestSlowMemberIsNotFlooded(t *testing.T) {
	atSites(t, []string{"first"}, func(t *testing.T, s *site) {
		must(0, s.within(time.Second, readRequest()))(t)
		s.members[0].answer.Store(liveButLate(3 * time.Second))

		var all sync.WaitGroup
		for range 20 {
			all.Go(func() {
				if err := s.within(4*time.Second, readRequest()); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		if n := s.members[0].requests.Load(); n != 21 || s.dials.Load() > 21+redialBurst {
			t.Errorf("%d requests on %d connections, want 21 on at most %d", n, s.dials.Load(), 21+redialBurst)
		}
	})
}

func TestRefusalsCostFewConnections(t *testing.T) {
	for most, refusal := range map[int32]http.HandlerFunc{
		1: trouble(429, op.RateLimited, op.Refused), 15: trouble(503, op.NoLeader, op.Refused),
	} {
		atSites(t, []string{"first"}, func(t *testing.T, s *site) {
			s.members[0].answer.Store(refusal)
			if err := s.within(time.Minute, readRequest()); s.dials.Load() > most {
				t.Errorf("%d dials in a minute of %v, want at most %d", s.dials.Load(), err, most)
			}
		})
	}
}

func TestTemporaryPages(t *testing.T) {
	for status, want := range map[int][2]bool{ // at the start, and after a member was reached
		408: {true, true}, 429: {true, true}, 502: {true, true},
		302: {false, true}, 404: {false, true}, 500: {false, true},
		400: {}, 401: {}, 403: {}, 413: {}, 414: {}, 431: {},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t, "first", false)
			for reached, temporary := range want {
				s.members[0].answer.Store(proxyPage(status))
				time.AfterFunc(3*time.Second, func() { s.members[0].answer.Store(good("{}")) })
				if err := s.within(time.Minute, writeRequest("k")); (err == nil) != temporary {
					t.Errorf("status %d, reached %d: got %v; temporary should be %t", status, reached, err, temporary)
				}
				time.Sleep(4 * time.Second)
				must(0, s.within(time.Second, readRequest()))(t)
			}

			if status < 500 {
				s.members[0].answer.Store(proxyPage(status))
				if _, err := s.Do(t.Context(), readRequest()); !strings.Contains(fmt.Sprint(err), http.StatusText(status)) {
					t.Errorf("a route that stays blocked with %d: got %v, want that status", status, err)
				}
			}
		})
	}
}

// A proxy whose error page is missing reports a lost response as 404.
func TestPageDoesntRepeatPlainWrite(t *testing.T) {
	for status, want := range map[int]op.Code{404: op.OutcomeUnknown, 403: op.Denied} {
		atSites(t, []string{"first"}, func(t *testing.T, s *site) {
			must(0, s.within(time.Second, readRequest()))(t)
			s.members[0].answer.Store(proxyPage(status))

			err := s.within(time.Minute, &Request{Method: "POST", Path: "/v1/txn"})
			if n := s.members[0].requests.Load() - 1; n != 1 || !isCode(err, want) {
				t.Errorf("got %v after %d attempts, want %v after one", err, n, want)
			}
		})
	}
}

func TestProxyMayDropProbes(t *testing.T) {
	atSites(t, []string{"first-and-other"}, func(t *testing.T, s *site) {
		s.members[0].answer.Store(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path == livePath {
				panic(http.ErrAbortHandler)
			}
		}))
		must(0, s.within(time.Millisecond, &Request{Method: "POST", Path: "/v1/txn"}))(t)
	})
}

func TestProbesLeaveTimeOnSlowLink(t *testing.T) {
	plain := &Request{Method: "POST", Path: "/v1/txn"}
	atSites(t, []string{"first"}, func(t *testing.T, s *site) {
		s.members[0].answer.Store(answerAfter(2500 * time.Millisecond))
		s.within(waitingSilence, plain)
		s.within(3*time.Second, plain) // shares its time with a probe
		must(0, s.within(3*time.Second, plain))(t)
	})
}

func TestRefusedSecondAttemptLeavesFirstAlone(t *testing.T) {
	atSites(t, []string{"first-and-second"}, func(t *testing.T, s *site) {
		s.members[0].answer.Store(answerAfter(3 * time.Second))
		s.members[1].answer.Store(proxyPage(http.StatusTooManyRequests))
		must(0, s.within(4*time.Second, writeRequest("k")))(t)
	})
}

func TestShortenedPollKeepsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, "first", true)
		s.members[0].answer.Store(liveButLate(time.Hour))
		for range 5 {
			s.within(10*time.Second, &Request{Method: "GET", Path: "/v1/nodes/x", Query: url.Values{"wait": {"1m"}}})
		}

		if n := s.dials.Load(); n != 1 {
			t.Errorf("%d dials, want one", n)
		}
	})
}

func TestShortenedPollLeavesFrozenAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, "first-and-second", false)
		poll := &Request{Method: "GET", Path: "/v1/nodes/x", Query: url.Values{"wait": {"1m"}}}
		must(0, s.within(3*time.Second, poll))(t)

		s.members[0].answer.Store(answerAfter(time.Hour))
		if s.within(3*time.Second, poll) == nil {
			t.Fatal("the poll didn't go to the frozen member")
		}
		must(0, s.within(3*time.Second, poll))(t)
	})
}

func TestFirstWriteWaitsForOneLookup(t *testing.T) {
	atSites(t, []string{"first"}, func(t *testing.T, s *site) {
		s.cfg.finder.names.lookup = func(ctx context.Context, host string) ([]string, error) {
			return []string{host}, wakeup.Sleep(ctx, 150*time.Millisecond)
		}
		must(0, s.within(250*time.Millisecond, &Request{Method: "POST", Path: "/v1/txn"}))(t)
	})
}

func TestTimeoutsLeaveNoConnections(t *testing.T) {
	atSites(t, []string{"first"}, func(t *testing.T, s *site) {
		s.members[0].answer.Store(answerAfter(time.Hour))
		for range 50 {
			s.within(100*time.Millisecond, readRequest())
		}

		synctest.Wait()
		if open := s.dials.Load() - s.closed.Load(); open > 1 {
			t.Errorf("%d connections are open, want at most one", open)
		}
		if n := s.dials.Load(); strings.HasSuffix(t.Name(), "http2=true") && n > 3 {
			t.Errorf("%d dials in 5 s of short deadlines, want at most 3", n)
		}
	})
}
