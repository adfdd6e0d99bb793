package frontend

import (
	"cmp"
	"log/slog"
	"runtime"
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/limits/budget"
)

// Config is what a Frontend is made of.
type Config struct {
	Backend Backend
	Budget  budget.Budget

	// What one client alone may use. All clients together may use twice that, and no client more than what is still free.
	Conns             int // connections
	Requests          int // requests in progress, and as many whose body hasn't arrived
	Polls             int // requests that wait for an event or a lock, and event streams
	Watches           int // watches of WebSocket connections
	ZooKeeperWatches  int // 0 for as many as the memory allows
	PipelinedRequests int // requests in progress on connections that have many, beyond the first of each
	ConnRate          int // new connections of one client each second while others are connected; 0 for no limit
	ConnsPerIP        int // connections of one client even if more are free; 0 for no such limit

	Super        string   // digest identity, or sasl:NAME, that may do everything; "" for none
	AllowedHosts []string // see [Frontend.AllowsHost]

	Logger  *slog.Logger
	Refused func(reason string) // counts a refusal because of "connections" or "overload"
}

// Frontend is what the front ends of one member share. It is safe for concurrent use.
type Frontend struct {
	Conns     *Pool
	Uploads   *Pool // requests whose body hasn't arrived
	Requests  *Pool
	Polls     *Pool
	Cleanups  *Pool // of what clients have left behind in an outage
	Watches   *Pool
	Pipelined *Pool
	Renewals  *Pool // leases in requests that keep many alive; not Pipelined, which a busy client fills
	Bodies    *Pool // bytes
	Answers   *Pool // bytes, see TakeAnswer
	Scrapes   *Pool // requests for metrics

	// Rooms has the bytes of each Room. It has half the size of Answers, in which their responses
	// count too, so a burst of writes leaves room for reads. In one pool, reads would starve the
	// writes that wait. It isn't among Pools, because it is normal for a burst to fill it.
	Rooms *Pool

	// ZooKeeperWatches aren't in Watches, because they take a fraction of the memory, and their clients need millions.
	ZooKeeperWatches *Pool
	// Notifications has the bytes of long backlogs of ZooKeeper's clients. They aren't in Answers, because one request can cause a
	// backlog on all connections at once, and a client can't wait for room: it loses its connection.
	Notifications *Pool

	// Memory has the bytes of Conns, Polls, both kinds of watches and Notifications. They share one part of the budget, because few
	// clusters need many of each.
	Memory *Pool

	// What keeps sessions alive, frees something or serves the operator must get through when the pools above are full.
	Spare Spare // its connections
	Vital *Pool // its requests that have no room in Requests or Uploads

	OldStates OldStates
	Closable  Closable

	exempt    []*Pool // that don't count in Memory
	member    Backend
	super     string
	hosts     hostList
	catchUp   chan struct{} // has a place for each processor that may do such work
	drainOnce sync.Once
	draining  chan struct{}
}

const (
	scrapesAlone = 4
	vitalAlone   = 1024
)

// New returns a Frontend.
func New(c Config) *Frontend {
	count := func(alone int) int64 { return 2 * int64(alone) }
	b := c.Budget
	f := &Frontend{
		Memory: &Pool{Name: "memory_bytes", Unit: "bytes for connections, watches and waiting requests", Total: b.Clients,
			Advice: "give the member more memory"},

		Conns:     &Pool{Name: "connections", Unit: "connections", Option: "max-connections", Total: min(count(c.Conns), b.Connections()), Max: int64(c.ConnsPerIP), MaxOption: "max-connections-per-ip", Rate: c.ConnRate},
		Uploads:   &Pool{Name: "uploads", Unit: "requests with unfinished bodies", Option: "max-requests", Total: count(c.Requests)},
		Requests:  &Pool{Name: "requests", Unit: "requests in progress", Option: "max-requests", Total: count(c.Requests)},
		Polls:     &Pool{Name: "polls", Unit: "waiting requests and event streams", Option: "max-watches", Total: count(c.Polls)},
		Cleanups:  &Pool{Name: "cleanups", Unit: "unfinished cleanups after requests", Option: "max-watches", Total: count(c.Polls + c.Requests)},
		Watches:   &Pool{Name: "subscriptions", Unit: "watches on connections", Option: "max-subscriptions", Total: count(c.Watches)},
		Pipelined: &Pool{Name: "ws_requests", Unit: "pipelined requests", Total: count(c.PipelinedRequests)},
		Renewals:  &Pool{Name: "lease_keepalives", Unit: "unconfirmed keep-alives of leases", Total: count(c.PipelinedRequests)},
		Bodies:    &Pool{Name: "body_bytes", Unit: "bytes of request bodies", Option: "max-body-memory", Total: b.Bodies},
		Answers:   &Pool{Name: "answer_bytes", Unit: "bytes of responses that clients have not taken", Option: "max-answer-memory", Total: b.Answers},
		Scrapes:   &Pool{Name: "scrapes", Unit: "requests of /metrics in progress", Total: 2 * scrapesAlone},
		Vital:     &Pool{Name: "vital_requests", Unit: "releases and requests of operators beyond max-requests", Total: 2 * vitalAlone},

		ZooKeeperWatches: &Pool{Name: "zk_watches", Unit: "watches of ZooKeeper clients", Option: "max-subscriptions",
			Total: cmp.Or(count(c.ZooKeeperWatches), int64(WatchesOf(b.Memory)))},
		Notifications: &Pool{Name: "zk_notification_bytes", Unit: "bytes for unread notifications", Total: b.Notifications()},

		member: c.Backend, super: c.Super, hosts: newHostList(c.AllowedHosts), draining: make(chan struct{}),
		catchUp: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)-1)),
	}
	for p, bytes := range map[*Pool]int64{
		f.Conns: 0, f.Polls: pollBytes, f.Watches: watchBytes, f.ZooKeeperWatches: ZooKeeperWatchBytes, f.Notifications: 1,
	} {
		p.Memory, p.UnitBytes = f.Memory, bytes // a Listener knows the size of its connections
	}
	most := budget.For(b.Memory, budget.Options{Bodies: b.Memory / 2, Answers: b.Memory / 2}) // whatever the options say
	for p, limit := range map[*Pool]int64{f.Conns: b.Connections(), f.Bodies: most.Bodies, f.Answers: most.Answers} {
		if p.Total == limit {
			p.Advice = "to raise it, give the member more memory"
		}
	}
	f.Rooms = &Pool{Unit: f.Answers.Unit, Name: f.Answers.Name, Option: f.Answers.Option, Advice: f.Answers.Advice, Total: b.Answers / 2}
	f.OldStates = OldStates{Limit: b.OldStates, backend: c.Backend, log: c.Logger, readers: map[*reader]struct{}{}}
	f.Closable = Closable{began: time.Now(), conns: map[*Conn]struct{}{}}
	f.SetPressure(budget.Roomy)
	f.borrowFrom(c.Backend, b)
	f.Spare.places = SparePlaces(int(f.Conns.Total))
	for _, p := range append(f.Pools(), f.Rooms) {
		p.Logger, p.Refused = c.Logger, func() { c.Refused("overload") }
	}
	f.Conns.Refused = func() { c.Refused("connections") }
	return f
}

// Pools returns all pools, for their metrics.
func (f *Frontend) Pools() []*Pool {
	return []*Pool{
		f.Conns, f.Uploads, f.Requests, f.Polls, f.Cleanups, f.Watches, f.Pipelined, f.Renewals, f.Bodies, f.Answers, f.Scrapes,
		f.ZooKeeperWatches, f.Notifications, f.Memory, f.Vital,
	}
}

// LargeAnswer is the size from which a response is counted. The number of requests limits the memory of smaller ones.
const LargeAnswer = 64 << 10

// TakeAnswer counts a response of n bytes until the client has read it. Otherwise, clients that request much and read nothing
// would fill the memory. It returns the bytes to give back to Answers.
func (f *Frontend) TakeAnswer(c Client, n int) (taken int64, err error) {
	taken = f.AnswerCost(n)
	if err := f.Answers.Take(c, taken); err != nil {
		return 0, err
	}
	return taken, nil
}

// AnswerCost returns what a response of n bytes counts for: at most three quarters of what a client alone may have. JSON makes a
// value up to twice as large, so a stored value could otherwise be refused for ever.
func (f *Frontend) AnswerCost(n int) int64 {
	if n < LargeAnswer {
		return 0
	}
	return min(int64(n), f.Answers.Alone()*3/4)
}

// StartDraining announces that the member stops. It may be called more than once.
func (f *Frontend) StartDraining() { f.drainOnce.Do(func() { close(f.draining) }) }

// Draining returns a channel that is closed when the member is about to stop.
func (f *Frontend) Draining() <-chan struct{} { return f.draining }

// IsDraining reports whether the member is about to stop.
func (f *Frontend) IsDraining() bool {
	select {
	case <-f.draining:
		return true
	default:
		return false
	}
}
