package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// failover kills the leader again and again, while a client writes at another member.
func (b *bench) failover() error {
	for _, name := range b.among(peers) {
		s, err := b.start(name, 3)
		if err != nil {
			return err
		}
		gaps := result{waits: make([]time.Duration, b.failures)}
		exits := result{waits: make([]time.Duration, b.failures)}
		for i := 0; i < b.failures && err == nil; i++ {
			gaps.waits[i], exits.waits[i], err = s.killLeader()
		}
		if s.stop(); err != nil {
			return fmt.Errorf("failover of %s: %w", name, err)
		}
		b.report.add("leader killed: median gap", "ms", goal{20, ""}, name, millis(gaps.quantile(.5)))
		b.report.add("leader killed: worst gap", "ms", goal{50, ""}, name, millis(gaps.quantile(1)))
		if strings.HasPrefix(name, "coord") {
			b.report.add("leader killed: median time for its process to end", "ms", goal{}, name, millis(exits.quantile(.5)))
		}
	}
	return nil
}

// killLeader returns the longest time between two acknowledged writes, and the time that the kernel took to end the
// process. It closes the sockets, by which the others notice, only after it has freed the memory. Afterwards, all members serve again.
func (s *server) killLeader() (gap, exit time.Duration, err error) {
	leader, err := leading(s.members)
	if err != nil {
		return 0, 0, err
	}
	i := slices.Index(s.members, leader)
	writer, probe := retrying{to: s.members[(i+1+rand.N(2))%3]}, retrying{to: leader}
	defer writer.close()
	defer probe.close()
	if err := writer.do(opSet, 0); err != nil {
		return 0, 0, err
	}
	var dead atomic.Int64 // after this time
	time.AfterFunc(100*time.Millisecond+rand.N(100*time.Millisecond), func() {
		start := time.Now()
		s.kill(i)
		dead.Store(int64(time.Since(start)))
	})
	for last := false; !last; {
		last = dead.Load() > 0
		start := time.Now()
		if err := writer.do(opSet, 0); err != nil {
			return 0, 0, err
		}
		gap = max(gap, time.Since(start))
	}
	if err := s.restart(i); err != nil {
		return 0, 0, err
	}
	defer time.Sleep(500 * time.Millisecond) // until the members have connected to each other
	return gap, time.Duration(dead.Load()), probe.do(opSet, 0)
}

// retrying is a client that connects again after an error.
type retrying struct {
	to system
	c  conn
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
