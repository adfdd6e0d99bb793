package main

import (
	"errors"
	"fmt"
	"sync"
	"time"
)

// sessionTimeout is the timeout of idle sessions and leases. Each sends a keep-alive after a third of it.
const sessionTimeout = 30 * time.Second

// idler is a system with sessions that have their own connection.
type idler interface {
	idle(i int, timeout time.Duration) (idleSession, error)
}

// idleSession is an idle session. ping sends a keep-alive, and receive waits for the response.
type idleSession interface {
	ping() error
	receive() error
	close()
}

// leaser is a system with sessions that need no connection.
type leaser interface {
	lease(n int) (held, error)
}

// held are open sessions or leases.
type held struct {
	keep func(until time.Time) error // sends their keep-alives
	rush func(time.Duration) result  // sends keep-alives as fast as possible; nil for leases, where no Java takes part
	stop func()
}

// idleSessions measures the cost of an idle session, with and without its own connection. Each gets a new server.
func (b *bench) idleSessions() (err error) {
	for _, name := range b.among("zookeeper,coord-tls,coord-zk") {
		err = errors.Join(err, b.idle(name, "idle session", func(s system) (held, error) { return connections(s.(idler), b.sessions) }))
	}
	for _, name := range b.among("etcd") {
		err = errors.Join(err, b.idle(name, "lease", func(s system) (held, error) { return s.(leaser).lease(b.sessions) }))
	}
	for _, name := range b.among("") {
		err = errors.Join(err, b.idle(name, "lease with its own requests", func(s system) (held, error) {
			return s.(*service).leases(b.sessions, singleLeaseConns, keepEach)
		}))
	}
	return err
}

func (b *bench) idle(name, kind string, open func(system) (held, error)) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("%s, %s: %w", kind, name, err)
		}
	}()
	s, err := b.start(name, 1)
	if err != nil {
		return err
	}
	defer b.stop(s)
	before, n := s.resident(), float64(b.sessions)
	h, err := open(s.system)
	if err != nil {
		return err
	}
	defer h.stop()
	if err := h.keep(time.Now().Add(sessionTimeout / 3)); err != nil { // until the effects of opening them are over
		return err
	}
	b.report.add(kind+": memory", "KiB", name, float64(s.resident()-before)/1024/n) // without the garbage of the warm-up
	if h.rush != nil {
		if last := b.warmUp(name, h.rush); last.errors > 0 {
			return last.err()
		}
	}
	cpu, begin := s.cpu(), time.Now()
	if err := h.keep(begin.Add(sessionTimeout / 3)); err != nil {
		return err
	}
	b.report.add(kind+": CPU each second", "µs", name, (s.cpu()-cpu).Seconds()/time.Since(begin).Seconds()*1e6/n)
	b.profile(s, kind, func(d time.Duration) { h.keep(time.Now().Add(d)) })
	return nil
}

func connections(x idler, n int) (held, error) {
	sessions := make([]idleSession, n)
	var wg sync.WaitGroup
	errs := make([]error, 8) // one at a time, the first sessions could expire before the last one is open
	for k := range errs {
		wg.Go(func() {
			for i := k; i < n && errs[k] == nil; i += len(errs) {
				var s idleSession
				s, errs[k] = x.idle(i, sessionTimeout)
				if errs[k] == nil {
					sessions[i] = s
				}
			}
		})
	}
	wg.Wait()
	stop := func() {
		for _, s := range sessions {
			if s != nil {
				s.close()
			}
		}
	}
	if err := errors.Join(errs...); err != nil {
		stop()
		return held{}, err
	}
	return held{
		keep: func(until time.Time) error { return keepAlive(sessions, sessionTimeout/3, until) },
		rush: func(d time.Duration) result { return rush(sessions, d) },
		stop: stop,
	}, nil
}

// rush sends a keep-alive for all sessions at once, again and again.
func rush(sessions []idleSession, d time.Duration) (r result) {
	for start := time.Now(); r.took < d; r.took = time.Since(start) {
		for _, step := range []func(idleSession) error{idleSession.ping, idleSession.receive} {
			for _, s := range sessions {
				if err := step(s); err != nil {
					return result{errors: 1, example: err}
				}
			}
		}
		r.ops += len(sessions)
	}
	return r
}

// keepAlive sends one keep-alive for each session in every period. They are spread evenly, like those of independent clients.
func keepAlive[S idleSession](sessions []S, period time.Duration, until time.Time) error {
	waiting := min(200, len(sessions)) // unanswered keep-alives; a response may take two ticks of the leader
	for due := time.Now(); due.Before(until); {
		for i := range len(sessions) + waiting {
			if i >= waiting {
				if err := sessions[i-waiting].receive(); err != nil {
					return err
				}
			}
			if i < len(sessions) {
				time.Sleep(time.Until(due))
				due = due.Add(period / time.Duration(len(sessions)))
				if err := sessions[i].ping(); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
