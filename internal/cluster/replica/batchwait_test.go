package replica

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

const syncTime = 2 * time.Millisecond // virtual

// timedDisk counts its writes of entries, each of which takes syncTime.
type timedDisk struct {
	gatedDisk
	writes atomic.Int64
}

func (d *timedDisk) Append(_ *raftpb.HardState, entries []*raftpb.Entry, _ bool) error {
	if len(entries) > 0 {
		d.writes.Add(1)
		time.Sleep(syncTime)
	}
	return nil
}

// onTimedDisk runs test with the only member of a cluster. set returns how long its request took.
func onTimedDisk(t *testing.T, test func(disk *timedDisk, set func() time.Duration)) {
	synctest.Test(t, func(t *testing.T) {
		disk := &timedDisk{}
		r, stop, ended := startWithHistory(t, disk, watch.New(watch.Limits{}, nil, 0, fsm.New().Zxid()))
		defer func() { stop(); <-ended }()

		set := func() time.Duration {
			start := time.Now()
			req := &op.Request{Op: &op.Create{Path: "/x", Replace: true}}
			if res := r.Do(t.Context(), req); res.Err != nil {
				t.Error(res.Err)
			}
			return time.Since(start)
		}
		for range 20 { // the member learns how long a write takes
			set()
		}
		disk.writes.Store(0)
		test(disk, set)
	})
}

// inLoops lets each client send requests one after the other, with its pause between them. It
// returns how many each has sent.
func inLoops(set func() time.Duration, total time.Duration, pauses ...time.Duration) []int {
	sent := make([]int, len(pauses))
	end := time.Now().Add(total)
	var clients sync.WaitGroup
	for i, pause := range pauses {
		clients.Go(func() {
			time.Sleep(time.Duration(i) * syncTime / 3)
			for ; time.Now().Before(end); time.Sleep(pause) {
				set()
				sent[i]++
			}
		})
	}
	clients.Wait()
	return sent
}

func TestReturningClientsShareWrites(t *testing.T) {
	for _, clients := range []int{2, 5, 40} {
		onTimedDisk(t, func(disk *timedDisk, set func() time.Duration) {
			var pauses []time.Duration
			for i := range clients {
				pauses = append(pauses, syncTime/10+time.Duration(i)*time.Microsecond)
			}
			requests := 0
			for _, n := range inLoops(set, 300*syncTime, pauses...) {
				requests += n
			}
			perWrite := float64(requests) / float64(disk.writes.Load())
			if perWrite < 0.8*float64(clients) {
				t.Errorf("%d clients: %.1f requests in a write, want nearly all", clients, perWrite)
			}
		})
	}
}

func TestLoneClientNeverWaits(t *testing.T) {
	onTimedDisk(t, func(_ *timedDisk, set func() time.Duration) {
		inLoops(set, 50*syncTime, syncTime/10, syncTime/10)
		time.Sleep(2 * DefaultTick)

		for i := range 300 {
			if i%10 == 5 { // another client sends a single request, during this one's write
				time.AfterFunc(syncTime/2, func() { set() })
			}
			want := syncTime
			if i%10 == 6 {
				want += syncTime * 9 / 10 // the rest of that client's write
			}
			if took := set(); took > want {
				t.Fatalf("request %d took %v of virtual time, want at most %v", i, took, want)
			}
			time.Sleep(syncTime / 10)
		}
	})
}

func TestDistantClientDoesNotSetThePace(t *testing.T) {
	onTimedDisk(t, func(disk *timedDisk, set func() time.Duration) {
		const writes = 2000
		near := inLoops(set, writes*syncTime, syncTime/100, syncTime/100, 5*syncTime/2)[0]
		if got := disk.writes.Load(); got < writes*9/10 || near < writes/2 {
			t.Errorf("%d writes, of which %d had a near client; want about %d, and over half", got, near, writes)
		}
	})
}

// TestIndependentRequestsRarelyWait: without a wait, a request takes at most two writes.
func TestIndependentRequestsRarelyWait(t *testing.T) {
	for _, perWrite := range []float64{0.5, 2, 10} {
		onTimedDisk(t, func(_ *timedDisk, set func() time.Duration) {
			random := rand.New(rand.NewPCG(1, 2))
			requests := int(4000 * perWrite)
			var delayed atomic.Int64
			var clients sync.WaitGroup
			for range requests {
				time.Sleep(time.Duration(random.ExpFloat64() / perWrite * float64(syncTime)))
				clients.Go(func() {
					switch took := set(); {
					case took > 3*syncTime:
						t.Errorf("a request took %v of virtual time, want at most three writes", took)
					case took > 2*syncTime:
						delayed.Add(1)
					}
				})
			}
			clients.Wait()
			if n := int(delayed.Load()); n > requests/100 {
				t.Errorf("%v requests for each write: %d of %d were delayed, want at most 1 %%", perWrite, n, requests)
			}
		})
	}
}
