package whole

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/test/sick"
	"github.com/coord-kv/coord/test/workload"
)

// The scenarios in this file check what docs/reference/members.md promises under "Slow disks and
// links", with the default options.

// settleTime is how long a cluster may take to get around a sick member.
const settleTime = 10 * time.Second

func promises() []scenario {
	all := []scenario{
		{"disk-pause/leader", nil, func(w *world) { w.diskPause(true) }},
		{"disk-pause/follower", nil, func(w *world) { w.diskPause(false) }},
		{"bursts/starved", nil, func(w *world) {
			w.oneSick("starved", inBursts(pause, 250*time.Millisecond, 60*time.Millisecond), w.leader())
		}},
		{"bursts/link", nil, func(w *world) {
			w.oneSick("bursty link", inBursts(cut(true, w.members...), 250*time.Millisecond, 60*time.Millisecond), w.leader())
		}},
		{"bulk-uploads", nil, (*world).bulkUploads},
		{"no-majority", nil, (*world).noMajority},
		{"rolling-restart", nil, (*world).rollingRestart},
		{"lost-leader", nil, (*world).lostLeader},
	}
	for _, f := range sick.OfOne {
		all = append(all, scenario{"one-sick/" + f.Name, nil, func(w *world) {
			leader := w.leader()
			w.oneSick(f.Name, slowDown(f.Slowdown), pick(w, leader, leader, w.others(leader)[0]))
		}})
	}
	for _, f := range sick.OfAll {
		all = append(all, scenario{"all-slow/" + f.Name, nil, func(w *world) { w.allSlow(f) }})
	}
	return all
}

// probe is a Go client that writes steadily, and measures its calls.
type probe struct {
	name string
	at   *machine // nil if it has all endpoints
	stop func()

	mu    sync.Mutex
	calls []timedCall
}

type timedCall struct {
	began, ended time.Time // ended is zero while the call is in progress
	err          error
}

// startProbe starts a probe that writes about 30 KB a second.
func (w *world) startProbe(at *machine) *probe {
	p, machines := &probe{name: "all members", at: at}, w.Machines
	if at != nil {
		p.name, machines = at.Name, []*workload.Machine{at.Machine}
	}
	c := w.client(machines)
	p.stop = w.background(func(ctx context.Context) {
		for n := 0; n == 0 || sleep(ctx, 50*time.Millisecond+w.UpTo(100*time.Millisecond)); n++ {
			p.mu.Lock()
			p.calls = append(p.calls, timedCall{began: time.Now()})
			p.mu.Unlock()
			call, cancel := context.WithTimeout(ctx, 10*time.Second)
			_, err := c.Create(call, "/probe of "+p.name, make([]byte, []int{16, 16, 16, 12 << 10}[n%4]), coord.OrSet())
			cancel()
			p.mu.Lock()
			p.calls[n].ended, p.calls[n].err = time.Now(), err
			p.mu.Unlock()
		}
	})
	return p
}

// startProbes starts a probe at each member, and lets them work for a moment.
func (w *world) startProbes() (all []*probe) {
	for _, m := range w.members {
		all = append(all, w.startProbe(m))
	}
	w.wait(w.between(2*time.Second, 3*time.Second))
	return all
}

// timing describes the calls of a probe in a period.
type timing struct {
	median, worst time.Duration
	err           error // of a call that has failed
}

// since returns the timing of the calls that hadn't ended at a time. Only what they have taken since then counts.
func (p *probe) since(from time.Time) (t timing) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var took []time.Duration
	for _, c := range p.calls {
		if ended := cmp.Or(c.ended, time.Now()); !ended.Before(from) {
			took = append(took, min(ended.Sub(c.began), ended.Sub(from)))
			t.err = cmp.Or(t.err, c.err)
		}
	}
	slices.Sort(took)
	if len(took) > 0 {
		t.median, t.worst = took[len(took)/2], took[len(took)-1]
	}
	return t
}

// expectCalls fails the run if a call of the probes has failed since a time, or if they were slower than the limits. It leaves out
// the probe at one member, which may be nil.
func (w *world) expectCalls(probes []*probe, except *machine, since time.Time, median, worst time.Duration, situation string) {
	for _, p := range probes {
		t := p.since(since)
		if p.at != nil && p.at == except {
			continue
		}
		w.note("%s, writes at %s: %+v", situation, p.name, t)
		if t.err != nil {
			w.Violate("%s, a write at %s has failed: %v", situation, p.name, t.err)
		} else if t.median > median || t.worst > worst {
			w.Violate("%s, writes at %s took %v at the median and up to %v; the limits are %v and %v", situation, p.name, t.median, t.worst, median, worst)
		}
	}
}

// expectReady lets time pass, and fails the run if one of some members isn't ready meanwhile.
func (w *world) expectReady(lasts time.Duration, situation string, members ...*machine) {
	for end := time.Now().Add(lasts); !passed(end); w.wait(time.Second) {
		for _, m := range members {
			if s := m.Status(); !s.Ready {
				w.Violate("%s, %v wasn't ready: %+v", situation, m, s.Conditions)
			}
		}
	}
}

// expectTerm fails the run if there was an election.
func (w *world) expectTerm(leader *machine, term uint64, situation string) {
	if now := leader.Status().Term; now != term {
		w.Violate("%s, %v didn't stay the leader: the term has risen from %d to %d", situation, leader, term, now)
	}
}

// expectProbesAnswered checks that a member answers its health checks in time, whatever its disk does.
func (w *world) expectProbesAnswered(m *machine) {
	c := w.httpClient(w.newHost())
	defer c.CloseIdleConnections()
	c.Timeout = 2 * time.Second
	for _, path := range []string{"/readyz", "/metrics", "/v1/cluster"} {
		if status, answer := w.ask(c, m, "GET", path, ""); status == 0 {
			w.Violate("%v hasn't answered %s within %v: %s", m, path, c.Timeout, answer)
		}
	}
}

// healthyWrite is far above what a write takes in a healthy cluster, and far below what it takes through a sick leader.
const healthyWrite = 25 * time.Millisecond

// oneSick: soon, the cluster works about as well as if the sick member were off. A client with all endpoints keeps its lock.
func (w *world) oneSick(name string, f fault, victim *machine) {
	const observed = 8 * time.Second
	w.PrepareKeeper()
	probes := w.startProbes()
	w.inflict(name, f, settleTime+observed, victim)
	began := time.Now()
	w.wait(settleTime)
	settled := time.Now()
	situation := fmt.Sprintf("%v after %v got the fault %q", settleTime, victim, name)
	w.expectReady(observed-time.Second, situation, w.others(victim)...)
	w.expectCalls(probes, victim, settled, healthyWrite, time.Second, situation)
	w.heal()
	if err := w.CheckKeeper(began); err != nil {
		w.Violate("%v", err)
	}
}

// diskPause: a quick disk stops for a while, again and again. The healthy majority goes on after a few ticks.
func (w *world) diskPause(atLeader bool) {
	for range 4 {
		victim := w.leader()
		if !atLeader {
			victim = pick(w, w.others(victim)...)
		}
		w.wait(w.between(time.Second, 2*time.Second))
		lasts, began := pick(w, 2*time.Second, 4*time.Second), time.Now()
		w.inflict("disk pause", slowDown(sick.Slowdown{Stalled: true}), lasts, victim)
		// The cluster is idle, so the goroutine that receives the first write of this client is the first to meet the disk.
		probes := []*probe{w.startProbe(pick(w, w.others(victim)...))}
		w.wait(lasts - 100*time.Millisecond)
		w.expectProbesAnswered(victim)
		w.wait(w.between(2*time.Second, 3*time.Second))
		w.expectCalls(probes, victim, began, healthyWrite, 500*time.Millisecond, fmt.Sprintf("when the disk of %v paused for %v", victim, lasts))
		probes[0].stop()
	}
}

// allSlow: everything is slower, and nothing fails. The leader stays, and an election succeeds.
func (w *world) allSlow(f sick.Fault) {
	const slowWrite = 5 * time.Second
	probes := w.startProbes()
	leader, began := w.leader(), time.Now()
	term, situation := leader.Status().Term, fmt.Sprintf("with the fault %q at all members", f.Name)
	w.inflict(f.Name, slowDown(f.Slowdown), 25*time.Second, w.members...)
	w.expectReady(15*time.Second, situation, w.members...)
	w.expectTerm(leader, term, situation)
	w.expectCalls(probes, nil, began, slowWrite, slowWrite, situation)
	w.inflict("kill", crash(false), settleTime, leader)
	w.within(settleTime, "a new leader is elected "+situation, func() bool { return w.leader() != nil })
}

// bulkUploads: the leader's backlog is what any leader would have. It stays, and no upload fails.
func (w *world) bulkUploads() {
	const lasts, situation = 12 * time.Second, "under bulk uploads over equal links"
	leader := w.leader()
	term := leader.Status().Term
	var failed atomic.Int64
	w.inflict("narrow-link", slowDown(sick.Slowdown{LinkRate: 1 << 20}), lasts+settleTime, w.members...)
	w.inflict("uploads", upload(16, 125_000, func(ok bool) {
		if !ok {
			failed.Add(1)
		}
	}), lasts, leader)
	w.wait(lasts)
	w.expectTerm(leader, term, fmt.Sprintf("%s, of which %d failed", situation, failed.Load()))
	if n := failed.Load(); n > 0 {
		w.Violate("%s, %d uploads have failed", situation, n)
	}
}

// noMajority: if no majority can store entries, no member is ready, and health checks are answered.
func (w *world) noMajority() {
	const limit = 5*time.Second + 2*time.Second // and the time until the next entry, and until the next status
	w.startProbes()
	w.inflict("stalled-disk", slowDown(sick.Slowdown{Stalled: true}), limit+3*time.Second, w.members...)
	w.wait(limit)
	for _, m := range w.members {
		w.expectProbesAnswered(m)
		if m.Status().Ready {
			w.Violate("%v is ready, although all disks have stalled %v ago", m, limit)
		}
	}
}

// rollingRestart: a planned stop fails no request of a client with all endpoints, and takes no lock away.
func (w *world) rollingRestart() {
	w.PrepareKeeper()
	probes := []*probe{w.startProbe(nil), w.startProbe(nil), w.startProbe(nil)}
	began := time.Now()
	for range 4 {
		w.wait(w.between(time.Second, 2*time.Second))
		w.inflict("restart", terminate, w.between(time.Millisecond, time.Second), pick(w, w.leader(), pick(w, w.members...)))
		w.heal()
		w.Settle()
	}
	w.expectCalls(probes, nil, began, healthyWrite, time.Second, "during a rolling restart")
	if err := w.CheckKeeper(began); err != nil {
		w.Violate("%v", err)
	}
}

// lostLeader: the leader's process or machine vanishes. Writes at the other members go on after a short pause.
func (w *world) lostLeader() {
	probes := w.startProbes()
	for _, power := range []bool{false, true} {
		leader, began := w.leader(), time.Now()
		w.inflict("lost leader", crash(power), 4*time.Second, leader)
		w.wait(3 * time.Second)
		w.expectCalls(probes, leader, began, healthyWrite, 2*time.Second, "after the loss of the leader")
		w.heal()
		w.Settle()
		w.wait(settleTime / 2) // the probe there connects again
	}
}
