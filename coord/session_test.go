package coord

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// A broken connection suspends the session. The client gives it up exactly when 99% of its timeout have passed since it sent
// the last confirmed keep-alive.
func TestSessionLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(1)
		c := s.client()
		defer c.Close()
		ses := must(c.Session(t.Context()))(t)
		opened := time.Now()
		if st := <-ses.States(); st.Phase != Connected {
			t.Errorf("at first it is %s", st.Phase)
		}
		time.Sleep(time.Minute) // pings go every 3 s
		synctest.Wait()
		proven := opened.Add(time.Minute + s.ttl - s.ttl/driftShare)
		if !ses.ValidUntil().Equal(proven) {
			t.Errorf("it is valid until %v after opening", ses.ValidUntil().Sub(opened))
		}
		s.set(func() { s.down = true })
		s.cut()
		synctest.Wait()
		if st := <-ses.States(); st.Phase != Suspended || !st.Until.Equal(proven) || st.Err == nil {
			t.Errorf("without a connection it is %+v", st)
		}
		time.Sleep(time.Until(proven) - time.Nanosecond)
		synctest.Wait()
		if ses.Context().Err() != nil {
			t.Error("it is given up while it is known to live")
		}
		time.Sleep(time.Nanosecond)
		synctest.Wait()
		if !errors.Is(context.Cause(ses.Context()), ErrSessionExpired) {
			t.Errorf("it is not given up when it can't be proven alive: %v", context.Cause(ses.Context()))
		}
		if st, ok := <-ses.States(); st.Phase != Lost || !ok {
			t.Errorf("at last it is %s", st.Phase)
		}
		if _, ok := <-ses.States(); ok {
			t.Error("there are states after it is lost")
		}
		_, err := ses.Create(t.Context(), "/late", nil)
		if e := (*Error)(nil); !errors.Is(err, ErrSessionExpired) || !errors.As(err, &e) || e.Outcome != Refused {
			t.Errorf("a call afterwards: %v", err)
		}
	})
}

// A connection doesn't keep a session valid unless a leader confirms the keep-alives.
func TestSessionUnconfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(1)
		c := s.client()
		defer c.Close()
		ses := must(c.Session(t.Context()))(t)
		<-ses.States()
		s.set(func() { s.silent = true })
		start := time.Now()
		if st := <-ses.States(); st.Phase != Suspended {
			t.Errorf("it is %s", st.Phase)
		}
		<-ses.Context().Done()
		if got, want := time.Since(start), s.ttl-s.ttl/driftShare; got != want {
			t.Errorf("it was given up after %s, not %s", got, want)
		}
	})
}

// A session survives a short loss of its connection, and sends the requests that were made in the meantime.
func TestSessionResumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(1)
		c := s.client()
		defer c.Close()
		ses := must(c.Session(t.Context()))(t)
		id := ses.ID()
		<-ses.States()
		s.set(func() { s.down = true })
		s.cut()
		<-ses.States()
		done := make(chan error, 1)
		go func() {
			_, err := ses.Create(t.Context(), "/meanwhile", nil)
			done <- err
		}()
		time.Sleep(8 * time.Second)
		s.set(func() { s.down = false })
		if err := <-done; err != nil {
			t.Error(err)
		}
		if st := <-ses.States(); st.Phase != Connected || ses.ID() != id {
			t.Errorf("it is %s, %s", ses.ID(), st.Phase)
		}
		if count(s.paths(), "/meanwhile") != 1 {
			t.Error("the write was not done once")
		}
	})
}

// After an outage, the session counts as confirmed only from its first attempt to reconnect. The client therefore sends a
// keep-alive as soon as a member answers.
func TestSessionConfirmedAfterOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(1)
		c := s.client()
		defer c.Close()
		ses := must(c.Session(t.Context()))(t)
		<-ses.States()
		s.set(func() { s.silent = true })
		s.cut()
		<-ses.States()
		time.Sleep(10 * time.Second)
		s.set(func() { s.silent = false })
		if st := <-ses.States(); st.Phase != Connected {
			t.Fatalf("it is %s", st.Phase)
		}
		synctest.Wait()
		if left, want := time.Until(ses.ValidUntil()), s.ttl-s.ttl/driftShare; left != want {
			t.Errorf("once it is back it is valid for %s, not %s", left, want)
		}
	})
}

// The time for which the machine sleeps counts against the session, although the monotonic clock stops.
func TestSessionSleeps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(1)
		c := s.client()
		defer c.Close()
		ses := must(c.Session(t.Context()))(t)
		s.asleep.Store(int64(s.ttl / 2))
		if left, want := time.Until(ses.ValidUntil()), s.ttl/2-s.ttl/driftShare; left != want {
			t.Errorf("after half its time it is valid for %s, not %s", left, want)
		}
		s.set(func() { s.silent = true })
		s.asleep.Add(int64(s.ttl))
		time.Sleep(s.ttl / pingsPerTTL)
		synctest.Wait()
		if !errors.Is(context.Cause(ses.Context()), ErrSessionExpired) {
			t.Errorf("it isn't given up: %v", context.Cause(ses.Context()))
		}
	})
}

// A session that the service has ended is lost at once.
func TestSessionEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(1)
		c := s.client()
		defer c.Close()
		ses := must(c.Session(t.Context()))(t)
		s.set(func() {
			s.ended = true
			for l := range s.conns {
				l.send(&frame.SessionEnded{Session: s.session, Err: &op.Error{Code: op.SessionExpired, Outcome: op.Decided}})
			}
		})
		synctest.Wait()
		if !errors.Is(context.Cause(ses.Context()), ErrSessionExpired) {
			t.Errorf("%v", context.Cause(ses.Context()))
		}
		if err := ses.Close(t.Context()); err != nil {
			t.Errorf("closing what has ended: %v", err)
		}
	})
}

// If an abandoned attempt to connect has attached the session elsewhere, the client attaches it again.
func TestSessionSuperseded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(1)
		c := s.client()
		defer c.Close()
		ses := must(c.Session(t.Context()))(t)
		s.set(func() {
			s.epoch++
			for l := range s.conns {
				l.send(&frame.SessionEnded{Session: s.session, Err: op.Errorf(op.Superseded, "elsewhere")})
			}
		})
		must(ses.Create(t.Context(), "/x", nil))(t)
	})
}

// After a goaway, the client changes members once its requests in progress have been answered.
func TestGoaway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(1)
		c := s.client()
		defer c.Close()
		ses := must(c.Session(t.Context()))(t)
		s.set(func() {
			for l := range s.conns {
				l.send(&frame.Goaway{Reason: "draining"})
			}
		})
		synctest.Wait()
		must(ses.Create(t.Context(), "/x", nil))(t)
		s.set(func() {
			if s.hellos != 2 {
				t.Errorf("there were %d hellos", s.hellos)
			}
		})
	})
}

// The client leaves a member that refuses keep-alives, even without a goaway.
func TestRefusedKeepAlive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(1)
		c := s.client()
		defer c.Close()
		ses := must(c.Session(t.Context()))(t)
		s.set(func() {
			for l := range s.conns {
				l.send(&frame.Failed{ID: 99, Err: op.Errorf(op.Starting, "the disk is full")})
			}
		})
		synctest.Wait()
		must(ses.Create(t.Context(), "/x", nil))(t)
		s.set(func() {
			if s.hellos != 2 {
				t.Errorf("there were %d hellos", s.hellos)
			}
		})
	})
}

// While no member is reachable, calls end with their contexts, and the error has the cause.
func TestNobodyThere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(1)
		s.down = true
		c := s.client()
		defer c.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		start := time.Now()
		_, err := c.Get(ctx, "/x")
		if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, ErrTimeout) || time.Since(start) != 3*time.Second {
			t.Errorf("after %s: %v", time.Since(start), err)
		}
		if _, err := c.Session(ctx); err == nil {
			t.Error("a session of nobody")
		}
	})
}

// Close ends everything that waits.
func TestCloseEndsCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(1)
		s.down = true
		c := s.client()
		done := make(chan error, 2)
		go func() {
			_, err := c.Get(t.Context(), "/x")
			done <- err
		}()
		go func() {
			for _, err := range c.Watch(t.Context(), "/x") {
				done <- err
			}
		}()
		synctest.Wait()
		c.Close()
		for range 2 {
			if err := <-done; !errors.Is(err, ErrClosed) {
				t.Error(err)
			}
		}
		if _, err := c.Get(t.Context(), "/x"); !errors.Is(err, ErrClosed) {
			t.Error(err)
		}
	})
}

func TestLeaseProvesNothingByForgottenPings(t *testing.T) {
	var l sessionDeadline
	start := time.Now()
	l.begun(start, 10*time.Second)
	for i := range uint64(100) {
		l.sent(i+1, start.Add(time.Duration(i)*time.Second))
	}
	proven := l.until
	l.confirmed(1, 10*time.Second) // too long ago to be remembered
	l.confirmed(1000, 10*time.Second)
	if !l.until.Equal(proven) {
		t.Errorf("it is proven until %v", l.until.Sub(start))
	}
	l.confirmed(100, 20*time.Second)
	if got, want := l.until.Sub(start), 99*time.Second+20*time.Second-200*time.Millisecond; got != want {
		t.Errorf("it is proven until %v, not %v", got, want)
	}
}

// Whichever keep-alives, answers and connections are lost, ValidUntil is never later than the time at which the service may end the
// session. An attach that is repeated doesn't extend the session again.
func TestValidUntilIsSafe(t *testing.T) {
	for seed := range uint64(50) {
		synctest.Test(t, func(t *testing.T) {
			s, r := newService(seed), rand.New(rand.NewPCG(seed, 2))
			c := s.client()
			defer c.Close()
			ses := must(c.Session(t.Context()))(t)
			for step := 0; step < 100 && ses.Context().Err() == nil; step++ {
				s.set(func() {
					s.silent = r.IntN(3) == 0
					s.deaf = r.IntN(2) == 0
					s.down = r.IntN(10) == 0
				})
				if r.IntN(3) == 0 {
					s.cut()
				}
				time.Sleep(time.Duration(r.IntN(2000)) * time.Millisecond)
				synctest.Wait()
				until := ses.ValidUntil()
				s.set(func() {
					if until.After(s.expires) {
						t.Fatalf("seed %d, step %d: the client relies on the session for %v too long", seed, step, until.Sub(s.expires))
					}
				})
			}
		})
	}
}

// Close sends its request again after a refusal.
func TestCloseRefused(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			s := newService(seed)
			s.refuseBye = 70
			c := s.client()
			defer c.Close()
			if err := must(c.Session(t.Context()))(t).Close(t.Context()); err != nil {
				t.Error(err)
			}
			s.set(func() {
				if !s.ended {
					t.Error("the session is still open")
				}
			})
		})
	}
}

// A session survives a member that answers pings, but confirms no keep-alive.
func TestSessionLeavesDeafMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(1)
		c := s.client()
		defer c.Close()
		c.cfg.finder.configured = append(c.cfg.finder.configured, must(endpoint.Parse("other", false))(t))
		ses := must(c.Session(t.Context()))(t)
		time.Sleep(time.Minute)
		s.set(func() {
			for l := range s.conns {
				s.deafAt = l.addr
			}
		})
		time.Sleep(time.Minute)
		if state := ses.State(); state.Phase != Connected {
			t.Errorf("it is %+v", state)
		}
	})
}
