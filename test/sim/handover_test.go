package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/sick"
	"github.com/coord-kv/coord/test/testenv"
)

// The tests in this file check that a leader hands over when that helps, and only then.

// burst is a fault that comes and goes.
type burst struct {
	name  string
	begin func(w *world, members ...*member) (end func())
}

func starvation(pause, run time.Duration) burst {
	return burst{fmt.Sprintf("runs-%v-in-%v", run, pause+run), func(w *world, members ...*member) func() {
		return w.starve(pause, run, members...)
	}}
}

func flapping(name string, s slowdown, on, off time.Duration) burst {
	return burst{fmt.Sprintf("%s-%v-in-%v", name, on, on+off), func(w *world, members ...*member) func() {
		return w.flap(s, on, off, members...)
	}}
}

var bursts = []burst{
	starvation(250*time.Millisecond, 60*time.Millisecond),
	starvation(200*time.Millisecond, 20*time.Millisecond),
	starvation(400*time.Millisecond, 400*time.Millisecond),
	flapping("stalled-disk", slowdown{Stalled: true}, 2*time.Second, 2500*time.Millisecond),
	flapping("delay", slowdown{Delay: 150 * time.Millisecond}, 2*time.Second, 2500*time.Millisecond),
	flapping("long-delay", slowdown{Delay: 400 * time.Millisecond}, 300*time.Millisecond, 700*time.Millisecond),
	flapping("large-packets", slowdown{LosesLargeOut: true, LosesLargeIn: true}, 2*time.Second, 2500*time.Millisecond),
}

// A member that is slow in bursts is treated like one that is slow all the time.
func TestPromiseBursts(t *testing.T) {
	for _, fault := range bursts {
		for _, target := range targets[:2] {
			if target == "follower" && testenv.Sample(t) {
				continue
			}
			eachSeed(t, fault.name+"/"+target, *trials, func(t *testing.T, seed uint64) {
				x := newSteadyTrial(t, seed)
				before, sick := x.latencies(0, nil), x.target(target)[0]
				fault.begin(x.world, sick)
				x.wait(settleTime)
				settled := x.now
				x.wait(settleTime)
				x.forbid(x.leaders, settled, sick)
				x.forbid(x.moves(), 0, x.except(sick)...)
				x.forbid(x.lostSessions(), 0)
				x.expectLike(x.latencies(settled, sick), before)
				x.expectHandovers(1)
			})
		}
	}
}

// If all members have the same bursts, no other leader would help.
func TestPromiseBurstsEverywhere(t *testing.T) {
	for _, fault := range []burst{bursts[0], bursts[3], bursts[4]} {
		eachSeed(t, fault.name, *trials, func(t *testing.T, seed uint64) {
			x := newSteadyTrial(t, seed)
			for _, m := range x.members {
				fault.begin(x.world, m)
				x.wait(x.between(0, 100*time.Millisecond))
			}
			x.wait(2 * settleTime)
			x.expectHandovers(0)
			x.forbid(x.lostSessions(), 0)
		})
	}
}

// Pauses of the process prolong its syncs, but the condition names the cause.
func TestPromiseCauseOfSlowness(t *testing.T) {
	for cause, fault := range map[*condition.Kind]burst{
		condition.Starved:  starvation(300*time.Millisecond, 2*time.Millisecond),
		condition.SlowDisk: bursts[3],
	} {
		eachSeed(t, cause.ID, *trials, func(t *testing.T, seed uint64) {
			x := newSteadyTrial(t, seed)
			sick := x.target("follower")[0]
			end := fault.begin(x.world, sick)
			x.wait(settleTime)
			for _, k := range []*condition.Kind{condition.Starved, condition.SlowDisk} {
				if got := sick.process.conditions[k]; got != (k == cause) {
					t.Errorf("with the fault %s, the condition %s is raised: %v, want %v", fault.name, k.ID, got, !got)
				}
			}
			end()
			x.wait(settleTime + 2*time.Second)
			if sick.process.conditions[cause] {
				t.Errorf("the condition %s outlasts its cause", cause.ID)
			}
		})
	}
}

// expectHandovers fails the test if leaders have begun more attempts than that.
func (x *trial) expectHandovers(most int) {
	x.t.Helper()
	if x.count.Yielded > most {
		x.t.Errorf("leaders have handed over %d times, want at most %d", x.count.Yielded, most)
	}
}

// upload starts clients that each write one large value after the other. It returns the uploads that will have failed.
func (x *trial) upload(at []*member, clients, size int) *[]incident {
	failed := new([]incident)
	for n := range clients {
		m := at[n%len(at)]
		x.spawn(func(t *task) {
			s := &steady{task: t}
			for {
				write := &op.Create{Path: fmt.Sprint("/upload", n), Data: make([]byte, size), Replace: true}
				if _, err := s.submit(m.process, &op.Request{Op: write}, x.profile.RequestTimeout); err != nil {
					*failed = append(*failed, x.incident(m, "an upload at %v has failed: %v", m, err))
				}
			}
		})
	}
	return failed
}

// newBulkTrial returns a cluster in which each leader can send that many bytes a second to each follower.
func newBulkTrial(t *testing.T, seed uint64, rate int) *trial {
	x := newTrial(t, quietProfile(seed), 0, 0)
	x.slowDown(slowdown{LinkRate: rate * (len(x.members) - 1)}, x.members...)
	return x
}

// Uploads keep a backlog of 3 s. Any leader would have it, so this one stays. If an operator moves it, no upload fails.
func TestPromiseBulkWrites(t *testing.T) {
	for _, target := range targets {
		eachSeed(t, target, *trials, func(t *testing.T, seed uint64) {
			x := newBulkTrial(t, seed, 1<<20)
			lead, next := x.target("leader")[0], x.target("follower")[0]
			failed := x.upload(x.target(target), 12, 250<<10)
			x.wait(settleTime + 2*time.Second)
			x.expectHandovers(0)
			x.expectUndisturbed(lead, 0)

			lead.process.input(func() { lead.process.core.TransferTo(next.name) })
			x.wait(settleTime)
			if x.leader() != next {
				t.Errorf("%v leads after the transfer to %v", x.leader(), next)
			}
			x.forbid(*failed, 0)
		})
	}
}

// A backlog doesn't hide a link that has stopped.
func TestPromiseFaultUnderBulkWrites(t *testing.T) {
	eachSeed(t, "large-packets-out", *trials, func(t *testing.T, seed uint64) {
		x := newBulkTrial(t, seed, 2<<20)
		lead := x.target("leader")[0]
		x.upload(x.except(lead), 16, 500<<10)
		x.wait(3 * time.Second)
		x.slowDown(slowdown{LinkRate: lead.slow.LinkRate, LosesLargeOut: true}, lead)
		x.wait(settleTime)
		if x.leader() == lead {
			t.Errorf("%v still leads", lead)
		}
	})
}

// All links are too narrow for the load. A leader can't tell that from a fault of its own, but its successors can.
func TestPromiseNoFutileHandovers(t *testing.T) {
	eachSeed(t, "narrow-links", *trials, func(t *testing.T, seed uint64) {
		x := newBulkTrial(t, seed, 32<<10)
		failed := x.upload(x.members, 6, 10<<10)
		x.wait(3 * time.Minute)
		x.expectHandovers(len(x.members) / 2)
		x.forbid(*failed, 0)
	})
}

// A successor that falls sick hands over too: at once if its disk is slow or it commits nothing, otherwise if it had helped at first.
func TestPromiseSickSuccessor(t *testing.T) {
	for _, c := range []struct {
		sick.Fault
		after time.Duration
	}{
		{sick.Fault{Name: "slow-disk", Sync: 200 * time.Millisecond}, 0},
		{sick.Fault{Name: "large-packets", LosesLargeOut: true}, 0},
		{sick.Fault{Name: "delay", Delay: 150 * time.Millisecond}, settleTime},
	} {
		eachSeed(t, c.Name, *trials, func(t *testing.T, seed uint64) {
			x := newSteadyTrial(t, seed)
			first := x.target("leader")[0]
			heal := x.slowDown(slowdown{Delay: 150 * time.Millisecond}, first)
			if !x.await(settleTime, func() bool { return x.leader() != nil && x.leader() != first }) {
				t.Fatalf("%v still leads", first)
			}
			heal()
			second := x.leader()
			x.wait(c.after)
			x.slowDown(c.Slowdown, second)
			x.wait(settleTime + 2*time.Second) // the third member's cost includes the first one's fault for a while
			if x.leader() == second {
				t.Errorf("%v still leads", second)
			}
		})
	}
}
