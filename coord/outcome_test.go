package coord

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/op"
)

func respondAfter(d time.Duration, h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		answerAfter(d)(w, r)
		h(w, r)
	}
}

// If a used connection breaks, net/http itself repeats a request that has an idempotency key.
func TestWriteThatTransportRepeats(t *testing.T) {
	for name, test := range map[string]struct {
		then http.HandlerFunc // nil if the members are down
		want op.Code
	}{
		"down":      {nil, op.OutcomeUnknown},
		"no quorum": {trouble(503, op.NoQuorum, op.Refused), op.OutcomeUnknown},
		"denied":    {trouble(403, op.Denied, op.Refused), op.OutcomeUnknown},
		"invalid":   {trouble(400, op.BadPath, op.Refused), op.BadPath},
		"decided":   {trouble(412, op.BadVersion, op.Decided), op.BadVersion},
		"success":   {good("{}"), op.OK},
	} {
		for _, form := range allForms {
			t.Run(name+","+form, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newSite(t, form, false)
					s.loseNextResponse(t, test.then)

					if err := s.within(10*time.Second, writeRequest("k")); codeOf(err) != test.want {
						t.Errorf("got %v, want %s", err, test.want)
					}
				})
			})
		}
	}
}

// loseNextResponse uses a connection, which breaks after its next request. From then on, the
// members respond with then, or accept no connections if it is nil.
func (s *site) loseNextResponse(t *testing.T, then http.HandlerFunc) {
	var down atomic.Bool
	dial := s.cfg.dialer
	s.cfg.dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if down.Load() {
			return nil, &net.OpError{Op: "dial", Err: errors.New("connection refused")}
		}
		return dial(ctx, network, addr)
	}
	must(0, s.within(time.Second, readRequest()))(t)

	s.members[0].answer.Store(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		down.Store(then == nil)
		s.members[0].answer.Store(then)
		s.members[1].answer.Store(then)
		hangUp(w, r)
	}))
}

func TestWriteAtTwoEndpoints(t *testing.T) {
	denied, decided := trouble(403, op.Denied, op.Refused), trouble(412, op.BadVersion, op.Decided)
	frozen := answerAfter(time.Hour)
	slow := func(h http.HandlerFunc) http.HandlerFunc { return respondAfter(time.Second, h) }

	for name, test := range map[string]struct {
		first, second http.HandlerFunc
		want          op.Code
		took          time.Duration // virtual time
	}{
		"denied at once":    {denied, good("{}"), op.Denied, 0},
		"both deny":         {slow(denied), slow(denied), op.Denied, hedgeDelay + time.Second},
		"first succeeds":    {slow(good("{}")), denied, op.OK, time.Second},
		"second succeeds":   {slow(denied), slow(good("{}")), op.OK, hedgeDelay + time.Second},
		"first decides":     {slow(decided), denied, op.BadVersion, time.Second},
		"first can't serve": {slow(trouble(503, op.NoQuorum, op.Refused)), denied, op.Denied, time.Second},
		"frozen, denied":    {frozen, denied, op.OutcomeUnknown, hedgeDelay + attemptTime},
		"room comes later":  {slow(good("{}")), trouble(429, op.WindowFull, op.Decided), op.OK, time.Second},
		"frozen, decided":   {frozen, decided, op.BadVersion, hedgeDelay},
		"frozen, invalid":   {frozen, trouble(400, op.BadPath, op.Refused), op.BadPath, hedgeDelay},
	} {
		t.Run(name, func(t *testing.T) {
			atSites(t, allForms[:1], func(t *testing.T, s *site) {
				s.members[0].answer.Store(test.first)
				s.members[1].answer.Store(test.second)

				began := time.Now()
				err := s.within(time.Minute, writeRequest("k"))
				if took := time.Since(began); codeOf(err) != test.want || took != test.took {
					t.Errorf("got %v after %v, want %s after %v", err, took, test.want, test.took)
				}

				const reasons = "http://second:7070: denied: so it is; http://first:7070: no response in time"
				if isCode(err, op.OutcomeUnknown) && !strings.HasSuffix(err.Error(), reasons) {
					t.Errorf("got %q, want the reasons %q", err, reasons)
				}
			})
		})
	}
}

// dropFirstDials makes the dials of the first member hang, as those of a dead host do.
func (s *site) dropFirstDials(t *testing.T) {
	dial := s.cfg.dialer
	s.cfg.dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr == "first:7070" {
			<-t.Context().Done()
			return nil, net.ErrClosed
		}
		return dial(ctx, network, addr)
	}
}

func TestRefusalDoesntWaitForDial(t *testing.T) {
	atSites(t, allForms[:1], func(t *testing.T, s *site) {
		s.dropFirstDials(t)
		s.members[1].answer.Store(trouble(403, op.Denied, op.Refused))

		began := time.Now()
		err := s.within(time.Minute, writeRequest("k"))
		if took := time.Since(began); !isCode(err, op.Denied) || took != hedgeDelay {
			t.Errorf("got %v after %v, want the refusal after %v", err, took, hedgeDelay)
		}
	})
}

func TestCancelledWriteAtSecondEndpoint(t *testing.T) {
	atSites(t, allForms[:1], func(t *testing.T, s *site) {
		s.dropFirstDials(t)
		s.members[1].answer.Store(answerAfter(time.Hour))

		for range 20 { // either attempt may end first
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(time.Second, cancel)
			if _, err := s.Do(ctx, writeRequest("k")); !isCode(err, op.OutcomeUnknown) {
				t.Fatalf("got %v, want an unknown outcome", err)
			}
		}
	})
}
