package main

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"
)

// portSystem is coord with the client for ZooKeeper.
const portSystem = "coord-zk"

type zkPort struct {
	zookeeper
	admin *service
}

func (*zkPort) name() string { return portSystem }

// service returns the leader, which must be one of coord.
func (s *server) service() *service {
	if port, ok := s.system.(*zkPort); ok {
		return port.admin
	}
	return s.system.(*service)
}

// selectPort narrows a run to the measurements in which the port takes part.
func (b *bench) selectPort() {
	if !b.write { // which needs all systems of a row
		b.systems = cmp.Or(b.systems, portSystem+",zookeeper")
	}
	b.only = cmp.Or(b.only, "read 64x,set 64x,16 clients,contenders,idle sessions,leader killed,"+applicationID+","+stormID)
}

// writePort writes the rows in which the port has taken part.
func (r *report) writePort(out io.Writer) {
	t := newTable(true, "measurement", "unit", "the port", "its lead over ZooKeeper")
	t.out = out
	var from origins
	for _, x := range r.rows {
		if _, ok := x.values[portSystem]; !ok {
			continue
		}
		alone, lead := row{unit: x.unit, values: map[string]float64{"coord": x.values[portSystem], "zookeeper": x.values["zookeeper"]}}, ""
		if peer, factor := alone.lead(); peer != "" {
			lead = fmt.Sprintf("%.2f ×", factor)
		}
		t.row(x.what+from.mark(x), x.unit, cell(x.values, portSystem), lead)
	}
	t.flush()
	from.write(out)
}

const applicationID = "one session with 60 threads"

// application measures a session that many threads share, as in ClickHouse or HBase. Each thread waits for its read or write before
// it sends the next, so a server that lets a read hold up the writes behind it pays a round trip between its members for each.
func (b *bench) application() error {
	var servers []*server
	for _, name := range b.among("zookeeper," + portSystem) {
		if name != portSystem && name != "zookeeper" {
			continue
		}
		s, err := b.startDistant(name)
		if err != nil {
			return err
		}
		defer b.stop(s)
		servers = append(servers, s)
	}
	w := workload{op: opMixed, conns: 1, window: 60, nodes: keys}
	t := newTable(b.markdown, "workload", "system", "warm-up", "per second", "between", "p50", "p99", "server µs each")
	defer t.flush()
	for _, roundTrip := range []time.Duration{0, 20 * time.Millisecond} { // the first also warms Java up for the second
		w.id = fmt.Sprintf("%s, %.0f ms between members", applicationID, millis(roundTrip))
		for _, s := range servers {
			s.distance.Set(roundTrip)
		}
		for i, m := range b.inTurn(servers, slices.Repeat([]workload{w}, len(servers))) {
			if m.err != nil {
				return fmt.Errorf("%s, %s: %w", w.id, servers[i].name(), m.err)
			}
			b.show(t, w, servers[i].name(), m)
		}
	}
	return nil
}

const (
	stormID                        = "a session ends below watches"
	stormEphemerals, stormWatchers = 10_000, 2000
	stormTimeout                   = 10 * time.Minute // the watchers send no pings
	stormNode                      = "/storm/%05d"
)

// storm measures the reads of another client while a session with many ephemeral nodes ends below many recursive watches.
// ZooKeeper takes no part, to keep the run short.
func (b *bench) storm() error {
	if !slices.Contains(b.among(portSystem), portSystem) {
		return nil
	}
	s, err := b.start(portSystem, 1)
	if err != nil {
		return err
	}
	defer b.stop(s)
	conns := make([]*zkConn, stormWatchers+3)
	for i := range conns {
		if conns[i], err = s.system.(*zkPort).connect(i, stormTimeout); err != nil {
			return err
		}
		defer conns[i].close()
	}
	owner, watchers := conns[0], conns[3:] // two readers are between them
	if err := prepareStorm(owner, watchers); err != nil {
		return err
	}
	errs := make([]error, len(watchers)+1)
	var all sync.WaitGroup
	for i, c := range watchers {
		all.Go(func() { errs[i] = c.skipNotifications(stormEphemerals, len(fmt.Sprintf(stormNode, 0))) })
	}
	done, start := make(chan time.Duration, 1), time.Now()
	go func() {
		owner.request(zkCloseSession, func(b []byte) []byte { return b })
		_, errs[len(watchers)] = owner.call()
		all.Wait()
		done <- time.Since(start)
	}()
	var reads [2]result
	var readers sync.WaitGroup
	for watch := range reads {
		readers.Go(func() {
			reads[watch] = conns[1+watch].readSteadily(byte(watch), start, func() bool { return len(done) > 0 })
		})
	}
	readers.Wait()
	took := <-done
	if err := cmp.Or(append(errs, reads[0].err(), reads[1].err())...); err != nil {
		return fmt.Errorf("%s: %w", stormID, err)
	}
	b.report.add(stormID+": until all are notified", "ms", portSystem, millis(took))
	b.report.add(stormID+": p99 of other reads", "ms", portSystem, millis(reads[0].quantile(.99)))
	b.report.add(stormID+": p99 of reads that set a watch", "ms", portSystem, millis(reads[1].quantile(.99)))
	return nil
}

// readSteadily sends a read every millisecond, without waiting for responses. A latency counts from when the read was due.
func (c *zkConn) readSteadily(watch byte, start time.Time, done func() bool) (r result) {
	sent := make(chan time.Time, 100_000)
	go func() {
		defer close(sent)
		for due := start; due.Equal(start) || !done(); due = due.Add(time.Millisecond) {
			time.Sleep(time.Until(due))
			c.request(zkGetData, func(b []byte) []byte { return append(zkBytes(b, []byte(key(0))), watch) })
			c.flush() // an error shows when receiving
			sent <- due
		}
	}()
	for due := range sent {
		if err := c.receive(); err != nil {
			r.errors, r.example = 1, err
		}
		r.waits = append(r.waits, time.Since(due))
	}
	return r
}

func prepareStorm(owner *zkConn, watchers []*zkConn) error {
	owner.create("/storm", nil, 0)
	_, err := owner.call()
	for n := 0; n < stormEphemerals && err == nil; n += 100 {
		for i := range 100 {
			owner.create(fmt.Sprintf(stormNode, n+i), nil, 1)
		}
		for range 100 {
			err = cmp.Or(err, owner.flush(), owner.receive())
		}
	}
	for _, c := range watchers {
		c.request(zkAddWatch, func(b []byte) []byte { return binary.BigEndian.AppendUint32(zkBytes(b, []byte("/storm")), 1) })
		err = cmp.Or(err, c.flush(), c.receive())
	}
	return err
}

// skipNotifications reads notifications without decoding them, which would take more time than the server needs for them.
func (c *zkConn) skipNotifications(n, pathBytes int) error {
	const fixedBytes = 32 // length, header, type, state and the length of the path
	_, err := bufio.NewReaderSize(c.in, 32<<10).Discard(n * (fixedBytes + pathBytes))
	return err
}
