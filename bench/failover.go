package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/coord-kv/coord/coord"
)

const (
	medianGap       = "leader killed: median gap"
	medianFrozenGap = "leader frozen: median gap"
)

// failover kills the leader again and again, while a client writes at another member.
func (b *bench) failover() error {
	for _, name := range b.among(peers + ",coord-zk") {
		l, err := b.endLeaders(name, syscall.SIGKILL, (*server).writerAtFollower)
		if err != nil {
			b.report.fail(err)
			continue
		}
		b.report.add(medianGap, "ms", name, millis(l.gaps.quantile(.5)))
		b.report.add("leader killed: worst gap", "ms", name, millis(l.gaps.quantile(1)))
		if strings.HasPrefix(name, "coord") {
			b.report.add("leader killed: median time for its process to end", "ms", name, millis(l.exits.quantile(.5)))
		}
	}
	return nil
}

// frozen stops the leader's process again and again, while a client writes at another member. As with a machine that has lost power,
// no connection closes. All clusters run at the same time: they mostly wait for timeouts, and ZooKeeper's are long.
func (b *bench) frozen() error {
	type run struct {
		*server
		row string
		leaderChanges
		err error
	}
	var runs []*run
	for _, roundTrip := range []time.Duration{0, 80 * time.Millisecond} {
		for _, name := range b.among(peers) {
			r := &run{row: "leader frozen"}
			if roundTrip == 0 {
				r.server, r.err = b.start(name, 3)
			} else {
				r.row += fmt.Sprintf(", %.0f ms between members", millis(roundTrip))
				r.server, r.err = b.startDistant(name)
			}
			if r.err != nil {
				return r.err
			}
			defer b.stop(r.server)
			if roundTrip > 0 {
				r.distance.Set(roundTrip)
			}
			runs = append(runs, r)
		}
	}
	var all sync.WaitGroup
	for _, r := range runs {
		all.Go(func() {
			for i := 0; i < b.freezes && r.err == nil; i++ {
				r.err = r.endLeader(syscall.SIGSTOP, (*server).writerAtFollower, &r.leaderChanges)
			}
		})
	}
	all.Wait()
	for _, r := range runs {
		if r.err != nil {
			b.report.fail(fmt.Errorf("%s, %s: %w", r.name(), r.row, r.err))
			continue
		}
		b.report.add(r.row+": median gap", "ms", r.name(), millis(r.gaps.quantile(.5)))
		b.report.add(r.row+": worst gap", "ms", r.name(), millis(r.gaps.quantile(1)))
	}
	return nil
}

// handover stops the leader with SIGTERM again and again, while a Go client that is connected to it writes. No write may fail.
func (b *bench) handover() error {
	for _, name := range b.among("") {
		l, err := b.endLeaders(name, syscall.SIGTERM, (*server).writerAtLeader)
		if err != nil {
			return err
		}
		b.report.add("leader stopped: median gap", "ms", name, millis(l.gaps.quantile(.5)))
		b.report.add("leader stopped: worst gap", "ms", name, millis(l.gaps.quantile(1)))
	}
	return nil
}

// leaderChanges has two times for each change of leader.
type leaderChanges struct {
	gaps  result // the longest time between two acknowledged writes
	exits result // until the process had ended; the kernel closes its sockets only after it has freed the memory
}

// writerFor connects a client. leader is an index into s.members.
type writerFor func(s *server, leader int) (write func() error, stop func(), err error)

func (s *server) writerAtFollower(leader int) (write func() error, stop func(), err error) {
	r := &retrying{to: s.members[(leader+1+rand.N(2))%3], slack: 2 * s.distance.RoundTrip()}
	return func() error { return r.do(opSet, 0) }, r.close, nil
}

func (s *server) writerAtLeader(leader int) (write func() error, stop func(), err error) {
	var endpoints []string
	for _, m := range s.members {
		endpoints = append(endpoints, m.(*service).scheme("http")+m.(*service).addr)
	}
	at := s.members[leader].(*service)
	var connected atomic.Bool
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		if !connected.Load() && addr != at.addr {
			return nil, errors.New("not the leader")
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	c, err := coord.Dial(context.Background(), coord.WithEndpoints(endpoints...), coord.WithDialer(dial), coord.WithTLS(at.tls), coord.WithToken(at.token))
	if err != nil {
		return nil, nil, err
	}
	connected.Store(true)
	return func() error {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		_, err := c.Set(ctx, key(0), newValue())
		return err
	}, func() { c.Close() }, nil
}

func (b *bench) endLeaders(name string, by syscall.Signal, connect writerFor) (l leaderChanges, err error) {
	s, err := b.start(name, 3)
	if err != nil {
		return l, err
	}
	defer b.stop(s)
	if err := b.warm(s, oneWriter); err != nil { // more writers would leave a long log for each restart
		return l, fmt.Errorf("%s: %w", name, err)
	}
	for range b.failures {
		if err := s.endLeader(by, connect, &l); err != nil {
			return l, fmt.Errorf("%s, after its leader was %s: %w", name, by, err)
		}
	}
	return l, nil
}

// endLeader sends a signal to the leader. Afterwards, all members serve again.
func (s *server) endLeader(by syscall.Signal, connect writerFor, l *leaderChanges) error {
	leader, err := leading(s.members)
	if err != nil {
		return err
	}
	i := slices.Index(s.members, leader)
	write, stop, err := connect(s, i)
	if err != nil {
		return err
	}
	defer stop()
	if err := write(); err != nil {
		return err
	}
	end, revive := func() error { return s.end(i, by) }, func() error { return s.restart(i) }
	if by == syscall.SIGSTOP {
		end, revive = func() error { return s.freeze(i) }, func() error { return s.cmds[i].Process.Signal(syscall.SIGCONT) }
	}
	var gap, exit time.Duration
	ended := make(chan error, 1)
	time.AfterFunc(100*time.Millisecond+rand.N(100*time.Millisecond), func() {
		start := time.Now()
		err := end()
		exit = time.Since(start)
		ended <- err
	})
	for last := false; !last && err == nil; {
		last = len(ended) > 0
		start := time.Now()
		err = write()
		gap = max(gap, time.Since(start))
	}
	if err := errors.Join(err, <-ended); err != nil {
		return err
	}
	l.gaps.waits, l.exits.waits = append(l.gaps.waits, gap), append(l.exits.waits, exit)
	if err := revive(); err != nil {
		return err
	}
	defer time.Sleep(500 * time.Millisecond) // until the members have connected to each other
	probe := retrying{to: leader, slack: 2 * s.distance.RoundTrip()}
	defer probe.close()
	return probe.do(opSet, 0)
}

// retrying is a client that connects again after an error.
type retrying struct {
	to    system
	slack time.Duration // is added to patience, for the way between members
	c     conn
}

// patience is the timeout of an attempt. It is short, because etcd doesn't answer a write that it has sent to a dead leader.
const patience = 250 * time.Millisecond

func (r *retrying) do(o operation, i int) (err error) {
	for start := time.Now(); time.Since(start) < time.Minute; time.Sleep(10 * time.Millisecond) {
		if r.c == nil {
			if r.c, err = r.to.(dialer).dial(0); err != nil {
				r.c = nil
				continue
			}
		}
		late := time.AfterFunc(patience+r.slack, r.c.close)
		err = once(r.c, o, i)
		late.Stop()
		if err == nil {
			return nil
		}
		r.close()
	}
	return err
}

func (r *retrying) close() {
	if r.c != nil {
		r.c.close()
		r.c = nil
	}
}

// once does one operation.
func once(c conn, o operation, i int) error { return errors.Join(c.send(o, i), c.flush(), c.receive()) }
