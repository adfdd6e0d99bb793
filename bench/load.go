package main

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"
)

// operation is the operation that a workload repeats.
type operation int

const (
	opCreate      operation = iota // create a node with 100 bytes
	opFill                         // create all nodes of the workload that prepare hasn't created
	opSet                          // write 100 bytes to one of the nodes
	opGet                          // the cheapest read of the system
	opGetFresh                     // a linearizable read; ZooKeeper has none
	opMixed                        // opGet or opSet, by chance; only for ZooKeeper's protocol
	opLock                         // acquire and release a lock that no other client wants
	opHandover                     // acquire and release a lock that all clients want
	opFan                          // change a node with watchers
	opWebGet                       // read a node over HTTP/1.1
	opWebPut                       // write a node over HTTP/1.1
	opWebHandover                  // opHandover over HTTP/1.1; only for coord
)

// conn is one connection, which only one goroutine uses.
type conn interface {
	// send adds an operation to the buffer. i determines its key.
	send(o operation, i int) error
	flush() error
	// receive waits for the next response.
	receive() error
	// waiting reports whether at least a part of a response has already arrived.
	waiting() bool
	// lock acquires and releases the lock of this connection.
	lock() error
	close()
}

// system is a tested system.
type system interface {
	name() string
	// prepare creates the nodes. The error says that the system doesn't answer.
	prepare(nodes int) error
}

// Systems can implement these interfaces.
type (
	dialer interface {
		dial(i int) (conn, error)
	}
	// runner has its own client instead of the closed loop below.
	runner interface {
		run(w workload, in window) result
	}
	contestant interface {
		handover(contenders int, in window) result
	}
	// clustered is a member of a cluster.
	clustered interface{ leads() bool }

	broadcaster interface {
		fan(conns, watches int, in window) result
	}
)

// workload is measured for each system. Most are closed loops: each connection always has the same number of requests
// in progress.
type workload struct {
	id            string
	op            operation
	conns, window int
	systems       string // systems that take part, in addition to coord
	members       int    // number of members of each system
	nodes         int
}

// node returns the node of operation i, and false if there are no more operations. Successive nodes aren't neighbours.
func (w *workload) node(i int) (int, bool) {
	switch w.op {
	case opCreate:
		return i, true
	case opFill:
		return keys + i, keys+i < w.nodes
	}
	return i * 7919 % w.nodes, true
}

func key(i int) string { return "/bench/k" + strconv.Itoa(i) }

// newKey returns the key for opCreate or opFill.
func newKey(o operation, i int) string {
	if o == opFill {
		return key(i)
	}
	return "/bench/" + strconv.FormatInt(time.Now().UnixNano(), 10) + "-" + strconv.Itoa(i)
}

// result is the result of a workload.
type result struct {
	ops     int
	took    time.Duration
	cpu     time.Duration   // of the server
	waits   []time.Duration // a sample of the latencies
	errors  int
	example error

	measured time.Duration // the part of took that counts; 0 for all

	// Only in a warm-up.
	compiling time.Duration // CPU time of Java's compilers
	rare      bool          // the workload hasn't run often enough for them yet
}

func (r *result) rate() float64 {
	took := r.took
	if r.measured > 0 {
		took = r.measured
	}
	if took == 0 {
		return 0
	}
	return float64(r.ops) / took.Seconds()
}

func (r *result) quantile(q float64) time.Duration {
	if len(r.waits) == 0 {
		return 0
	}
	slices.Sort(r.waits)
	return r.waits[min(len(r.waits)-1, int(q*float64(len(r.waits))))]
}

func (r *result) err() error {
	if r.errors == 0 {
		return nil
	}
	return fmt.Errorf("%d errors, such as: %w", r.errors, r.example)
}

func (r *result) add(other result) {
	r.ops += other.ops
	r.cpu += other.cpu
	r.measured += other.measured
	r.errors += other.errors
	r.waits = append(r.waits, other.waits...)
	if r.example == nil {
		r.example = other.example
	}
}

const keys = 1000

// window runs the part of a measurement that counts: after the clients have connected, and before they leave.
type window struct {
	run func(load func(time.Duration) result) result // may call load repeatedly, on the same connections
	cpu func() time.Duration                         // of the server
}

// measure runs n clients at the same time, and adds up their results.
func (in window) measure(n int, client func(i int, until time.Time) result) result {
	return in.run(func(d time.Duration) (total result) {
		results := make([]result, n)
		var wg sync.WaitGroup
		cpu, start := in.cpu(), time.Now()
		for i := range results {
			wg.Go(func() { results[i] = client(i, start.Add(d)) })
		}
		wg.Wait()
		total.took, total.cpu = time.Since(start), in.cpu()-cpu
		for _, r := range results {
			total.add(r)
		}
		return total
	})
}

// drive connects and runs the workload for d.
func (s *server) drive(w workload, d time.Duration) result {
	return s.connect(w, func(load func(time.Duration) result) result { return load(d) })
}

// connect connects the clients of a workload, and passes their load to run. The system must have the interface that it needs.
func (s *server) connect(w workload, run func(load func(time.Duration) result) result) (r result) {
	if z, ok := s.system.(*zookeeper); ok && len(s.members) > 1 {
		stop := z.keepAwake()
		defer func() {
			if err := stop(); err != nil {
				r.add(result{errors: 1, example: err})
			}
		}()
	}

	in := window{run, s.cpu}
	switch w.op {
	case opHandover:
		return s.system.(contestant).handover(w.conns, in)
	case opWebHandover:
		return s.service().httpHandover(w.conns, in)
	case opFan:
		return s.system.(broadcaster).fan(w.conns, w.window, in)
	case opWebGet, opWebPut:
		return closedLoop(func(int) (conn, error) { return dialWeb(s.system.(web)) }, w, in)
	}
	if r, ok := s.system.(runner); ok {
		return r.run(w, in)
	}
	return closedLoop(s.system.(dialer).dial, w, in)
}

func closedLoop(dial func(i int) (conn, error), w workload, in window) result {
	conns := make([]conn, w.conns)
	for i := range conns {
		c, err := dial(i)
		if err != nil {
			return result{errors: 1, example: fmt.Errorf("connection %d: %w", i, err)}
		}
		defer c.close()
		conns[i] = c
	}
	return in.measure(w.conns, func(i int, until time.Time) result { return loop(conns[i], w, i, until) })
}

// loop keeps the number of requests in progress constant: it reads all responses that have arrived, and sends as many new
// requests in one write. It waits for the last answers, because leaving them out would cost a slow system more than a fast one.
func loop(c conn, w workload, self int, until time.Time) (r result) {
	if w.op == opLock {
		return lockLoop(c, until)
	}
	var sent []time.Time // times of the requests in progress, oldest first
	next := 0
	fill := func() error {
		for now := time.Now(); len(sent) < w.window && now.Before(until); {
			i, ok := w.node(self + next*w.conns)
			if !ok {
				break
			}
			if err := c.send(w.op, i); err != nil {
				return err
			}
			next++
			sent = append(sent, now)
		}
		return c.flush()
	}
	fail := func(err error) result {
		r.errors, r.example = r.errors+1, err
		return r
	}
	for {
		if err := fill(); err != nil {
			return fail(err)
		}
		if len(sent) == 0 {
			return r
		}
		for first := true; len(sent) > 0 && (first || c.waiting()); first = false {
			if err := c.receive(); err != nil {
				return fail(err)
			}
			now := time.Now()
			r.ops++
			if len(r.waits) < 100_000 {
				r.waits = append(r.waits, now.Sub(sent[0]))
			}
			sent = slices.Delete(sent, 0, 1)
		}
	}
}

func lockLoop(c conn, until time.Time) (r result) {
	for start := time.Now(); start.Before(until); start = time.Now() {
		if err := c.lock(); err != nil {
			r.errors, r.example = r.errors+1, err
			return r
		}
		r.ops++
		r.waits = append(r.waits, time.Since(start))
	}
	return r
}
