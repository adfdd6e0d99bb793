package vitals

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend/metrics"
	"github.com/coord-kv/coord/op"
)

// machine is a Member without a cluster.
type machine struct {
	mu sync.Mutex
	*fsm.Machine
}

func (m *machine) Status() op.Status {
	v, _, _, _ := m.ViewNow(op.ReadOptions{})
	return op.Status{Applied: uint64(v.Zxid())}
}

func (m *machine) ViewNow(op.ReadOptions) (*fsm.View, op.ReadInfo, error, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.View(), op.ReadInfo{}, nil, true
}

// write applies operations, and waits until the recorder has seen them.
func (m *machine) write(t *testing.T, ops ...op.Op) op.Zxid {
	m.mu.Lock()
	for _, o := range ops {
		if err := m.Apply(&op.Batch{Requests: []*op.Request{{Op: o, Auth: []op.Identity{op.Super}}}}).Results[0].Err; err != nil {
			t.Error(err)
		}
	}
	z := m.Zxid()
	m.mu.Unlock()
	time.Sleep(time.Second)
	synctest.Wait()
	return z
}

// record runs f in virtual time, with a recorder that runs twice, as for two listeners.
func record(t *testing.T, f func(*testing.T, *machine, *Recorder)) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{Machine: fsm.New()}
		r := &Recorder{Member: m, Metrics: metrics.New(), Now: time.Now}
		go r.Run(t.Context())
		go r.Run(t.Context())
		f(t, m, r)
	})
}

func TestLoadHasTheLastHour(t *testing.T) {
	record(t, func(t *testing.T, m *machine, r *Recorder) {
		time.Sleep(time.Minute)
		if got := r.Load(); len(got) > 0 {
			t.Errorf("a member without data has the load %v", got)
		}
		m.write(t, &op.Create{Path: "/a"})
		time.Sleep(90 * time.Minute)
		z := m.write(t, &op.Create{Path: "/b"})
		time.Sleep(30 * time.Minute)
		got := r.Load()
		if len(got) != 361 || got[170].Applied != uint64(z-1) || got[190].Applied != uint64(z) {
			t.Errorf("%d samples: %v", len(got), got)
		}
	})
}

func TestLoadHasLeases(t *testing.T) {
	record(t, func(t *testing.T, m *machine, r *Recorder) {
		m.write(t, &op.OpenSession{Timeout: time.Minute, Lease: true})
		time.Sleep(interval)
		if got := r.Load(); len(got) != 1 || got[0].Leases != 1 {
			t.Errorf("the load is %+v, want one sample with one lease", got)
		}
	})
}

func TestAppliedAt(t *testing.T) {
	record(t, func(t *testing.T, m *machine, r *Recorder) {
		early := m.write(t, &op.Create{Path: "/a"})
		time.Sleep(time.Hour + time.Second/2)
		at := time.Now()
		z := m.write(t, &op.Create{Path: "/b"})
		time.Sleep(time.Hour)
		m.write(t, &op.Create{Path: "/c"})
		if late := r.Past.AppliedAt(z).Std().Sub(at); late < 0 || late > time.Second {
			t.Errorf("the time is %v late", late)
		}
		if got := r.Past.AppliedAt(early); got != 0 {
			t.Errorf("a write before the first observation has the time %v", got)
		}
	})
}

func TestGoneServices(t *testing.T) {
	record(t, func(t *testing.T, m *machine, r *Recorder) {
		want := func(n int) {
			t.Helper()
			if got := r.Past.GoneServices(time.Now()); len(got) != n || (n > 0 && got["/services/web"] == 0) {
				t.Errorf("gone are %v, want %d", got, n)
			}
		}
		create, remove := &op.Create{Path: "/services/web", Kind: op.Container, Parents: true}, &op.Delete{Path: "/services/web", If: op.Always}
		instance := &op.Create{Path: "/services/web/a", Data: []byte(`{"address":"a","status":"passing"}`)}
		remove.Recursive = true
		m.write(t, &op.Create{Path: "/services/curator", Kind: op.Container, Parents: true},
			&op.Create{Path: "/services/curator/a", Data: []byte(`{"name":"curator","address":"a"}`)})
		m.write(t, &op.Delete{Path: "/services/curator", If: op.Always, Recursive: true})
		m.write(t, create, instance, &op.Create{Path: "/services/by-hand"}, &op.Create{Path: "/services/no_service", Kind: op.Container})
		want(0)
		m.write(t, remove, &op.Delete{Path: "/services/by-hand", If: op.Always}, &op.Delete{Path: "/services/no_service", If: op.Always})
		want(1)
		m.write(t, create, instance)
		want(0)
		m.write(t, remove)
		want(1)
		if got := r.Past.GoneServices(time.Now().Add(25 * time.Hour)); len(got) > 0 {
			t.Errorf("after a day, gone are %v", got)
		}
	})
}
