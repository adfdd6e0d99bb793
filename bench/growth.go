package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/coord-kv/coord/op"
)

// Numbers of leases and watches that have nothing to do with the load. A member allows 500,000 watches.
const (
	manyLeases  = 100_000
	manyWatches = 400_000
	perConn     = 10_000
)

// growth measures the memory of many leases and of many watches, and how much slower a member is with them.
func (b *bench) growth() (err error) {
	for _, name := range b.among("") {
		err = errors.Join(err,
			b.holding(name, "leases", manyLeases, openLeases),
			b.holding(name, "watches", manyWatches, openWatches))
	}
	return err
}

// holding measures a member with n leases or watches. open makes perConn of them for a connection, which then stays idle.
func (b *bench) holding(name, what string, n int, open func(*coordConn) error) error {
	what = number(float64(n)) + " " + what
	s, err := b.start(name, 1)
	if err != nil {
		return err
	}
	defer b.stop(s)
	before := s.resident()
	broken := make(chan error, n/perConn)
	for i := range n / perConn {
		c, err := s.system.(*service).connect(i*connsPerAddress, time.Hour)
		if err == nil {
			defer c.close()
			err = open(c)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		go func() { broken <- c.drain() }()
	}
	time.Sleep(restTime)
	b.report.add(what+": memory of each", "KiB", name, float64(s.resident()-before)/1024/float64(n))
	w := workload{op: opSet, conns: 64, window: 16, nodes: keys}
	large, small, err := b.besideSmall(s, w)
	if len(broken) > 0 {
		err = <-broken
	}
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	b.report.add(what+": loss of the rate of set 64x16", "%", name, 100-100*large/small)
	b.profile(s, what+": sets", func(d time.Duration) { s.drive(w, d) })
	return nil
}

func openLeases(c *coordConn) error {
	const together = 500
	for range perConn / together {
		for range together {
			c.write(&op.OpenSession{Lease: true, Timeout: time.Hour})
		}
		err := c.flush()
		for i := 0; i < together && err == nil; i++ {
			err = c.receive()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func openWatches(c *coordConn) error {
	return c.watchAll(perConn, func(i int) string { return fmt.Sprintf("/bench/idle/%d-%d", c.self, i) })
}

// drain reads bookmarks and answers pings until the connection ends.
func (c *coordConn) drain() error {
	for {
		if _, err := c.ws.read(); err != nil {
			return err
		}
	}
}
