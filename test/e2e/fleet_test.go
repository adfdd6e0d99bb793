package e2e

import (
	"context"
	"flag"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

var (
	fleetScale   = flag.Float64("fleet", 0, "`scale` of the fleets of TestFleet and of the members' memory; 1 is the full size")
	fleetProgram = flag.String("fleet-program", "", "absolute `path` of the program that TestFleet runs (default: built from this checkout)")
	fleetSlack   = flag.Int("fleet-slack", 1, "`factor` for the timeouts of TestFleet, up to 10; raise it on a busy machine")
)

// fleetKind is a fleet at its full size. The scale changes only the number of clients, so each client costs a member the same.
type fleetKind struct {
	name    string
	clients int
	prepare func(*fleet) fleetLoad // creates the data
	proxy   string                 // program between clients and members; "" for none
}

var fleetKinds = []fleetKind{
	{name: "zookeeper", clients: 9000, prepare: prepareZooKeeperFleet},
	{name: "go", clients: 2400, prepare: prepareGoFleet},
	{name: "service", clients: 4500, prepare: prepareServiceFleet},
	{name: "workers", clients: 1500, prepare: prepareWorkerFleet},
	{name: "nginx", clients: 4800, prepare: prepareMixedFleet, proxy: "nginx"},
	{name: "haproxy", clients: 4800, prepare: prepareMixedFleet, proxy: "haproxy"},
}

// fleetLoad is what a fleet does.
type fleetLoad struct {
	client  func(*fleetClient) // runs until the fleet ends, or until the client has lost something
	change  func(step int)     // writes what the clients must see in a step
	missing func() int         // counts the changes that have reached no client, if each is for only one; may be nil
}

// The steps of a run. Each one after the first has a change, and ends when all clients have seen that.
const (
	connectStep = iota
	calmStep
	killStep
	lastStep = killStep + 3 // see restartEach and patchDay
)

// TestFleet: three members with the chart's defaults serve large fleets of healthy clients, while the leader is killed and each member
// is restarted. No client is refused, no session, lock or event is lost, probes and metrics answer, no alert stays on, and no member is
// killed.
//
// A member stays down until all clients have seen a change. So clients resume across that change, and two members carry the whole fleet.
//
// The fleets behind a proxy have the default ttl, and go through patchDay instead of the restarts.
func TestFleet(t *testing.T) {
	if *fleetScale <= 0 {
		t.Skip("needs -fleet")
	}
	testenv.NeedLinux(t, "the test reads the memory of processes")
	testenv.NeedLoopbackRange(t)
	limit := newFleetMemory(t)
	rows := []string{fleetHeader}
	for _, kind := range fleetKinds {
		t.Run(kind.name, func(t *testing.T) {
			if kind.proxy != "" {
				needProxy(t, kind.proxy)
			}

			f := newFleet(t, kind, limit)
			defer func() { rows = append(rows, f.finish()) }()
			f.run()
		})
	}
	fmt.Printf("%s at scale %g; %s\n%s", binary, *fleetScale, limit, fleetTable(rows))
}

// fleet is one run of a fleet against a new cluster.
type fleet struct {
	t       *testing.T
	kind    fleetKind
	timeout time.Duration // for progress of any kind
	fleetTiming
	members *fleetMembers
	proxy   *proxy // nil for direct connections
	faults  *fleetFaults
	began   time.Time
	cpu     time.Duration // that this process had used at the beginning

	ctx     context.Context // ends with the run
	cancel  context.CancelFunc
	running sync.WaitGroup
	clients []*fleetClient

	step    atomic.Int32
	begun   [lastStep + 1]chan struct{} // closed when the step begins
	served  int                         // clients that have completed the step
	through bool                        // all steps were completed
	event   string                      // what happens in the step
	pauses  fleetPauses
}

// fleetTiming is how clients are set up.
type fleetTiming struct {
	ttl      time.Duration // of sessions
	renewal  time.Duration // between the renewals of a lock over HTTP
	response time.Duration // for an HTTP request, beyond its wait
}

func newFleet(t *testing.T, kind fleetKind, limit fleetMemory) *fleet {
	f := &fleet{t: t, kind: kind, timeout: withSlack(30 * time.Second), began: time.Now(), cpu: ownCPU(), event: "the start"}
	f.fleetTiming = fleetTiming{ttl: f.timeout, renewal: f.timeout / 3, response: f.timeout}
	least := fleetGroup
	if kind.proxy != "" {
		f.fleetTiming, least = manualTiming(), leastMixedFleet
	}

	f.ctx, f.cancel = context.WithCancel(t.Context())
	f.faults = &fleetFaults{}
	f.members = &fleetMembers{t: t, limit: limit, faults: f.faults}
	for i := range f.begun {
		f.begun[i] = make(chan struct{})
	}
	scaled := float64(kind.clients) * *fleetScale
	f.addClients(max(int(scaled), least))
	return f
}

func withSlack(d time.Duration) time.Duration { return d * time.Duration(*fleetSlack) }

func (f *fleet) run() {
	m := f.members
	m.begin(f.timeout)
	if f.kind.proxy != "" {
		f.proxy = startTLSProxy(f.t, f.kind.proxy, httpAddresses(m.cluster), m.certs)
	}

	tooLong := time.AfterFunc(withSlack(slowest), f.cancel)
	load := f.kind.prepare(f)
	if !tooLong.Stop() || f.faults.any() {
		f.t.Fatal("couldn't create the fleet's data")
	}
	before := m.requests()
	for _, c := range f.clients {
		f.running.Go(func() {
			load.client(c)
			c.gone.Store(true)
		})
	}
	f.awaitClients()
	f.takeStep("the first change", load)
	m.checkErrorRate(before)

	leader := m.cluster.leader()
	m.kill(leader)
	f.takeStep("the leader's death", load)
	m.start(leader)
	m.awaitReady(leader)
	if f.proxy == nil {
		f.restartEach(append(m.cluster.others(leader), leader), load) // the leader has no clients yet
	} else {
		f.patchDay(load)
	}

	if load.missing != nil {
		f.faults.add(lostEvent, "items that no worker has received", f.await(load.missing))
	}
	var alerts []string
	f.await(func() int {
		alerts = m.alerts()
		return len(alerts)
	})
	for _, alert := range alerts {
		f.faults.add(lastingAlert, alert, 1)
	}
	f.through = true
}

// restartEach takes a step for each member, during which that member is down.
func (f *fleet) restartEach(members []*process, load fleetLoad) {
	for _, p := range members {
		f.members.stop(p)
		f.takeStep("the stop of "+p.name, load)
		f.members.start(p)
		f.members.awaitReady(p)
	}
}

// takeStep makes the next change, and waits until all clients have seen it.
func (f *fleet) takeStep(event string, load fleetLoad) {
	f.beginStep(event, load)
	f.awaitClients()
}

func (f *fleet) beginStep(event string, load fleetLoad) {
	f.event = event
	step := int(f.step.Add(1))
	close(f.begun[step])
	f.running.Go(func() { load.change(step) })
}

// awaitClients ends the run if some clients don't complete the step.
func (f *fleet) awaitClients() {
	step, began := f.step.Load(), time.Now()
	behind := f.await(func() (behind int) {
		f.served = 0
		for _, c := range f.clients {
			switch {
			case c.gone.Load():
			case c.reached.Load() >= step:
				f.served++
			default:
				behind++
			}
		}
		return behind
	})
	f.pauses.endStep()
	f.members.probeAll()
	f.members.checkAlive()
	if behind > 0 || f.served == 0 {
		f.t.Fatalf("%d clients aren't served after %s", len(f.clients)-f.served, f.event)
	}
	f.t.Logf("%s: %d clients served after %.1f s", f.event, f.served, time.Since(began).Seconds())
}

// await waits until left returns 0, or hasn't fallen for the fleet's timeout. It returns the last result. A run that has already
// failed waits less.
func (f *fleet) await(left func() int) int {
	least, fell := left(), time.Now()
	for n := least; ; n = left() {
		f.members.checkAlive()
		if n < least {
			least, fell = n, time.Now()
		}
		patience := f.timeout
		if f.faults.any() {
			patience /= 3
		}
		if n == 0 || time.Since(fell) > patience {
			return n
		}
		time.Sleep(100 * time.Millisecond) // polls other processes
	}
}

// finish ends clients and members, reports the faults, and returns the row of the table.
func (f *fleet) finish() string {
	f.faults.close()
	took, cpu := time.Since(f.began), ownCPU()-f.cpu
	f.cancel()
	f.members.end()
	if f.proxy != nil {
		f.proxy.stop()
	}
	f.running.Wait()
	f.faults.report(f.t)
	row := f.row(took, cpu)
	f.t.Logf("\n%s", fleetTable([]string{fleetHeader, row}))
	return row
}
