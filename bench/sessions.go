package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// sessionTimeout is the timeout of idle sessions and leases. Each sends a keep-alive after a third of it.
const sessionTimeout = 30 * time.Second

// idler is a system with sessions that have their own connection.
type idler interface {
	idle(i int, timeout time.Duration) (idleSession, error)
}

// idleSession is an idle session. ping sends a keep-alive, and receive waits for the answer.
type idleSession interface {
	ping() error
	receive() error
	close()
}

// leaser is a system with sessions that need no connection. lease opens n of them, and returns a function that keeps
// them alive.
type leaser interface {
	lease(n int) (keep func(until time.Time) error, stop func(), err error)
}

// idleSessions prints the cost of an idle session, with and without its own connection. Each is measured with a new
// server.
func (o *options) idleSessions(dir string) error {
	t := newTable(o.markdown, "goal", fmt.Sprintf("%d of", o.sessions), "system", "memory each", "CPU of a core")
	for _, kind := range []string{"sessions on their own connections", "leases without connections"} {
		for name := range strings.SplitSeq(o.systems, ",") {
			if err := o.idle(t, kind, name, dir); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		t.flush()
	}
	return nil
}

func (o *options) idle(t *table, kind, name, dir string) error {
	s, err := start(name, o.binaries[name], dir, 1)
	if err != nil {
		return err
	}
	defer s.stop()
	before := s.resident()
	var keep func(time.Time) error
	var stop func()
	switch x := s.system.(type) {
	case idler:
		if kind[0] == 's' {
			keep, stop, err = connections(x, o.sessions)
			break
		}
		l, ok := x.(leaser)
		if !ok {
			return nil
		}
		keep, stop, err = l.lease(o.sessions)
	case leaser:
		if kind[0] == 's' {
			return nil
		}
		keep, stop, err = x.lease(o.sessions)
	}
	if err != nil {
		return err
	}
	defer stop()
	fmt.Fprintf(os.Stderr, "%s %s, %s: open\n", sessionsGoal, kind, name)
	if err := keep(time.Now().Add(sessionTimeout / 3)); err != nil { // wait until the effects of opening them are over
		return err
	}
	cpu, begin := s.cpu(), time.Now()
	if err := keep(begin.Add(2 * sessionTimeout / 3)); err != nil {
		return err
	}
	spent := (s.cpu() - cpu).Seconds() / time.Since(begin).Seconds() * 100
	t.row(sessionsGoal, kind, name, fmt.Sprintf("%.1f KiB", float64(s.resident()-before)/1024/float64(o.sessions)), fmt.Sprintf("%.1f %%", spent))
	return nil
}

func connections(x idler, n int) (keep func(time.Time) error, stop func(), err error) {
	sessions := make([]idleSession, n)
	for i := range sessions {
		if sessions[i], err = x.idle(i, sessionTimeout); err != nil {
			return nil, nil, fmt.Errorf("session %d: %w", i, err)
		}
	}
	stop = func() {
		for _, s := range sessions {
			s.close()
		}
	}
	return func(until time.Time) error { return keepAlive(sessions, sessionTimeout/3, until) }, stop, nil
}

// keepAlive sends one keep-alive for each session in every period, spread over the period.
func keepAlive(sessions []idleSession, period time.Duration, until time.Time) error {
	const together = 200 // an answer may take two ticks of the leader
	groups := (len(sessions) + together - 1) / together
	for due := time.Now(); due.Before(until); {
		for group := range slices.Chunk(sessions, together) {
			for _, s := range group {
				if err := s.ping(); err != nil {
					return err
				}
			}
			for _, s := range group {
				if err := s.receive(); err != nil {
					return err
				}
			}
			due = due.Add(period / time.Duration(groups))
			time.Sleep(time.Until(due))
		}
	}
	return nil
}

// httpLease is a lease whose keep-alives use a shared connection.
type httpLease struct {
	*webConn
	ID, Secret string
}

func (l *httpLease) ping() error {
	fmt.Fprintf(l.out, "PUT /v1/leases/%s/keepalive HTTP/1.1\r\n%s\r\nCoord-Session-Secret: %s\r\nContent-Length: 0\r\n\r\n", l.ID, l.headers, l.Secret)
	return l.flush()
}

func (l *httpLease) open() error {
	body := fmt.Sprintf(`{"ttl":"%v"}`, sessionTimeout)
	fmt.Fprintf(l.out, "POST /v1/leases HTTP/1.1\r\n%s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", l.headers, len(body), body)
	if err := l.flush(); err != nil {
		return err
	}
	resp, err := http.ReadResponse(l.in, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, l); err != nil || l.ID == "" {
		return fmt.Errorf("couldn't keep a lease alive: %s: %s", resp.Status, text)
	}
	return nil
}

// leaseConns is the number of connections that the leases share.
const leaseConns = 200

func (s *service) lease(n int) (keep func(time.Time) error, stop func(), err error) {
	conns := make([]*webConn, leaseConns)
	for i := range conns {
		c, err := dialWeb(s)
		if err != nil {
			return nil, nil, err
		}
		conns[i] = c.(*webConn)
	}
	all := make([]idleSession, n)
	for i := range all {
		l := &httpLease{webConn: conns[i%len(conns)]}
		if err := l.open(); err != nil {
			return nil, nil, fmt.Errorf("lease %d: %w", i, err)
		}
		all[i] = l
	}
	stop = func() {
		for _, c := range conns {
			c.close()
		}
	}
	return func(until time.Time) error { return keepAlive(all, sessionTimeout/3, until) }, stop, nil
}

// lease uses the keep-alives of etcd's client, which it sends after a third of the timeout.
func (e *etcd) lease(n int) (keep func(time.Time) error, stop func(), err error) {
	const clients = 20
	ctx, cancel := context.WithCancel(context.Background())
	errs := make(chan error, clients)
	var all []*clientv3.Client
	stop = func() {
		cancel()
		for _, c := range all {
			c.Close()
		}
	}
	for range clients {
		c, err := e.client()
		if err != nil {
			return nil, stop, err
		}
		all = append(all, c)
		go func() { errs <- grant(ctx, c, n/clients) }()
	}
	for range clients {
		if err := <-errs; err != nil {
			return nil, stop, err
		}
	}
	return func(until time.Time) error { time.Sleep(time.Until(until)); return nil }, stop, nil
}

// grant opens leases, which the client keeps alive.
func grant(ctx context.Context, c *clientv3.Client, n int) error {
	for range n {
		l, err := c.Grant(ctx, int64(sessionTimeout/time.Second))
		if err != nil {
			return err
		}
		alive, err := c.KeepAlive(ctx, l.ID)
		if err != nil {
			return err
		}
		go func() {
			for range alive {
			}
		}()
	}
	return nil
}
