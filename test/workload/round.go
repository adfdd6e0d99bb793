package workload

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
)

// Cluster is what the clients need to know of a cluster.
type Cluster struct {
	Machines []*Machine        // that clients try
	Members  func() []*Machine // returns those that belong to the cluster now; only the goroutine of the faults calls it
	TLS      *tls.Config       // of the clients; nil without TLS

	// NewDialer returns the dialer of a new client.
	NewDialer func() Dialer
	// BeforeWrite is called before each write of a client, with its size, and may wait. It may be nil.
	BeforeWrite func(bytes int)
	// Collect adds the entries that the members have committed by now to the round's Log. It may be nil.
	Collect func()

	Patience time.Duration // limit for recovery, and for the progress of each client
	Pace     Pace
}

// Dialer opens a connection.
type Dialer = func(ctx context.Context, network, addr string) (net.Conn, error)

// Pace limits the load. In virtual time, calls take no time, but they do take the processor.
type Pace struct {
	Think   time.Duration // longest pause between two steps of a client
	Callers int           // most goroutines that share a connection; 0 for no limit
}

// Round is the life of one cluster, as its clients see it.
type Round struct {
	Cluster
	Log Log

	// Rand makes every choice of the clients. It is safe for concurrent use.
	Rand *rand.Rand

	Filled atomic.Bool  // a disk has been full
	Ended  atomic.Int64 // number of members' processes that have ended

	began   time.Time
	order   atomic.Int64
	ctx     context.Context // ends with the clients, and at a violation
	end     context.CancelFunc
	calm    atomic.Bool // there will be no more faults
	token   string      // of the clients' account
	keeper  keeper
	tasks   []*task
	clients sync.WaitGroup
	backlog atomic.Int64 // about the length of the queue

	mu sync.Mutex // guards the record and what follows
	*Record
	newest     op.Zxid                   // that a client has seen
	decided    int                       // number of calls
	leaving    map[op.SessionID]Protocol // waiters that have given up, and may still be in the wait queue
	lastWrite  time.Duration
	longestGap time.Duration // between two acknowledged writes
}

// lockedSource lets goroutines share a generator.
type lockedSource struct {
	mu sync.Mutex
	rand.Source
}

func (s *lockedSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Source.Uint64()
}

// UpTo returns a random time below most.
func (r *Round) UpTo(most time.Duration) time.Duration {
	return time.Duration(r.Rand.Int64N(int64(most)))
}

// NewRound returns a round that begins now. The choices of its clients follow the seed.
func NewRound(c Cluster, seed uint64) *Round {
	r := &Round{Cluster: c, Record: &Record{Longest: map[string]time.Duration{}}, began: time.Now(), leaving: map[op.SessionID]Protocol{}}
	r.Log.r = r
	r.Seed = seed
	r.Rand = rand.New(&lockedSource{Source: rand.NewPCG(seed, 2)})
	r.ctx, r.end = context.WithCancel(context.Background())
	return r
}

// Context ends with the clients, and at a violation.
func (r *Round) Context() context.Context { return r.ctx }

// Newest returns the highest zxid that a client has seen.
func (r *Round) Newest() op.Zxid {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.newest
}

// ForgetPauses makes Pause count from now on.
func (r *Round) ForgetPauses() { r.note(func(*check.History) { r.longestGap = 0 }) }

// Now returns the next moment.
func (r *Round) Now() check.Moment {
	return check.Moment{Order: r.order.Add(1), At: time.Since(r.began)}
}

// note calls f to change the record.
func (r *Round) note(f func(h *check.History)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f(&r.History)
}

// Violate ends the round. Only the first violation counts, because it may cause others.
func (r *Round) Violate(format string, args ...any) {
	r.note(func(*check.History) {
		if r.Broken == "" {
			r.Broken = fmt.Sprintf("at %v: ", time.Since(r.began).Round(time.Millisecond)) + fmt.Sprintf(format, args...)
		}
	})
	r.end()
}

// abort is the panic that ends a round early, like t.Fatal. After a violation, err is nil.
type abort struct{ err error }

// Must ends the round if the test itself has failed.
func Must(err error) {
	if err != nil {
		panic(abort{err})
	}
}

// Attempt calls f, which may end early in Await or Must. It returns the error of Must.
func Attempt(f func()) (err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case abort:
			err = p.err
		default:
			panic(p)
		}
	}()
	f()
	return nil
}

// PollTime is the time between two checks of Await.
const PollTime = 50 * time.Millisecond

// Await waits for something that liveness promises.
func (r *Round) Await(what string, holds func() bool) {
	r.AwaitSuccess(what, func() error {
		if holds() {
			return nil
		}
		return errNotYet
	})
}

var errNotYet = errors.New("not yet")

// AwaitSuccess is like Await. The violation has the last error.
func (r *Round) AwaitSuccess(what string, try func() error) {
	for limit := time.Now().Add(r.Patience); ; time.Sleep(PollTime) {
		late := time.Now().After(limit)
		if r.Violated() {
			panic(abort{})
		}
		switch err := try(); {
		case err == nil:
			return
		case late && err == errNotYet:
			r.Violate("waited %v in vain until %s", r.Patience, what)
		case late:
			r.Violate("waited %v in vain until %s: %v", r.Patience, what, err)
		}
	}
}

// Violated reports whether Violate was called.
func (r *Round) Violated() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.Broken != ""
}

// Decided returns the number of calls that have got a decision.
func (r *Round) Decided() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.decided
}

// Pause returns the longest time without an acknowledged write since ForgetPauses.
func (r *Round) Pause() (gap time.Duration) {
	r.note(func(*check.History) { gap = max(r.longestGap, time.Since(r.began)-r.lastWrite) })
	return gap
}

// NewCaller returns the id of a new client, for a call that the caller adds to the history itself.
func (r *Round) NewCaller(p Protocol) int { return r.newActor(p, nil).id }
