package sim

import (
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/coord-kv/coord/internal/cluster/replica/core"
	"github.com/coord-kv/coord/test/testenv"
	"github.com/coord-kv/coord/watch"
)

var trials = flag.Int("trials", 1, "number of seeds for each case of the TestPromise tests")

// trial is a cluster with coord's default timeouts and steady clients. Its only faults are those that a test causes.
type trial struct {
	*world
	t       *testing.T
	clients []*steady

	stale    []incident // members that were stale, sampled
	leaders  []incident // members that had a follower, sampled
	deceived []incident // members that were ready although nothing was committed for settleTime
}

// settleTime is how long the cluster may take to cope with a fault.
const settleTime = 10 * time.Second

// eachSeed runs a subtest for n seeds, or for the one of the flag -seed.
func eachSeed(t *testing.T, name string, n int, f func(t *testing.T, seed uint64)) {
	testenv.Long(t)
	first := *firstSeed
	if *oneSeed != 0 {
		first, n = *oneSeed, 1
	}
	for seed := first; seed < first+uint64(n); seed++ {
		t.Run(fmt.Sprintf("%s/%d", name, seed), func(t *testing.T) { f(t, seed) })
	}
}

// quietProfile has fast disks and a local network. Every fourth seed has five members.
func quietProfile(seed uint64) Profile {
	p := Profile{
		Seed: seed, Members: 3, Tick: core.DefaultTick, ElectionTicks: core.DefaultElectionTicks, RequestTimeout: 10 * time.Second,
		SegmentBytes: 2 << 20, CheckpointBytes: 64 << 20, History: watch.Limits{ChunkBytes: 16 << 10, MemoryBytes: 64 << 10, TotalBytes: 64 << 10},
		SyncLow: 500 * time.Microsecond, SyncHigh: 2 * time.Millisecond, DelayLow: 100 * time.Microsecond, DelayHigh: 500 * time.Microsecond,
	}
	if seed%4 == 0 {
		p.Members = 5
	}
	return p
}

// newTrial returns a cluster that has served its clients for a while. These are spread over the members, and make a pause
// between two calls.
func newTrial(t *testing.T, p Profile, clients int, pause time.Duration) *trial {
	cryptotest.SetGlobalRandom(t, p.Seed)
	var out io.Writer
	if *oneSeed != 0 {
		out = os.Stdout
	}
	x := &trial{world: newWorld(p, out), t: t}
	t.Cleanup(x.stop)
	x.startMembers()
	if !x.await(settleTime, x.allReady) {
		t.Fatal("the cluster doesn't start")
	}
	for id := range clients {
		x.clients = append(x.clients, x.newSteady(id, x.members[id%p.Members], pause))
	}
	x.spawn(x.sample)
	x.wait(time.Second + time.Duration(x.rng.Int64N(int64(pingInterval))))
	return x
}

// await runs the cluster until done returns true, which it reports, or until the limit.
func (x *trial) await(limit time.Duration, done func() bool) bool {
	for end := x.now + limit; x.now < end && !done(); {
		x.wait(x.profile.Tick)
	}
	return done()
}

func (x *trial) wait(d time.Duration) {
	x.run(x.now+d, nil)
	if x.failed != nil {
		x.t.Fatal(x.failed)
	}
}

// ready reports whether a member passes its readiness probe.
func (m *member) ready() bool {
	return m.process != nil && m.process.stale() == nil && m.process.core.Status().Ready
}

func (x *trial) allReady() bool {
	return !slices.ContainsFunc(x.members, func(m *member) bool { return !m.ready() })
}

// sample records the state of the members in each tick.
func (x *trial) sample(t *task) {
	for {
		t.sleep(x.profile.Tick)
		idle := x.sinceCommit()
		for _, m := range x.members {
			if m.process == nil {
				continue
			}
			if why := m.process.stale(); why != nil {
				x.stale = append(x.stale, incident{x.now, m, m.name + " is stale: " + why.Detail})
			}
			if id := m.process.core.Leader(); id != 0 && id != m.id {
				x.leaders = append(x.leaders, incident{x.now, x.memberOf(id), x.memberOf(id).name + " leads " + m.name})
			}
			if idle > settleTime && m.ready() {
				x.deceived = append(x.deceived, incident{x.now, m, fmt.Sprintf("%v is ready, but nothing was committed for %v", m, idle)})
			}
		}
	}
}

func (x *trial) sinceCommit() time.Duration {
	return x.now - x.history.Log[len(x.history.Log)-1].Applied.At
}

// targets are the kinds of members that a fault can hit.
var targets = []string{"follower", "leader", "all"}

func (x *trial) target(kind string) []*member {
	lead := x.leader()
	switch {
	case lead == nil:
		x.t.Fatal("there is no leader")
	case kind == "leader":
		return []*member{lead}
	case kind == "follower":
		return []*member{pick(x.world, x.except(lead))}
	}
	return x.members
}

func (x *trial) except(m *member) []*member {
	return slices.DeleteFunc(slices.Clone(x.members), func(other *member) bool { return other == m })
}

// forbid fails the test if there is an incident since that time. With members, only incidents of those count.
func (x *trial) forbid(incidents []incident, since time.Duration, members ...*member) {
	x.t.Helper()
	for _, i := range incidents {
		if i.at >= since && (len(members) == 0 || slices.Contains(members, i.who)) {
			x.t.Error(i)
			return
		}
	}
}

func (x *trial) lostSessions() (all []incident) {
	for _, c := range x.clients {
		all = append(all, c.lost...)
	}
	return all
}

func (x *trial) moves() (all []incident) {
	for _, c := range x.clients {
		all = append(all, c.moves...)
	}
	return all
}

// durations is sorted.
type durations []time.Duration

func (d durations) median() time.Duration { return d[len(d)/2] }
func (d durations) worst() time.Duration  { return d[len(d)-1] }

func (d durations) String() string {
	return fmt.Sprintf("median %v, worst %v of %d", d.median().Round(100*time.Microsecond), d.worst().Round(time.Millisecond), len(d))
}

// latencies returns how long calls were in progress since that time, including those that still are. It leaves out the calls that were
// sent to avoid, which may be nil.
func (x *trial) latencies(since time.Duration, avoid *member) (d durations) {
	x.t.Helper()
	for _, client := range x.clients {
		for _, c := range client.calls {
			ended := c.ended
			if ended == 0 {
				ended = x.now
			}
			if ended >= since && !slices.Contains(c.at, avoid) {
				d = append(d, ended-max(since, c.began))
			}
		}
	}
	if len(d) == 0 {
		x.t.Fatalf("all clients have been at %v since %v", avoid, since)
	}
	slices.Sort(d)
	return d
}

// expectLike fails the test unless the calls were about as fast as the reference. The limit of the slowest call is below an
// election timeout.
func (x *trial) expectLike(got, reference durations) {
	x.t.Helper()
	if got.median() > 2*reference.median() || got.worst() > reference.worst()+400*time.Millisecond {
		x.t.Errorf("calls take too long: %v; the reference has %v", got, reference)
	}
}

// expectRecovery fails the test unless the cluster works as well as the reference after that time.
func (x *trial) expectRecovery(within time.Duration, reference durations) {
	x.t.Helper()
	x.wait(within)
	since := x.now
	x.wait(3 * time.Second)
	x.expectLike(x.latencies(since, nil), reference)
	x.forbid(x.stale, since)
	x.forbid(x.deceived, 0)
}
