package whole

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
	"github.com/coord-kv/coord/test/testenv"
)

// TestContract lets untidy but correct programs compete for a few things, and judges what they were told with check.Contract.
func TestContract(t *testing.T) {
	for _, s := range []struct {
		scenario
		seeds int
	}{
		{scenario{"healthy", oneMember, func(w *world) { newContract(w, false).play() }}, 10},
		{scenario{"faults", threeMembers, func(w *world) { newContract(w, true).play() }}, 1},
		{scenario{"restarts", threeMembers, playRestarts}, 3},
	} {
		if given("seeds") {
			s.seeds = *seeds
		} else if testenv.Sample(t) {
			s.seeds /= 10
		}
		t.Run(s.name, func(t *testing.T) {
			counts, first := map[string]int{}, chooseFirstSeed()
			for n := range uint64(s.seeds) {
				t.Run(fmt.Sprint(first+n), func(t *testing.T) { run(t, s.scenario, first+n, counts) })
			}
			logCounts(t, counts)
		})
	}
}

// playRestarts has no other faults than planned restarts, of one member at a time. So a holder with
// a connection can be judged: it has time to stop after that connection has ended.
func playRestarts(w *world) {
	c := newContract(w, true)
	c.restarts = true
	c.play()
}

func oneMember(w *world) {
	w.size, w.trustsLog = 1, true
	w.options = []string{"--journal-size=16MiB"}
}

func threeMembers(w *world) { w.options = []string{"--journal-size=16MiB", "--request-timeout=2s"} }

const (
	contractTime = 20 * time.Second // in which programs begin something new
	stopTime     = time.Second      // the longest that a holder needs to stop its work
	never        = 24 * time.Hour
)

// contract is a run of TestContract.
type contract struct {
	*world
	faults   bool
	restarts bool          // all faults are planned restarts
	ttl      time.Duration // of all sessions
	things   []*thing
	end      time.Time
	observer *http.Client // of the operator and the fence; it never pauses
	ports    atomic.Int32 // number of ports that instances have got

	mu      sync.Mutex
	told    check.Contract
	clients []*http.Client
}

func newContract(w *world, faults bool) *contract {
	c := &contract{world: w, faults: faults, ttl: pick(w, 4*time.Second, 6*time.Second, 9*time.Second), end: time.Now().Add(contractTime)}
	c.observer = c.newHTTPClient(w.newHost())
	c.told = check.Contract{Notice: c.ttl + stopTime, Grace: 15 * time.Second, Patience: 4 * time.Second}
	if faults {
		c.told.Notice += 5 * time.Second // for which a member may be behind without being stale
	}
	for i := range 2 + w.rng.IntN(2) {
		c.things = append(c.things, c.newThing(pick(w, someKinds...), i))
	}
	return c
}

func (c *contract) play() {
	var all sync.WaitGroup
	for i := range 4 {
		open := pick(c.world, openHTTP, openHTTP, openWebSocket, openGo, openGo)
		all.Go(func() { c.runProgram(fmt.Sprint("p", i), open) })
	}
	if c.rng.IntN(3) > 0 {
		all.Go(c.operate)
	}
	c.cleanUp = append(c.cleanUp, func() {
		all.Wait()
		for _, client := range c.clients {
			client.CloseIdleConnections()
		}
	})
	for c.faults && !passed(c.end) {
		if c.restarts {
			c.inflict("restart", terminate, c.between(time.Millisecond, time.Second), pick(c.world, c.members...))
			c.wait(2 * time.Second)
			c.Settle()
			continue
		}
		c.injectRandom()
		c.wait(c.between(time.Second, 8*time.Second))
	}
	c.heal()
	all.Wait()
	if c.faults {
		c.Settle()
		c.wait(2*c.ttl + 15*time.Second) // for abandoned sessions, and those of requests
		c.told.Healthy = time.Now()
	}
	c.wait(c.ttl + c.told.Patience)
	for _, t := range c.things {
		c.expectFree(t)
	}
	if err := c.told.Check(); err != nil {
		c.Violate("%v", err)
	}
}

// expectFree asks for a thing after all programs have ended.
func (c *contract) expectFree(t *thing) {
	p := c.newTenant("last")
	s := &httpSession{tenant: p, client: c.observer}
	if g, err := s.acquire(&attempt{thing: t, client: p.name, wait: time.Second}); err != nil {
		c.told.Waits = append(c.told.Waits, check.Wait{Client: p.name, Thing: t.dir, From: time.Now(), To: time.Now(), Refused: true})
	} else {
		g.release()
	}
	p.threads.Wait()
}

// record changes what clients were told.
func (c *contract) record(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

// oneIn is true in one of n calls.
func (c *contract) oneIn(n int) bool { return c.Rand.IntN(n) == 0 }

func oneOf[T any](c *contract, from ...T) T { return from[c.Rand.IntN(len(from))] }

// session is a session or lease, as a program uses it through one interface. All threads of the program share it.
type session interface {
	offers(*thing) bool
	// acquire returns errRefused if the thing is taken, and errUnknown if the session may have got it.
	acquire(*attempt) (*grant, error)
	close()
}

var (
	errRefused = errors.New("the thing is taken")
	errUnknown = errors.New("the outcome is unknown")

	// errInterrupted is why a holder stops whose connection has ended, although its grant may go
	// on.
	errInterrupted = errors.New("its member has stopped")
)

// attempt is a request for a thing.
type attempt struct {
	*thing
	client         string // unique
	owner          string // "" for the default, which is the same for all threads
	shared         bool
	hold           bool          // over HTTP, the connection holds it, if its kind allows that
	delay, atLeast time.Duration // of an exclusive lock; so short that patience covers them
	alone          bool          // no other thread of the session asks for the thing until this one has released it
	wait           time.Duration // may be 0
	giveUp         time.Duration // when the client cancels the request; 0 for never
	asked          time.Time
}

// grant is what a client was told about something that it has got.
type grant struct {
	token     op.Zxid
	session   string
	confirmed time.Time       // as in check.Hold
	valid     time.Time       // as in check.Hold
	held      context.Context // ends when the client is told that the grant has ended
	alive     context.Context // ends when a library gives up the session; may be nil

	renew   func()      // changes the fields above; may be nil
	resume  func()      // is renew for a grant that a connection has held; may be nil
	release func() bool // reports whether the grant is certainly gone
	abandon func()      // does what is needed if the holder never releases; may be nil
}

// tenant is a program during the life of one session.
type tenant struct {
	*contract
	name      string
	host      *host
	session   session
	threads   sync.WaitGroup
	attempts  atomic.Int32
	paused    atomic.Bool // now or earlier
	favourite *thing      // for which its threads often meet
	anonymous bool        // all threads have the default owner

	// The lock of the contract guards these.
	busy  map[*attempt]bool
	holds []*check.Hold
}

func (c *contract) newTenant(name string) *tenant {
	return &tenant{contract: c, name: name, host: c.newHost(), favourite: oneOf(c, c.things...), anonymous: c.oneIn(3), busy: map[*attempt]bool{}}
}

// disturbed reports whether responses may be late, and the session may expire although the program keeps it alive.
func (p *tenant) disturbed() bool { return p.faults || p.paused.Load() }

// runProgram uses one session after the other. open may return nil.
func (c *contract) runProgram(name string, open func(*tenant) session) {
	for n := 0; sleep(c.Context(), c.UpTo(time.Second)) && !passed(c.end); n++ {
		p := c.newTenant(fmt.Sprint(name, ".", n))
		p.session = open(p)
		if p.session == nil {
			continue
		}
		for range 1 + c.Rand.IntN(3) {
			p.threads.Go(p.work)
		}
		p.threads.Go(p.disturb)
		p.threads.Wait()
		p.session.close()
		c.record(func() {
			for _, h := range p.holds {
				if h.Gone.IsZero() {
					h.Gone = time.Now().Add(c.ttl)
				}
			}
		})
	}
}

// disturb breaks the connections of the program a few times, and sometimes pauses it.
func (p *tenant) disturb() {
	for range p.Rand.IntN(3) {
		time.Sleep(p.UpTo(p.ttl))
		p.note("%s loses its connections", p.name)
		p.net.change(func() { p.net.closeAll(func(c *conn) bool { return c.host == p.host }) })
	}
	if p.oneIn(10) {
		time.Sleep(p.UpTo(p.ttl))
		pause := p.UpTo(2 * p.ttl)
		p.note("%s pauses for %v", p.name, pause)
		p.paused.Store(true)
		p.add(&check.Hold{From: time.Now(), Gone: time.Now().Add(pause + p.ttl)}) // its turn may come anywhere
		p.net.change(func() { p.host.paused++ })
		time.Sleep(pause)
		p.net.change(func() { p.host.paused-- })
	}
}

func (p *tenant) add(h *check.Hold) *check.Hold {
	p.record(func() { p.told.Holds, p.holds = append(p.told.Holds, h), append(p.holds, h) })
	return h
}

// mayHold records that the session may have a thing from a time on, although no thread relies on it.
func (p *tenant) mayHold(t *thing, from time.Time) *check.Hold {
	return p.add(&check.Hold{Thing: t.dir, From: from})
}

// later runs f after a while, in which the thing may have gone to another thread.
func (p *tenant) later(f func()) {
	p.threads.Go(func() {
		time.Sleep(p.UpTo(oneOf(p.contract, 10*time.Millisecond, time.Second, p.ttl)))
		f()
	})
}

// work is a thread.
func (p *tenant) work() {
	for range 1 + p.Rand.IntN(5) {
		if !sleep(p.Context(), p.UpTo(oneOf(p.contract, time.Millisecond, time.Second, time.Second, p.ttl))) || passed(p.end) {
			return
		}
		a := p.begin(oneOf(p.contract, p.favourite, oneOf(p.contract, p.things...)))
		if a == nil {
			continue
		}
		g, err := p.session.acquire(a)
		p.note("%s has asked for %s: %v", a.client, a.dir, err)
		p.record(func() {
			p.told.Waits = append(p.told.Waits, check.Wait{Client: a.client, Thing: a.dir, From: a.asked, To: time.Now(), Refused: err == errRefused})
		})
		switch err {
		case nil:
			p.use(a, g)
		case errUnknown:
			p.mayHold(a.thing, a.asked)
			p.finish(a, false)
		default:
			p.finish(a, true)
		}
	}
}

// begin chooses how to ask for a thing. It returns nil if a correct program can't ask now.
func (p *tenant) begin(t *thing) (a *attempt) {
	a = &attempt{
		thing: t, client: fmt.Sprint(p.name, ".", p.attempts.Add(1)), asked: time.Now(),
		shared: t.kind == readWrite && p.oneIn(2), hold: p.oneIn(3), alone: t.oncePerSession() || p.oneIn(4),
		wait: oneOf(p.contract, 0, time.Millisecond+p.UpTo(p.ttl), 2*p.ttl, 2*p.ttl).Truncate(time.Millisecond),
	}
	if !p.anonymous && !p.oneIn(4) {
		a.owner = a.client
	}
	if t.isLock() && t.kind != semaphore && !a.shared {
		a.delay, a.atLeast = oneOf(p.contract, 0, 0, 500*time.Millisecond), oneOf(p.contract, 0, 0, 0, 500*time.Millisecond)
	}
	if p.oneIn(10) {
		a.giveUp = 1 + p.UpTo(oneOf(p.contract, 5*time.Millisecond, p.ttl))
	}
	_, resumes := p.session.(*wsSession)
	allowed := p.session.offers(t)
	p.record(func() {
		for b := range p.busy {
			twins := resumes && a.owner == b.owner && a.shared == b.shared // nothing tells their repeated requests apart
			if b.thing == t && (a.alone || b.alone || twins) {
				allowed = false
			}
		}
		if allowed {
			p.busy[a] = true
		}
	})
	if !allowed {
		return nil
	}
	return a
}

// finish ends an attempt. Unless it is certain that the session has nothing left of it, it goes on excluding others.
func (p *tenant) finish(a *attempt, certain bool) {
	if certain {
		p.record(func() { delete(p.busy, a) })
	}
}

// use relies on a grant for a while, and then usually releases it.
func (p *tenant) use(a *attempt, g *grant) {
	p.count(fmt.Sprint("grants: ", a.kind))
	h := &check.Hold{Client: a.client, Thing: a.dir, Token: g.token, Limit: a.limit, Asked: a.asked, From: time.Now()}
	if a.shared {
		h.Limit = math.MaxInt
	}
	p.add(h)
	p.rely(a, g, h)
	if g.held.Err() != nil {
		p.count("losses that a holder was told")
		if why := context.Cause(g.held); why == errInterrupted {
			p.count("connections of holders that a restart ended")
		} else {
			p.ended(h, fmt.Sprint("its holder was told: ", why))
		}
		if g.alive == nil {
			g.alive = context.Background()
		}
		sleep(g.alive, p.UpTo(stopTime))
	}
	gaveUp := g.alive != nil && g.alive.Err() != nil && p.disturbed()
	if gaveUp || context.Cause(g.held) == errInterrupted {
		g.valid = time.Now()
	}
	p.record(func() {
		h.Confirmed, h.Valid = g.confirmed, g.valid
		h.Until = time.Now().Add(min(0, time.Until(g.valid)))
		if h.Until.IsZero() || h.Until.Before(h.From) {
			h.Until = h.From
		}
	})
	p.note("%s stops relying on %s with token %d", a.client, a.dir, g.token)
	if g.abandon != nil && p.oneIn(12) {
		p.note("%s never releases", a.client)
		g.abandon()
		return
	}
	gone := g.release()
	if gone {
		p.record(func() { h.Gone = time.Now() })
	}
	p.finish(a, gone)
}

// rely works in a few steps, with renewals between them. A step is short, or takes all the time that is left, or even more.
func (p *tenant) rely(a *attempt, g *grant, h *check.Hold) {
	const probeTime = 20 * time.Millisecond
	for step := range 1 + p.Rand.IntN(3) {
		if g.renew != nil && (step > 0 || !g.valid.After(time.Now())) {
			g.renew()
		}
		work := p.UpTo(oneOf(p.contract, 100*time.Millisecond, time.Second))
		if p.oneIn(7) {
			work = min(time.Until(g.valid), 3*p.ttl/2) + oneOf(p.contract, 0, 0, p.UpTo(p.ttl))
		}
		if !sleep(g.held, work-probeTime) || g.held.Err() != nil {
			return
		}
		p.threads.Go(func() {
			if news := p.probe(a.thing, g.token, g.session); news != "" {
				p.ended(h, news)
			}
		})
		if !sleep(g.held, probeTime) {
			return
		}
	}
}

// ended records the first news that a grant has ended, unless the holder may have released it.
func (c *contract) ended(h *check.Hold, news string) {
	c.record(func() {
		if h.Ended.IsZero() && h.Until.IsZero() {
			h.Ended, h.News = time.Now(), news
		}
	})
}
