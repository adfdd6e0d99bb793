package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/sick"
)

// The tests in this file check what the manual promises for slow faults, one fault at a time. All times are simulated.

// Six clients with this pause write about 100 KB a second.
const (
	steadyClients = 6
	steadyPause   = 100 * time.Millisecond
)

func newSteadyTrial(t *testing.T, seed uint64) *trial {
	return newTrial(t, quietProfile(seed), steadyClients, steadyPause)
}

// After settleTime, a cluster with one sick member works about as well as if that member were off. No client loses its session.
func TestPromiseOneSickMember(t *testing.T) {
	const observed = 12 * time.Second // so that a session that is confirmed no more expires before the end
	for _, fault := range sick.OfOne {
		for _, target := range targets[:2] {
			eachSeed(t, fault.Name+"/"+target, *trials, func(t *testing.T, seed uint64) {
				x := newSteadyTrial(t, seed)
				before, sick := x.latencies(0, nil), x.target(target)[0] // a cluster is no faster without one of its members
				heal := x.slowDown(fault.Slowdown, sick)
				x.wait(settleTime)
				settled := x.now
				x.wait(observed)
				x.forbid(x.leaders, settled, sick)
				x.forbid(x.stale, settled, x.except(sick)...)
				x.forbid(x.moves(), settled, x.except(sick)...)
				healthy, all := x.latencies(settled, sick), x.latencies(settled, nil)
				t.Logf("%v is sick since %.3f; calls at the others: %v; all calls: %v", sick, (settled - settleTime).Seconds(), healthy, all)
				x.expectLike(healthy, before)
				// A slow member keeps its clients as long as it is current, but it must not let their calls time out.
				if all.worst() >= x.profile.RequestTimeout {
					t.Errorf("a call at %v has taken %v", sick, all.worst())
				}
				heal()
				x.expectRecovery(settleTime, before)
				x.forbid(x.lostSessions(), 0)
			})
		}
	}
}

// A preferred member gets to lead without a failed call. If it falls sick, the preference doesn't bring it back at once.
// A fault that only large entries show is forgotten after a minute, and then the member gets another chance.
func TestPromisePreferredLeader(t *testing.T) {
	for _, fault := range sick.OfOne {
		eachSeed(t, fault.Name, *trials, func(t *testing.T, seed uint64) {
			p := quietProfile(seed)
			p.Preferred = [][]string{{"m2"}}
			x := newTrial(t, p, steadyClients, steadyPause)
			preferred := x.members[1]
			if !x.await(settleTime+time.Second, func() bool { return x.leader() == preferred }) {
				t.Fatalf("%v doesn't lead", preferred)
			}
			x.wait(time.Second)
			x.forbid(x.moves(), 0)
			x.slowDown(fault.Slowdown, preferred)
			x.wait(settleTime)
			settled := x.now
			x.wait(25 * time.Second) // longer than the pause between two attempts to hand over for a preference
			x.forbid(x.leaders, settled, preferred)
			x.forbid(x.lostSessions(), 0)
		})
	}
}

// If all members are slow alike, nothing fails, no member becomes stale, and the leader stays. An election still succeeds.
func TestPromiseAllSlow(t *testing.T) {
	for _, fault := range sick.OfAll {
		for _, end := range []string{"kill", "power"} {
			eachSeed(t, fault.Name+"/"+end, *trials, func(t *testing.T, seed uint64) {
				x := newSteadyTrial(t, seed)
				lead, began := x.target("leader")[0], x.now
				x.slowDown(fault.Slowdown, x.members...)
				x.wait(2 * settleTime)
				t.Logf("slow since %.3f: %v", began.Seconds(), x.latencies(began, nil))
				x.expectUndisturbed(lead, began)

				crashed, others := x.now, x.except(lead)
				lead.end(end == "power")
				x.wait(sessionTimeout + time.Second)
				after := x.latencies(crashed, lead)
				t.Logf("after the crash at %.3f: %v", crashed.Seconds(), after)
				x.forbid(x.stale, crashed)
				x.forbid(x.moves(), crashed, others...)
				x.forbid(x.lostSessions(), 0)
				x.forbid(x.deceived, 0)
			})
		}
	}
}

// expectUndisturbed fails the test if a call has failed since that time, a member was stale, or there was an election.
func (x *trial) expectUndisturbed(lead *member, since time.Duration) {
	x.t.Helper()
	x.forbid(x.moves(), since)
	x.forbid(x.stale, since)
	for i, e := range x.history.Log[1:] {
		if e.Applied.At >= since && e.Term != x.history.Log[i].Term {
			x.t.Errorf("%v didn't stay the leader: term %d began at %v", lead, e.Term, e.Applied.At)
			break
		}
	}
}

// Timeouts don't depend on wall clocks.
func TestPromiseClockSteps(t *testing.T) {
	for _, target := range targets {
		eachSeed(t, target, *trials, func(t *testing.T, seed uint64) {
			x := newSteadyTrial(t, seed)
			before := x.latencies(0, nil)
			lead := x.leader()
			victims := x.target(target)
			began := x.now
			for _, wrong := range []time.Duration{time.Hour, -time.Hour} {
				for _, m := range victims {
					m.wall = wrong
				}
				x.wait(2 * pingInterval)
			}
			x.expectUndisturbed(lead, began)
			x.expectLike(x.latencies(began, nil), before)
		})
	}
}

// A cluster that commits nothing has no ready member, and it recovers when the fault ends.
func TestPromiseNoCommitsNotReady(t *testing.T) {
	for _, fault := range []sick.Fault{
		{Name: "stalled-disk", Stalled: true},
		{Name: "large-packets", LosesLargeOut: true},
	} {
		eachSeed(t, fault.Name, *trials, func(t *testing.T, seed uint64) {
			x := newSteadyTrial(t, seed)
			before := x.latencies(0, nil)
			heal := x.slowDown(fault.Slowdown, x.members...)
			x.wait(3 * settleTime)
			t.Logf("nothing was committed for %v", x.sinceCommit())
			heal()
			x.expectRecovery(settleTime, before)
		})
	}
}

// Clients send twice as much as the disks can write. When they stop, the cluster recovers by itself.
func TestPromiseOverload(t *testing.T) {
	const diskRate, lasts = 1 << 20, 12 * time.Second
	for _, target := range targets {
		eachSeed(t, target, *trials, func(t *testing.T, seed uint64) {
			x := newSteadyTrial(t, seed)
			x.slowDown(slowdown{DiskRate: diskRate}, x.members...)
			began := x.now
			x.wait(3 * time.Second)
			before := x.latencies(began, nil)
			x.overload(x.target(target), 2*diskRate, 16<<10, lasts)
			x.wait(lasts)
			t.Logf("overload until %.3f: %v", x.now.Seconds(), x.latencies(x.now-lasts, nil))
			x.expectRecovery(x.profile.RequestTimeout+settleTime, before) // the last writes may wait until their timeout
			t.Logf("%d leaders, %d lost sessions", x.count.Leaders, len(x.lostSessions()))
		})
	}
}

// A member that needs a snapshot catches up over a link that is faster than the writes, although the leader writes several
// checkpoints meanwhile. Sizes and rates are a fiftieth of those of a real cluster. Raft's window of entries in flight isn't, and holds
// the whole backlog here; the tests of the core check that the leader keeps a longer one.
func TestPromiseCatchUp(t *testing.T) {
	const (
		linkRate  = 200 << 10
		writeRate = 140 << 10
		value     = 18 << 10
	)
	eachSeed(t, "narrow-link", *trials, func(t *testing.T, seed uint64) {
		p := quietProfile(seed)
		p.CheckpointBytes /= 50
		x := newTrial(t, p, 0, 0)
		lead, behind := x.target("leader"), x.target("follower")[0]
		behind.end(false)
		x.overload(lead, 5*writeRate, value, 8*time.Second) // 100 nodes
		x.wait(8 * time.Second)
		x.overload(lead, writeRate, value, time.Hour)
		x.slowDown(slowdown{LinkRate: linkRate}, behind)
		began := x.now
		behind.start()
		x.await(3*time.Minute, func() bool { return behind.ready() || x.count.Installs > 2 })
		t.Logf("%d snapshots in %v", x.count.Installs, x.now-began)
		if !behind.ready() || x.count.Installs == 0 {
			t.Errorf("%v should be ready after one or two snapshots", behind)
		}
		x.forbid(x.stale, 0, x.except(behind)...)
	})
}

// The leader's machine vanishes and closes no connection. Writes at the other members continue after a short pause.
func TestPromiseFrozenLeader(t *testing.T) {
	for _, c := range []struct{ roundTrip, goal time.Duration }{
		{0, 900 * time.Millisecond},
		{80 * time.Millisecond, 1600 * time.Millisecond},
	} {
		t.Run(fmt.Sprint(c.roundTrip), func(t *testing.T) {
			var pauses durations
			eachSeed(t, "seed", 20**trials, func(t *testing.T, seed uint64) {
				x := newTrial(t, quietProfile(seed), 3, steadyPause)
				x.slowDown(slowdown{Delay: c.roundTrip / 2}, x.members...)
				x.wait(time.Second)
				lead, frozen := x.target("leader")[0], x.now
				lead.end(true)
				pause := x.pauseOfWrites(x.except(lead))
				pauses = append(pauses, pause)
				if pause > c.goal {
					t.Errorf("after %.3f, writes paused for %v (limit %v)", frozen.Seconds(), pause, c.goal)
				}
			})
			slices.Sort(pauses)
			if len(pauses) > 0 {
				t.Logf("pause of writes: %v", pauses)
			}
		})
	}
}

// pauseOfWrites sends a write to each of the members, and returns how long it takes until all have succeeded.
func (x *trial) pauseOfWrites(members []*member) time.Duration {
	began := x.now
	last := x.now
	open := len(members)
	for _, m := range members {
		m.process.replica.Submit(&op.Request{Op: &op.Create{Path: "/at-" + m.name}}, func(res *op.Result) {
			if res.Err == nil {
				last, open = x.now, open-1
			}
		})
		m.process.wake()
	}
	if !x.await(x.profile.RequestTimeout, func() bool { return open == 0 }) {
		x.t.Fatalf("%d writes have failed", open)
	}
	return last - began
}
