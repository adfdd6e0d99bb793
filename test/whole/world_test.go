package whole

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/test/sick"
	"github.com/coord-kv/coord/test/workload"
)

// scenario is what happens in a run between the start of a healthy cluster and its recovery.
type scenario struct {
	name  string
	setUp func(*world) // chooses the members and their options; may be nil
	play  func(*world)
}

// world is one run. Its scenario plays on one goroutine, and puts what has to happen later on the agenda.
type world struct {
	*workload.Round
	rng   *rand.Rand
	net   *network
	trace trace

	size            int      // number of members
	options         []string // of all members, as flags
	smallHistory    bool     // the event history has less memory than the options allow, so that it is written between checkpoints
	checkpointBytes int      // 0 for the default
	backlogQuota    int      // nodes that the queue of startBacklog may have; 0 for no quota
	syncTime        time.Duration
	crowded         bool // some clients share an address, are slow, or stall
	trustsLog       bool // the checkers don't replay the log, which takes a third of a short run

	members   []*machine
	proxy     *host // an address that clients share
	remote    *host // of clients with a slow link
	processes sync.WaitGroup
	agenda    []appointment // by time
	cleanUp   []func()      // ends the clients of the scenario
	hosts     atomic.Int32  // number of addresses of clients

	onlyMember atomic.Pointer[machine] // if it is set, the others refuse new connections of the workload's clients

	mu     sync.Mutex
	counts map[string]int
}

type appointment struct {
	at time.Time
	do func()
}

// patience is the limit for whatever must happen, if the manual names no time.
const patience = 2 * time.Minute

func newWorld(s scenario, seed uint64) *world {
	w := &world{rng: rand.New(rand.NewPCG(seed, 1)), size: 3, counts: map[string]int{}}
	w.net = newNetwork(w.rng)
	w.syncTime = 100 * time.Microsecond << w.rng.IntN(5)
	w.proxy, w.remote = w.newHost(), w.newHost()
	w.remote.link.Slowdown = sick.Slowdown{Delay: 20 * time.Millisecond, LinkRate: 1 << 20}
	if s.setUp != nil {
		s.setUp(w)
	}
	var all []*workload.Machine
	for n := range w.size {
		w.members = append(w.members, w.newMachine(n+1))
		all = append(all, w.members[n].Machine)
	}
	w.Round = workload.NewRound(workload.Cluster{
		Machines: all, Members: func() []*workload.Machine { return all }, NewDialer: w.newDialer, Patience: patience,
		Pace: workload.Pace{Think: time.Second, Callers: 3},
	}, seed)
	w.Number = 1
	w.Setup = fmt.Sprint(s.name, ", ", w.size, " members ", w.options)
	return w
}

// play runs the scenario, and then ends everything that it has started.
func (w *world) play(s scenario) error {
	err := workload.Attempt(func() {
		w.note("%s", w.Setup)
		for _, m := range w.members {
			m.start()
		}
		w.Settle()
		idle := clientGoroutines()
		w.CreateNodes()
		w.Settle()
		s.play(w)
		w.heal()
		w.Settle()
		w.AwaitLeft()
		w.Recover()
		w.endClients()
		w.expectNoLeftovers(idle)
		w.Finish()
	})
	w.note("the run ends")
	w.heal()
	w.StopClients()
	w.endClients()
	if w.Violated() {
		time.Sleep(2 * time.Second) // an idle member writes its commit index
	}
	w.stopMembers()
	w.TakeLog()
	w.History.Recovery.End = w.Now()
	return err
}

func (w *world) endClients() {
	for _, f := range slices.Backward(w.cleanUp) {
		f()
	}
	w.cleanUp = nil
}

// stopMembers stops all members as an operator does. No goroutine may outlast them.
func (w *world) stopMembers() {
	for _, m := range w.members {
		if p := m.process.Load(); p != nil {
			p.stopping.Store(true)
			p.stop()
		}
	}
	w.expectNoGoroutines()
	w.processes.Wait()
}

func (w *world) newHost() *host {
	n := w.hosts.Add(1)
	return &host{ip: net.IPv4(10, 1+byte(n>>16), byte(n>>8), byte(n))}
}

// dialerAt returns the dialer of a client on a host.
func (w *world) dialerAt(h *host) workload.Dialer { return (&program{host: h, n: w.net}).dial }

func (w *world) newDialer() workload.Dialer {
	switch n := w.Rand.IntN(8); {
	case w.crowded && n < 2:
		return w.dialerAt(w.proxy)
	case w.crowded && n == 2:
		return w.dialerAt(w.remote)
	}
	dial := w.dialerAt(w.newHost())
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if m := w.onlyMember.Load(); m != nil && !strings.HasPrefix(addr, m.IP+":") {
			return nil, syscall.ECONNREFUSED
		}
		return dial(ctx, network, addr)
	}
}

// client returns a Go client, which lasts until the cluster has recovered.
func (w *world) client(machines []*workload.Machine, options ...coord.Option) *coord.Client {
	c := w.NewClient(machines, options...)
	w.cleanUp = append(w.cleanUp, func() { c.Close() })
	return c
}

// background runs f until the returned function is called, or the cluster has recovered.
func (w *world) background(f func(ctx context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(w.Context())
	var running sync.WaitGroup
	running.Go(func() { f(ctx) })
	stop = func() {
		cancel()
		running.Wait()
	}
	w.cleanUp = append(w.cleanUp, stop)
	return stop
}

// after puts something on the agenda.
func (w *world) after(d time.Duration, do func()) {
	at := time.Now().Add(d)
	i := sort.Search(len(w.agenda), func(i int) bool { return w.agenda[i].at.After(at) })
	w.agenda = slices.Insert(w.agenda, i, appointment{at, do})
}

// wait lets time pass, and does what is on the agenda meanwhile. It ends the scenario after a violation.
func (w *world) wait(d time.Duration) {
	end := time.Now().Add(d)
	for len(w.agenda) > 0 && !w.agenda[0].at.After(end) {
		w.doNext()
	}
	time.Sleep(time.Until(end))
	w.Await("time has passed", func() bool { return true })
}

func (w *world) doNext() {
	next := w.agenda[0]
	w.agenda = w.agenda[1:]
	time.Sleep(time.Until(next.at))
	next.do()
}

// heal waits until all faults have ended, and starts the members that don't run.
func (w *world) heal() {
	for len(w.agenda) > 0 {
		w.doNext()
	}
	for _, m := range w.members {
		if p := m.process.Load(); p != nil && p.hasEnded() {
			time.Sleep(time.Millisecond)
			m.start()
		}
	}
}

// within fails the run unless something happens in time.
func (w *world) within(limit time.Duration, what string, holds func() bool) {
	for end := time.Now().Add(limit); !holds(); w.wait(workload.PollTime) {
		if passed(end) {
			w.Violate("waited %v in vain until %s", limit, what)
		}
	}
}

// leader returns the member that leads in the highest term, or nil.
func (w *world) leader() (leader *machine) {
	var term uint64
	for _, m := range w.members {
		if s := m.Status(); s.Leader == m.Name && s.Term > term {
			leader, term = m, s.Term
		}
	}
	return leader
}

func (w *world) others(m *machine) []*machine {
	return slices.DeleteFunc(slices.Clone(w.members), func(other *machine) bool { return other == m })
}

func pick[T any](w *world, from ...T) T { return from[w.rng.IntN(len(from))] }

func (w *world) between(low, high time.Duration) time.Duration {
	return low + time.Duration(w.rng.Int64N(int64(high-low)))
}

// count counts something that has happened, so that a reader can see what the runs have covered.
func (w *world) count(what string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.counts[what]++
}

// note adds a line to the trace.
func (w *world) note(format string, args ...any) {
	w.trace.add(fmt.Sprintf("time=%s TEST %s\n", time.Now().Format("2006-01-02T15:04:05.000Z07:00"), fmt.Sprintf(format, args...)))
}

// trace has the logs of the members, and the faults between their lines.
type trace struct {
	mu   sync.Mutex
	text []byte
}

func (t *trace) add(line string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, line...)
}

// must ends the run if a step has failed that nothing hinders.
func (w *world) must(what string, err error) {
	if err != nil {
		w.Violate("in a healthy cluster, a client couldn't %s: %.500v", what, err)
	}
	w.wait(0)
}

// mustRequest is like must for a request to the administration socket.
func (w *world) mustRequest(m *machine, method, path, body string, header ...string) {
	if answer, ok := m.Request(method, path, body, header...); !ok {
		w.must(method+" "+path, errors.New(string(answer)))
	}
}
