//go:build linux

package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// slowFaults leave the members running, but slow or stuck.
var slowFaults = []fault{
	{"slow-disk", cachingDisks, ailment{cause: slowDisks(200 * time.Millisecond), deposes: true, finding: aboutDisk}.one},
	// ext4 flushes twice for a sync that needs its journal, so this is the promised 200 ms.
	{"slow-disk-all", cachingDisks, ailment{cause: slowDisks(100 * time.Millisecond), finding: aboutDisk}.all},
	{"stalled-disk", cachingDisks, stalledDisk.one},
	{"stalled-disk-all", cachingDisks, stalledDisk.all},
	{"delay", badLinks, ailment{cause: links(farAway), finding: aboutLink}.one},
	{"delay-all", badLinks, ailment{cause: links(farAway)}.all},
	{"loss", badLinks, ailment{cause: links(quality{loss: 0.2})}.one},
	{"loss-all", badLinks, ailment{cause: links(quality{loss: 0.02})}.all},
	{"narrow", badLinks, ailment{cause: links(quality{rate: 200e3, buffer: 500 * time.Millisecond})}.one},
	{"narrow-all", badLinks, ailment{cause: links(narrow)}.all},
	{"mtu", badLinks, wrongMTU.one},
	{"mtu-all", badLinks, wrongMTU.all},
	{"blocked-log", nothing, func(r *round, m *machine) { r.blockLogs(m) }},
	{"blocked-log-all", nothing, func(r *round, _ *machine) { r.blockLogs(r.all()...) }},
	{"overload", badLinks, func(r *round, m *machine) { r.overload(m) }},
	{"overload-all", badLinks, func(r *round, _ *machine) { r.overload(r.all()...) }},
	{"catch-up", badLinks, (*round).catchUp},
}

var (
	stalledDisk = ailment{cause: (*round).stallDisks, stops: true, deposes: true, finding: aboutDisk}
	wrongMTU    = ailment{cause: links(quality{mtu: 1300}), stops: true, finding: aboutLink} // a leader may go on with small packets

	farAway = quality{delay: 150 * time.Millisecond}
	narrow  = quality{rate: 2e6, buffer: 100 * time.Millisecond} // several times what the clients write

	aboutDisk = regexp.MustCompile(`\b(disk|syncs?)\b`)
	aboutLink = regexp.MustCompile(`\b(links?|streams?|round trips?|packets)\b`)
)

// ailment is something that makes members sick.
type ailment struct {
	// cause makes members sick, waits for the effect, and calls during. The round heals what is left.
	cause   func(r *round, sick []*machine, during func())
	stops   bool           // the log stands still at a sick member, so the cluster isn't healthy
	deposes bool           // a sick leader must hand over
	finding *regexp.Regexp // what coord doctor must say about a sick member; may be nil
}

// one checks that the other members do the work of a sick one.
func (a ailment) one(r *round, m *machine) {
	healthy := r.others(m)
	r.PrepareKeeper()
	led := r.leader(m) == m
	stale := r.timesStale(healthy)
	began := r.begin()
	a.cause(r, []*machine{m}, func() {
		if a.deposes {
			r.Await("another member than "+m.Name+" leads", func() bool { return slices.Contains(healthy, r.leader(healthy[0])) })
			if led {
				r.measure("hand-over of a sick leader", time.Since(began))
			}
		}
		r.measure("time until the others of a sick member work steadily", r.awaitSteady(healthy).Sub(began))
		r.measure("pause of writes with a sick member", r.Pause())
		if !led && r.timesStale(healthy) > stale {
			r.doubt("a healthy member has become stale because of the follower %s", m.Name)
		}
		a.diagnose(r, m)
		r.checkKeeper(began)
	})
}

// all checks that nothing fails if all members are slow alike. If they are stuck, they must still say so.
func (a ailment) all(r *round, m *machine) {
	if a.stops {
		a.cause(r, r.all(), func() { a.diagnose(r, m) })
		return
	}
	r.PrepareKeeper()
	stale, began := r.timesStale(r.members), r.begin()
	a.cause(r, r.all(), func() {
		r.measure("time until slow members work steadily", r.awaitSteady(r.members).Sub(began))
		r.measure("pause of writes with slow members", r.Pause())
		if r.timesStale(r.members) > stale {
			r.doubt("a member has become stale, although all were slow alike")
		}
		a.diagnose(r, m)
		leader := r.awaitLeader()
		rest := r.others(leader)
		kill(leader)
		r.timed("election among slow members", func() {
			r.Await("a slow member is elected", func() bool { return slices.Contains(rest, r.leader(rest[0])) })
		})
		r.AwaitWriters()
		r.checkKeeper(began)
	})
}

// diagnose checks that an operator can find out what is wrong with a member.
func (a ailment) diagnose(r *round, m *machine) {
	if a.finding != nil {
		r.awaitFinding(m, a.finding)
	}
	r.probe(m, a.stops)
}

func links(q quality) func(*round, []*machine, func()) {
	return func(r *round, sick []*machine, during func()) {
		y := r.degrade(q, sick...)
		r.Await("the bad link has lost or delayed packets", func() bool { return y.hit.Load() >= 3 })
		during()
	}
}

func slowDisks(flush time.Duration) func(*round, []*machine, func()) {
	return func(r *round, sick []*machine, during func()) {
		for _, m := range sick {
			must(m.tell(flush.String()))
			defer m.tell("0s") // also after a violation: a member can't end while it waits for its disk
		}
		for _, m := range sick {
			r.Await(m.Name+" waits for its disk", func() bool { return m.delayedFlushes() > 0 })
		}
		during()
	}
}

func (r *round) stallDisks(sick []*machine, during func()) {
	r.logs.without(func() { // a read would wait behind the flush
		stale := r.timesStale(sick)
		slowDisks(time.Hour)(r, sick, func() {
			during()
			r.Await("a member with a stalled disk is stale", func() bool { return r.timesStale(sick) > stale })
		})
	}, sick...)
}

// blockLogs stops reading the standard error of members. Then it kills a member, the leader if that leaves a blocked one. The
// blocked ones have something to log then, and there is no majority of three without them.
func (r *round) blockLogs(sick ...*machine) {
	dead := r.awaitLeader()
	if len(sick) == 1 && dead == sick[0] {
		dead = r.another(dead)
	}
	m := sick[slices.IndexFunc(sick, func(m *machine) bool { return m != dead })]
	var lines int
	func() {
		for _, m := range sick {
			defer m.stderr.block()()
		}
		lines = r.logged(m, "\n")
		r.endure(func() {
			kill(dead)
			r.awaitSilence(dead, m)
		})
		r.probe(m, true)
	}()
	r.Await("the messages that "+m.Name+" couldn't write arrive", func() bool { return r.logged(m, "\n") > lines })
}

// overload sends more writes to some members than the cluster can replicate within its request-timeout, and sends more when those
// fail. Narrow links make that independent of the machine's speed. The cluster must recover while the links are still narrow.
func (r *round) overload(targets ...*machine) {
	// In all, less than the log that members keep for the collector.
	const (
		callers = 256
		waves   = 3
		size    = 24 << 10
	)
	r.degrade(narrow, r.members...)
	value := strings.Repeat("x", size)
	var failed atomic.Int64
	r.Await("writes fail because there are too many", func() bool {
		r.logs.collect()
		var flood sync.WaitGroup
		for i := range callers {
			flood.Go(func() {
				for range waves {
					if !r.Put(targets[i%len(targets)].Machine, fmt.Sprint("/ballast-", i%8), value) {
						failed.Add(1)
					}
				}
			})
		}
		flood.Wait()
		return failed.Load() > 0
	})
	ended := time.Now()
	r.probe(targets[0], false)
	r.measure("recovery from overload", r.awaitSteady(r.members).Sub(ended))
}

// catchUp lets a member get its snapshot through a narrow link, while the clients go on writing.
func (r *round) catchUp(m *machine) {
	r.leaveBehind(m, func() {
		r.degrade(quality{rate: 2 * narrow.rate, buffer: narrow.buffer}, m)
	})
	r.Settle()
}
