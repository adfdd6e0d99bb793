package coord

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/op"
)

// balancer is one address in front of a fake service. Its methods are for the goroutine of the test.
type balancer struct {
	s *service

	mu    sync.Mutex
	links []*balancedLink
	dials int
	next  func(dial int) fate

	other func(addr string) fate // of endpoints other than the balancer; by default, they are out of reach
}

// fate is what becomes of a new connection.
type fate struct {
	member    string
	handshake time.Duration
	underWay  bool // the first bytes of the handshake come at once
	mute      bool // it gets no response after the handshake
	cutOff    bool // it gets responses only to pings
	err       error
}

var (
	deadMember = fate{handshake: time.Hour}
	stuck      = fate{handshake: time.Hour, underWay: true} // a proxy has begun the handshake for a dead member
)

type balancedLink struct {
	transport
	b *balancer
	fate
	pong time.Duration
}

func (l *balancedLink) member() string { return l.fate.member }

func (l *balancedLink) state() balancedLink {
	l.b.mu.Lock()
	defer l.b.mu.Unlock()
	return *l
}

func (l *balancedLink) write(m []byte, limit time.Duration) error {
	if now := l.state(); now.mute || now.cutOff {
		return nil
	}
	return l.transport.write(m, limit)
}

func (l *balancedLink) ping(limit time.Duration) error {
	if now := l.state(); !now.mute {
		time.AfterFunc(now.pong, func() { l.transport.ping(limit) })
	}
	return nil
}

func behindBalancer(t *testing.T) (*balancer, *Client) {
	b := &balancer{s: newService(1), next: func(int) fate { return fate{member: "n1"} }}
	c := b.s.client()
	t.Cleanup(func() { c.Close() })
	c.cfg.dial = b.dial
	return b, c
}

func (b *balancer) dial(ctx context.Context, to target, alive func(int)) (transport, error) {
	f := deadMember
	b.mu.Lock()
	if to.Host == "fake" {
		b.dials++
		f = b.next(b.dials)
	} else if b.other != nil {
		f = b.other(to.addr)
	}
	b.mu.Unlock()

	if f.underWay {
		alive(1)
	}
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(f.handshake):
	}
	if f.err != nil {
		return nil, f.err
	}

	inner, err := b.s.dial(ctx, to, alive)
	l := &balancedLink{transport: inner, b: b, fate: f}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.links = append(b.links, l)
	return l, err
}

// fault changes the open connections and the fate of new ones, which it counts from 1.
func (b *balancer) fault(open func(*balancedLink), next func(dial int) fate) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, l := range b.links {
		open(l)
	}
	b.dials, b.next = 0, next
}

func (b *balancer) dialed() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.dials
}

// elsewhere sets the fate of connections that don't go to the balancer.
func (b *balancer) elsewhere(other func(addr string) fate) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.other = other
}

// addEndpoint gives the client a list of endpoints, where it has only the balancer.
func addEndpoint(t *testing.T, c *Client, host string) {
	c.cfg.finder.configured = append(c.cfg.finder.configured, must(endpoint.Parse(host, false))(t))
}

// wantNinthDial checks that s is confirmed again before coord lock would stop its job.
func (b *balancer) wantNinthDial(t *testing.T, s *Session) {
	t.Helper()
	until := s.ValidUntil()
	time.Sleep(time.Until(until) - s.TTL()/3)
	if !s.ValidUntil().After(until) {
		t.Errorf("the session isn't confirmed after %d dials, want it at the ninth", b.dialed())
	}
}

func muteLink(l *balancedLink) { l.mute = true }

func watchRoot(t *testing.T, at *tree) {
	go func() {
		for range at.Watch(t.Context(), "/") {
		}
	}()
	synctest.Wait()
}

// Whenever its member dies, a session gets nine dials before coord lock would stop its job. If one
// of three members is dead, all of them fail once in 19,683 times.
func TestBalancerWithDeadMember(t *testing.T) {
	for i := range 48 {
		synctest.Test(t, func(t *testing.T) {
			b, c := behindBalancer(t)
			s := must(c.Session(t.Context()))(t)
			for j := range i % 2 * maxLearned {
				c.cfg.finder.learn([]string{fmt.Sprint("pod", j)})
			}
			if i%4 < 2 {
				watchRoot(t, &s.tree)
			}
			time.Sleep(time.Minute + time.Duration(i/4)*260*time.Millisecond + time.Millisecond)

			b.fault(muteLink, func(dial int) fate {
				if dial == 9 {
					return fate{member: "n2"}
				}
				return deadMember
			})
			until := s.ValidUntil()
			time.Sleep(time.Until(until) - s.TTL()/3)
			if !s.ValidUntil().After(until) {
				t.Errorf("case %d: the session isn't confirmed after %d dials, want it at the ninth", i, b.dialed())
			}
		})
	}
}

// With a long election timeout, a member that is cut off sends its clients away too late.
func TestBalancerWithCutOffMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, c := behindBalancer(t)
		s := must(c.Session(t.Context()))(t)
		b.fault(func(l *balancedLink) { l.cutOff = true }, func(dial int) fate {
			if dial == 9 {
				return fate{member: "n2"}
			}
			return fate{member: "n1", cutOff: true}
		})

		b.wantNinthDial(t, s)
	})
}

func TestSlowMemberThatDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, c := behindBalancer(t)
		s := must(c.Session(t.Context()))(t)
		watchRoot(t, &s.tree)
		b.fault(func(l *balancedLink) { l.pong = 900 * time.Millisecond }, func(int) fate { return fate{member: "n1"} })
		time.Sleep(5 * time.Minute)

		b.fault(muteLink, func(int) fate { return deadMember })
		time.Sleep(time.Until(s.ValidUntil()) - s.TTL()/6)
		if b.dialed() < 7 {
			t.Errorf("%d dials before the end of its grants, want at least 7", b.dialed())
		}
	})
}

func TestSlowHandshakeGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, c := behindBalancer(t)
		s := must(c.Session(t.Context()))(t)
		b.fault((*balancedLink).close, func(int) fate { return fate{handshake: 4 * time.Second, underWay: true} })

		time.Sleep(6 * time.Second)
		if state := s.State(); state.Phase != Connected || b.dialed() > 2 {
			t.Errorf("after %d dials the session is %+v, want it connected after at most two", b.dialed(), state)
		}
	})
}

// The outage of a Client's watch doesn't use up the dials that a session needs to keep its grants.
func TestSessionHasItsOwnDials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, c := behindBalancer(t)
		watchRoot(t, &c.tree)
		b.fault(muteLink, func(int) fate { return deadMember })
		time.Sleep(time.Minute)
		b.fault(func(*balancedLink) {}, func(int) fate { return fate{member: "n1"} })
		time.Sleep(6 * time.Second)

		s := must(c.Session(t.Context()))(t)
		sessions := b.links[len(b.links)-1]
		b.fault(func(l *balancedLink) { l.mute = l == sessions }, func(dial int) fate {
			if dial == 9 {
				return fate{member: "n2"}
			}
			return deadMember
		})

		b.wantNinthDial(t, s)
	})
}

// A silent address delays one connection, and not each second one.
func TestOvertakenAddressComesLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, c := behindBalancer(t)
		addEndpoint(t, c, "healthy")
		b.elsewhere(func(string) fate { return fate{member: "n2"} })
		b.fault(muteLink, func(int) fate { return deadMember })

		for range 20 {
			e := newEngine(t.Context(), c.cfg, nil)
			if err := e.join(t.Context()); err != nil {
				t.Fatal(err)
			}
			e.close()
		}
		if b.dialed() != 1 {
			t.Errorf("20 connections dialed the silent address %d times, want once", b.dialed())
		}
	})
}

// While the balancer is down, a member that the client has learned of refuses it during an
// election. Redials of the balancer must not keep the client from asking that member again.
func TestLearnedMemberIsTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, c := behindBalancer(t)
		s := must(c.Session(t.Context()))(t)
		c.cfg.finder.learn([]string{"pod"})

		elected := time.Now().Add(time.Second)
		b.elsewhere(func(string) fate {
			if time.Now().Before(elected) {
				return fate{err: op.Errorf(op.NoQuorum, "there is no leader")}
			}
			return fate{member: "n2"}
		})
		b.fault((*balancedLink).close, func(int) fate { return deadMember })

		time.Sleep(4 * time.Second)
		if state := s.State(); state.Phase != Connected {
			t.Errorf("after %d dials of the balancer the session is %+v, want it connected", b.dialed(), state)
		}
	})
}

// A proxy may begin the handshake for a dead member. With a list of endpoints, there are no redials
// that could have slowed it down, so it must not delay the next round.
func TestStuckHandshakeInList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, c := behindBalancer(t)
		addEndpoint(t, c, "restarting")
		s := must(c.Session(t.Context()))(t)

		restarted := time.Now().Add(time.Second)
		b.elsewhere(func(string) fate {
			if time.Now().Before(restarted) {
				return fate{err: errDown}
			}
			return fate{member: "n2"}
		})
		b.fault((*balancedLink).close, func(int) fate { return stuck })

		time.Sleep(4 * time.Second)
		if state := s.State(); state.Phase != Connected {
			t.Errorf("the session is %+v, want it connected in the second round", state)
		}
	})
}

// An outage has spent the session's dials. A stuck handshake then must not get more time, because
// no redial runs beside it.
func TestStuckHandshakeAfterOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, c := behindBalancer(t)
		s := must(c.Session(t.Context()))(t)
		back := time.Now().Add(7 * time.Second)
		b.fault((*balancedLink).close, func(int) fate {
			if time.Now().Before(back) {
				return deadMember
			}
			return fate{member: "n1"}
		})
		time.Sleep(12 * time.Second)

		b.fault((*balancedLink).close, func(dial int) fate {
			if dial == 1 {
				return stuck
			}
			return fate{member: "n2"}
		})
		time.Sleep(4 * time.Second)
		if state := s.State(); state.Phase != Connected {
			t.Errorf("the session is %+v, want it connected in the second round", state)
		}
	})
}

// net.Dialer gives each address of a name a part of the time until the deadline. With a later
// deadline than the limit, a silent first address would take all the time.
func TestDialerGetsTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, c := behindBalancer(t)
		c.cfg.dial = func(ctx context.Context, to target, alive func(int)) (transport, error) {
			if deadline, _ := ctx.Deadline(); time.Until(deadline) != dialTime {
				t.Errorf("the deadline of a dial is in %v, want %v", time.Until(deadline), dialTime)
			}
			return b.dial(ctx, to, alive)
		}
		must(c.Session(t.Context()))(t)
	})
}

// In a process with a low CPU limit, redials would make the handshakes of all its sessions time
// out. Its timers are late.
func TestStarvedProcessDoesntRedial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, c := behindBalancer(t)
		must(c.Session(t.Context()))(t)
		b.fault(func(*balancedLink) {}, func(int) fate { return deadMember })

		timer := make(chan time.Time)
		d := c.e.newDials(t.Context(), c.cfg.finder.round(t.Context(), ""), hedgeDelay)
		d.redial, d.needed = timer, func() bool { return true }
		go func() {
			d.next()
			d.close()
		}()

		time.Sleep(time.Second)
		for i, lateness := range []time.Duration{2 * maxLateness, 0} {
			timer <- time.Now().Add(-lateness)
			synctest.Wait()
			if b.dialed() != i+1 {
				t.Errorf("%d dials after a timer that is %v late, want %d", b.dialed(), lateness, i+1)
			}
		}
		time.Sleep(dialTime)
	})
}

func TestGreetingThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, c := behindBalancer(t)
		s := must(c.Session(t.Context()))(t)
		b.fault((*balancedLink).close, func(dial int) fate { return fate{mute: dial <= 3} })
		time.Sleep(7 * time.Second)
		if state := s.State(); state.Phase != Connected || b.dialed() != 4 {
			t.Errorf("after %d dials the session is %+v, want it connected by the fourth", b.dialed(), state)
		}

		b.fault(func(*balancedLink) {}, func(int) fate { return fate{mute: true} })
		ctx, cancel := context.WithTimeout(t.Context(), 9*time.Second)
		defer cancel()
		if _, err := c.Session(ctx); err == nil || b.dialed() != 1 {
			t.Errorf("opening a session: %v after %d greetings, want only one, because each opens a session", err, b.dialed())
		}
	})
}

func TestDialsOfOneEndpoint(t *testing.T) {
	cut := (*balancedLink).close
	slow := func(l *balancedLink) { l.pong = 1200 * time.Millisecond }
	for name, x := range map[string]struct {
		open           func(*balancedLink)
		next           fate
		dials, reopens int // in five minutes
	}{
		"healthy":        {func(*balancedLink) {}, fate{}, 0, 0},
		"slow member":    {slow, fate{member: "n1"}, 21, 0},
		"slow link":      {slow, fate{member: "n2", handshake: 2400 * time.Millisecond}, 21, 0},
		"slow handshake": {cut, fate{handshake: 2400 * time.Millisecond}, 3, 1},
		"silent outage":  {muteLink, deadMember, 100, 0},
		"refused":        {cut, fate{err: errDown}, 330, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, c := behindBalancer(t)
			watchRoot(t, &c.tree)
			time.Sleep(time.Second)
			b.fault(x.open, func(int) fate { return x.next })
			time.Sleep(5 * time.Minute)

			reopens := int(c.cfg.counters.connections.Load()) - 1
			t.Logf("%s: %d dials", name, b.dialed())
			if b.dialed() > x.dials || reopens != x.reopens {
				t.Errorf("%s: %d dials and %d new connections, want at most %d, and %d", name, b.dialed(), reopens, x.dials, x.reopens)
			}
		})
	}
}
