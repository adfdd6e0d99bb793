package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

// failover kills the leader again and again, while a client writes at another member.
func (b *bench) failover() error {
	for _, name := range b.among(peers) {
		l, err := b.endLeaders(name, syscall.SIGKILL)
		if err != nil {
			return err
		}
		b.report.add("leader killed: median gap", "ms", goal{20, ""}, name, millis(l.gaps.quantile(.5)))
		b.report.add("leader killed: worst gap", "ms", goal{50, ""}, name, millis(l.gaps.quantile(1)))
		if strings.HasPrefix(name, "coord") {
			b.report.add("leader killed: median time for its process to end", "ms", goal{}, name, millis(l.exits.quantile(.5)))
		}
	}
	return nil
}

// handover is failover for a planned stop.
func (b *bench) handover() error {
	for _, name := range b.among("") {
		l, err := b.endLeaders(name, syscall.SIGTERM)
		if err != nil {
			return err
		}
		if l.failed > 0 {
			b.report.failures = append(b.report.failures, fmt.Sprintf("leader stopped, %s: %d writes", name, l.failed))
		}
		b.report.add("leader stopped: median gap", "ms", goal{}, name, millis(l.gaps.quantile(.5)))
		b.report.add("leader stopped: worst gap", "ms", goal{50, ""}, name, millis(l.gaps.quantile(1)))
	}
	return nil
}

// leaderLosses describes what the ends of leaders have cost.
type leaderLosses struct {
	gaps   result // for each leader, the longest time between two acknowledged writes
	exits  result // the time until the process had ended; the kernel closes its sockets only after it has freed the memory
	failed int    // writes that had to be sent again
}

func (b *bench) endLeaders(name string, by syscall.Signal) (l leaderLosses, err error) {
	s, err := b.start(name, 3)
	if err != nil {
		return l, err
	}
	defer s.stop()
	for range b.failures {
		if err := s.endLeader(by, &l); err != nil {
			return l, fmt.Errorf("failover of %s: %w", name, err)
		}
	}
	return l, nil
}

// endLeader sends a signal to the leader. Afterwards, all members serve again.
func (s *server) endLeader(by syscall.Signal, l *leaderLosses) error {
	leader, err := leading(s.members)
	if err != nil {
		return err
	}
	i := slices.Index(s.members, leader)
	writer, probe := retrying{to: s.members[(i+1+rand.N(2))%3]}, retrying{to: leader}
	defer writer.close()
	defer probe.close()
	if err := writer.do(opSet, 0); err != nil {
		return err
	}
	var dead atomic.Int64 // after this time
	time.AfterFunc(100*time.Millisecond+rand.N(100*time.Millisecond), func() {
		start := time.Now()
		s.end(i, by)
		dead.Store(int64(time.Since(start)))
	})
	var gap time.Duration
	for last := false; !last; {
		last = dead.Load() > 0
		start := time.Now()
		if err := writer.do(opSet, 0); err != nil {
			return err
		}
		gap = max(gap, time.Since(start))
	}
	l.gaps.waits, l.exits.waits = append(l.gaps.waits, gap), append(l.exits.waits, time.Duration(dead.Load()))
	l.failed += writer.failed
	if err := s.restart(i); err != nil {
		return err
	}
	defer time.Sleep(500 * time.Millisecond) // until the members have connected to each other
	return probe.do(opSet, 0)
}

// retrying is a client that connects again after an error.
type retrying struct {
	to     system
	c      conn
	failed int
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
		late := time.AfterFunc(patience, r.c.close)
		err = once(r.c, o, i)
		if late.Stop(); err == nil {
			return nil
		}
		r.failed++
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
