package gcpace

import (
	"context"
	"math"
	"math/bits"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"testing/synctest"
	"time"
)

func TestPercent(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		name       string
		kept, rate float64 // MiB
		want       int
		least      bool
	}{
		{"small and idle: as Go does it", 4, 0, 106, true},
		{"smaller than Go thinks a heap can be", 1, 0, 106, true},
		{"small and busy: collected once a second", 8, 20, 250, false},
		{"small and very busy: not more than it is meant to have", 8, 500, 300, false},
		{"larger and very busy: one and a half times its size", 32, 500, 150, false},
		{"idle clients", 80, 1, 12, true},
		{"a large heap, and busy: as Go does it", 1000, 500, 100, false},
		{"a large heap, and idle", 1000, 0, 12, true},
		{"a large heap is looked through less often", 400, 10, 52, false},
	} {
		if got, least := percent(heap{uint64(c.kept * mib), uint64(c.kept * mib / 2), math.MaxInt64}, c.rate*mib, false); got != c.want || least != c.least {
			t.Errorf("%s: %v MiB kept, %v MiB a second: %d %%, %t, want %d, %t", c.name, c.kept, c.rate, got, least, c.want, c.least)
		}
	}
}

// Under a high load, a heap has less garbage if it is cheap to collect, or if the container has no room for more.
func TestRoom(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		name string
		heap heap
		want int
	}{
		{"small nodes", heap{400 * mib, 200 * mib, 4000 * mib}, 100},
		{"larger values", heap{400 * mib, 20 * mib, 4000 * mib}, 50},
		{"large values", heap{400 * mib, 1 * mib, 4000 * mib}, 16},
		{"a gigabyte of large values", heap{1000 * mib, 1 * mib, 4000 * mib}, 12},
		{"a tight container", heap{400 * mib, 200 * mib, 600 * mib}, 25},
		{"above the limit", heap{400 * mib, 200 * mib, 300 * mib}, 12},
	} {
		if got, _ := percent(c.heap, 500*mib, false); got != c.want {
			t.Errorf("%s: percent(%+v) = %d, want %d", c.name, c.heap, got, c.want)
		}
	}
}

// smallNodes returns memory of which the collector has to read enough to count it as a tree of small nodes.
func smallNodes(bytes int) any {
	return []any{make([]*byte, bytes/8/(bits.UintSize/8)), make([]byte, bytes/8*7)}
}

func serving() (int64, bool) { return 0, false }

// A large heap has less garbage while the state grows or is loaded, but not because a checkpoint keeps old nodes.
func TestGrowth(t *testing.T) {
	defer runtime.GC() // for the next test
	synctest.Test(t, func(t *testing.T) {
		collected := make(chan struct{})
		size, loading := int64(0), false
		go run(t.Context(), collected, func() (int64, bool) { return size, loading })
		synctest.Wait()
		var live []any
		for _, step := range []struct {
			name       string
			state, old int // new bytes
			loading    bool
			want       uint64
		}{
			{name: "the state grows", state: 3 * roomMax, want: 50},
			{name: "it stays", want: 100},
			{name: "it is loaded", loading: true, want: 50},
			{name: "a checkpoint keeps old nodes", old: roomMax / 2, want: 100},
		} {
			live = append(live, smallNodes(step.state+step.old))
			size += int64(step.state)
			loading = step.loading
			runtime.GC()
			allocate(8 << 20)
			collected <- struct{}{}
			synctest.Wait()
			if got := setting(); got < step.want-1 || got > step.want {
				t.Errorf("%s: %d %%, want %d", step.name, got, step.want)
			}
		}
		runtime.KeepAlive(live)
	})
}

var sink []byte

func setting() uint64 {
	s := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}

// allocate creates garbage.
func allocate(bytes int) {
	for range bytes >> 20 {
		sink = make([]byte, 1<<20)
	}
}

func TestRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		collected := make(chan struct{})
		go run(ctx, collected, serving)
		time.Sleep(5 * minPeriod) // the rate is low, so run doesn't measure
		synctest.Wait()
		quiet := setting()
		allocate(256 << 20)
		time.Sleep(5 * minPeriod)
		synctest.Wait()
		if got := setting(); got != quiet {
			t.Errorf("%d %% although nothing was collected, %d before", got, quiet)
		}
		allocate(256 << 20)
		collected <- struct{}{}
		synctest.Wait()
		busy := setting()
		if busy <= 100 {
			t.Errorf("%d %% for a small heap that allocates much", busy)
		}
		time.Sleep(5 * minPeriod)
		synctest.Wait()
		if idle := setting(); idle >= busy {
			t.Errorf("%d %% when it allocates nothing, %d before", idle, busy)
		}
		stop()
		synctest.Wait()
		if left := setting(); left != 100 {
			t.Errorf("it has left %d %%", left)
		}
	})
}

// Each collection is sent.
func TestNotify(t *testing.T) {
	collected := make(chan struct{}, 1)
	defer notify(collected)()
	for i := range 3 {
		runtime.GC()
		select {
		case <-collected:
		case <-time.After(30 * time.Second):
			t.Fatalf("collection %d wasn't sent", i+1)
		}
	}
}

// Run restores the default at its end. It changes nothing if the user has chosen the settings.
func TestRunEnds(t *testing.T) {
	const chosen = 77
	defer debug.SetGCPercent(100)
	ctx, stop := context.WithCancel(t.Context())
	stop()
	for _, c := range []struct {
		gogc, limit string
		want        uint64
	}{{"", "", 100}, {"77", "", chosen}, {"", "1GiB", chosen}} {
		t.Setenv("GOGC", c.gogc)
		t.Setenv("GOMEMLIMIT", c.limit)
		debug.SetGCPercent(chosen)
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			Run(ctx, serving)
		}()
		select {
		case <-ended:
		case <-time.After(30 * time.Second):
			t.Fatalf("%+v: Run doesn't end with its context", c)
		}
		if left := setting(); left != c.want {
			t.Errorf("%+v: it has left %d %%", c, left)
		}
	}
}

// Memory goes back to the system once after a load, and not during it.
func TestRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const forced = "/gc/cycles/forced:gc-cycles"
		before := sum(forced)
		go run(t.Context(), nil, serving)
		for range 2 * restAfter / interval {
			synctest.Wait()
			allocate(2 << 20)
			time.Sleep(interval)
		}
		during := sum(forced) - before
		time.Sleep(10 * restAfter)
		if all := sum(forced) - before; during != 0 || all != 1 {
			t.Errorf("memory was returned %d times during the load, and %d times in all", during, all)
		}
	})
}

// A large heap keeps its pace over a short pause.
func TestPause(t *testing.T) {
	live := smallNodes(2 * roomMax)
	runtime.GC()
	defer runtime.GC() // for the next test
	synctest.Test(t, func(t *testing.T) {
		go run(t.Context(), nil, serving)
		synctest.Wait()
		allocate(8 << 20)
		time.Sleep(restAfter)
		paused := setting()
		time.Sleep(2 * restAfter)
		if idle := setting(); paused != 100 || idle != 12 {
			t.Errorf("%d %% in a pause, and %d %% at rest", paused, idle)
		}
	})
	runtime.KeepAlive(live)
}
