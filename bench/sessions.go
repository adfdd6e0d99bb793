package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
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

// idleSessions measures the cost of an idle session, with and without its own connection. Each gets a new server.
func (b *bench) idleSessions() (err error) {
	for _, name := range b.among("zookeeper") {
		err = errors.Join(err, b.idle(name, "idle session", 5, "zookeeper", func(s system) (keeper, func(), error) {
			return connections(s.(idler), b.sessions)
		}))
	}
	for _, name := range b.among("etcd") {
		err = errors.Join(err, b.idle(name, "lease", 1, "etcd", func(s system) (keeper, func(), error) { return s.(leaser).lease(b.sessions) }))
	}
	return err
}

// keeper keeps sessions alive.
type keeper = func(until time.Time) error

func (b *bench) idle(name, kind string, goalKiB float64, peer string, open func(system) (keeper, func(), error)) error {
	s, err := b.start(name, 1)
	if err != nil {
		return err
	}
	defer s.stop()
	before := s.resident()
	keep, stop, err := open(s.system)
	if err != nil {
		return err
	}
	defer stop()
	if err := keep(time.Now().Add(sessionTimeout / 3)); err != nil { // until the effects of opening them are over
		return err
	}
	cpu, begin := s.cpu(), time.Now()
	if err := keep(begin.Add(sessionTimeout / 3)); err != nil {
		return err
	}
	n := float64(b.sessions)
	b.report.add(kind+": memory", "KiB", goal{goalKiB, ""}, name, float64(s.resident()-before)/1024/n)
	b.report.add(kind+": CPU each second", "µs", goal{0.5, peer}, name, (s.cpu()-cpu).Seconds()/time.Since(begin).Seconds()*1e6/n)
	b.profile(s, kind, func() { keep(time.Now().Add(profileTime)) })
	return nil
}

func connections(x idler, n int) (keep keeper, stop func(), err error) {
	sessions := make([]idleSession, n)
	var wg sync.WaitGroup
	errs := make([]error, 8) // one at a time, the first sessions could expire before the last one is open
	for k := range errs {
		wg.Go(func() {
			for i := k; i < n && errs[k] == nil; i += len(errs) {
				sessions[i], errs[k] = x.idle(i, sessionTimeout)
			}
		})
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, nil, err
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

func (s *service) lease(n int) (keep keeper, stop func(), err error) {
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
func (e *etcd) lease(n int) (keep keeper, stop func(), err error) {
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
