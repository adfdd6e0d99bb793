package memory

import (
	"io/fs"
	"runtime"
	"runtime/debug"
	"sync"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"
)

const mib = 1 << 20

// process is the memory of a process whose collector runs only if the brake asks for it. Its container has 1,000 MiB.
type process struct {
	*brake
	live, garbage, peak int64
	looks, collections  int
}

func newProcess(live int64) *process {
	p := &process{brake: newBrake(800*mib, 1000*mib), live: live}
	p.waited = func(time.Duration, int64) {}
	p.resident = func() int64 {
		p.looks++
		return p.live + p.garbage
	}
	p.collect = func() {
		p.collections++
		p.garbage = 0
		time.Sleep(time.Second)
	}
	return p
}

// work passes a gate, and then makes garbage at a GiB a second.
func (p *process) work(g *gate, announced, bytes int64) {
	p.pass(g, announced)
	p.garbage += bytes
	p.peak = max(p.peak, p.live+p.garbage)
	time.Sleep(time.Duration(bytes))
}

func TestBrake(t *testing.T) {
	for _, test := range []struct {
		name            string
		live            int64 // MiB
		proceed         bool
		announced, step int64 // MiB
		peak            int64 // MiB
		collections     int   // at most, for 1,000 MiB of garbage
	}{
		{name: "new work", live: 600, step: 1, peak: 851, collections: 4},
		{name: "admitted work", live: 600, proceed: true, step: 1, peak: 901, collections: 4},
		{name: "large steps", live: 600, proceed: true, announced: 125, step: 125, peak: 850, collections: 4},
		{name: "more live data than the limit", live: 900, step: 1, peak: 926, collections: 40},
		{name: "hardly any room", live: 997, step: 1, peak: 999, collections: 500},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newProcess(test.live * mib)
			g := &p.admit
			if test.proceed {
				g = &p.proceed
			}
			for range 1000 / test.step {
				p.work(g, test.announced*mib, test.step*mib)
			}
			if p.peak != test.peak*mib || p.collections > test.collections {
				t.Errorf("%s: the peak is %d MiB after %d collections, want %d after at most %d", test.name, p.peak/mib, p.collections,
					test.peak, test.collections)
			}
		})
	}
}

func TestMarkFallsAfterDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProcess(950 * mib)
		p.work(&p.admit, 0, mib)
		p.live, p.peak = 600*mib, 0
		for range 1000 {
			p.work(&p.admit, 0, mib)
		}
		if p.peak != 851*mib {
			t.Errorf("the peak is %d MiB, want 851", p.peak/mib)
		}
	})
}

func TestBrakeFarBelowLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProcess(100 * mib)
		for range 10_000 {
			p.work(&p.admit, 0, 1000)
		}
		if p.collections > 0 || p.looks > 100 {
			t.Errorf("10,000 small requests have caused %d collections and %d measurements", p.collections, p.looks)
		}
	})
}

// The real collector is off here, which is worse than being starved.
func TestBrakeWithRuntime(t *testing.T) {
	debug.FreeOSMemory()
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	limit := resident() + 32*mib
	before := debug.SetMemoryLimit(limit)
	defer SetBrake(func(time.Duration, int64) {})()
	debug.SetMemoryLimit(before)
	var writers sync.WaitGroup
	for range 4 {
		writers.Go(func() {
			for range 256 {
				Admit()
				value := make([]byte, mib/4)
				for i := 0; i < len(value); i += 1024 {
					value[i] = 1
				}
				runtime.KeepAlive(value)
				if has := resident(); has > limit+32*mib {
					t.Errorf("the process has %d MiB, with a limit of %d", has/mib, limit/mib)
					return
				}
			}
		})
	}
	writers.Wait()
}

func TestSocketBytes(t *testing.T) {
	const stat = "anon 100\nkernel 20\nsock 4096\nsock_throttled 7\n"
	for name, test := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"version 2 in a container": {map[string]string{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.stat": stat}, 4096},
		"version 2 under systemd": {map[string]string{
			"proc/self/cgroup": "0::/system.slice/coord.service\n", "sys/fs/cgroup/memory.stat": "anon 1\nsock 1\n",
			"sys/fs/cgroup/system.slice/coord.service/memory.stat": stat,
		}, 4096},
		"version 1": {map[string]string{
			"proc/self/cgroup": "5:cpu:/\n4:memory:/a\n0::/\n", "sys/fs/cgroup/memory/a/memory.kmem.tcp.usage_in_bytes": "8192\n",
		}, 8192},
		"no control groups": {},
	} {
		files := fstest.MapFS{}
		for file, text := range test.files {
			files[file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := socketBytes(func(file string) ([]byte, error) { return fs.ReadFile(files, file[1:]) }); got != test.want {
			t.Errorf("%s: the sockets have %d bytes, want %d", name, got, test.want)
		}
	}
}
