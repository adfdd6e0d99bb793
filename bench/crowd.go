package main

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"syscall"
	"time"
)

const (
	crowdID      = "many sessions"
	largestCrowd = 50_000
	crowdTimeout = 2 * time.Minute  // the first session gets no keep-alive until the last one is open
	crowdPeriod  = 10 * time.Second // between two keep-alives of a session
	crowdLoad    = 5000             // sets a second
)

// crowdSize returns the number of sessions. Each needs a file descriptor, and a server keeps some for itself.
func crowdSize() (int, error) {
	var limit syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)
	return int(min(largestCrowd, limit.Max/10*9)), err
}

// crowd measures a server with many sessions of ZooKeeper's protocol. Each has its own connection and an ephemeral node.
func (b *bench) crowd() error {
	n, err := crowdSize()
	if err != nil {
		return err
	}
	for _, name := range b.among("zookeeper") {
		if name != "coord" && name != "zookeeper" {
			continue
		}
		if failed := b.crowdOf(name, n); failed != nil {
			err = errors.Join(err, fmt.Errorf("%d sessions, %s: %w", n, name, failed))
		}
	}
	return err
}

func (b *bench) crowdOf(name string, n int) error {
	system := name
	if name != "zookeeper" {
		system = portSystem
	}
	s, err := b.start(system, 1)
	if err != nil {
		return err
	}
	defer b.stop(s)
	add := func(what, unit string, value float64) {
		b.report.add(number(float64(n))+" sessions: "+what, unit, name, value)
	}
	z, ok := s.system.(*zookeeper)
	if !ok {
		z = &s.system.(*zkPort).zookeeper
	}
	sessions, conns := make([]zkSession, n), make([]*zkConn, n)
	defer closeAll(conns)
	err = connectAll(z, sessions, conns, func(c *zkConn, path string) { c.create(path, nil, 1) })
	if err != nil {
		return err
	}
	add("memory", "MiB", float64(s.resident()>>20))

	sets := workload{op: opSet, conns: 16, window: 16, nodes: keys}
	if err := b.warm(s, sets); err != nil {
		return err
	}
	kept := make(chan error)
	go func() { kept <- keepAlive(conns, crowdPeriod, time.Now().Add(crowdPeriod)) }()
	r, _ := openLoop(z, sets, crowdLoad, crowdPeriod-time.Second, func() bool { return false })
	if err := errors.Join(<-kept, r.err()); err != nil {
		return err
	}
	add(fmt.Sprintf("p99 of %s sets a second", number(crowdLoad)), "ms", millis(r.quantile(.99)))

	s.kill(0)
	closeAll(conns)
	start := time.Now()
	if err := s.restart(0); err != nil {
		return err
	}
	if err := connectAll(z, sessions, conns, (*zkConn).get); err != nil {
		return err
	}
	add("restart, until all have read their node", "s", time.Since(start).Seconds())
	return nil
}

// connectAll opens or resumes the sessions, and makes one request with the node of each. A session tries again until its timeout.
func connectAll(z *zookeeper, sessions []zkSession, conns []*zkConn, request func(c *zkConn, path string)) error {
	errs := make([]error, 32)
	deadline := time.Now().Add(crowdTimeout)
	connect := func(i int) error {
		c, err := z.resume(i, crowdTimeout, &sessions[i])
		for err != nil && !errors.Is(err, errExpired) && time.Now().Before(deadline) {
			time.Sleep(20 * time.Millisecond)
			c, err = z.resume(i, crowdTimeout, &sessions[i])
		}
		if err != nil {
			return fmt.Errorf("session %d: %w", i, err)
		}
		conns[i] = c
		request(c, fmt.Sprintf("/bench/session%d", i))
		_, err = c.call()
		return err
	}
	var wg sync.WaitGroup
	for k := range errs {
		wg.Go(func() {
			for i := k; i < len(sessions) && errs[k] == nil; i += len(errs) {
				errs[k] = connect(i)
			}
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}

func closeAll(conns []*zkConn) {
	for _, c := range conns {
		if c != nil {
			c.close()
		}
	}
}
