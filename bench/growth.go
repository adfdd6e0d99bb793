package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/coord-kv/coord/op"
)

// Numbers of leases and watches that have nothing to do with the load. A member allows 250,000 watches.
const manyLeases, manyWatches, perConn = 100_000, 200_000, 10_000

// growth measures how much slower a member is if it holds many leases, or many watches.
func (b *bench) growth() (err error) {
	for _, name := range b.among("") {
		err = errors.Join(err,
			b.lossWith(name, number(manyLeases)+" leases", manyLeases/perConn, openLeases),
			b.lossWith(name, number(manyWatches)+" watches", manyWatches/perConn, openWatches))
	}
	return err
}

// lossWith calls open for each of some connections, which then stay idle.
func (b *bench) lossWith(name, what string, conns int, open func(*coordConn) error) error {
	s, err := b.start(name, 1)
	if err != nil {
		return err
	}
	defer s.stop()
	for i := range conns {
		c, err := s.system.(*service).connect(i*connsPerAddress, time.Hour)
		if err == nil {
			defer c.close()
			err = open(c)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		go c.drain()
	}
	large, small, err := b.besideSmall(s, workload{op: opSet, conns: 64, window: 16, nodes: keys})
	b.report.add(what+": loss of the rate of set 64x16", "%", goal{30, ""}, name, 100-100*large/small)
	return err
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
func (c *coordConn) drain() {
	for {
		if _, err := c.ws.read(); err != nil {
			return
		}
	}
}
