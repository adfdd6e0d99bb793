package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
	"github.com/coord-kv/coord/watch"
)

// gatedDisk stores nothing. Tests can block its appends or make them fail.
type gatedDisk struct {
	suspended atomic.Bool

	Disk
	mu   sync.Mutex
	gate chan struct{} // appends wait until it is closed; may be nil
	err  error
	boom bool
	asks int // calls of Free
}

func (d *gatedDisk) set(change func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change()
}

func (d *gatedDisk) Append(*raftpb.HardState, []*raftpb.Entry, bool) error {
	d.mu.Lock()
	gate := d.gate
	err := d.err
	boom := d.boom
	d.mu.Unlock()
	if boom {
		panic("the core is broken")
	}
	if gate != nil {
		<-gate
	}
	return err
}

func (d *gatedDisk) Flush() error { return nil }

func (d *gatedDisk) Free() int64 {
	d.set(func() { d.asks++ })
	return UnknownSpace
}

func (d *gatedDisk) LogRoom() int64 { return math.MaxInt64 }

func (d *gatedDisk) Suspended() bool { return d.suspended.Load() }

func (d *gatedDisk) asked() (n int) {
	d.set(func() { n, d.asks = d.asks, 0 })
	return n
}

// nobody is the network of a cluster with one member.
type nobody struct{}

func (nobody) Send(Message) bool                           { return false }
func (nobody) Queued() bool                                { return false }
func (nobody) SendSnapshot(context.Context, Message) error { return errors.New("nobody is there") }

// startReplica runs the only member of a cluster, which leads. ended receives the result of Run.
func startReplica(t *testing.T, disk *gatedDisk) (r *Replica, stop func(), ended chan error) {
	t.Helper()
	return startWithHistory(t, disk, watch.New(watch.Limits{}, nil, 0, fsm.New().Zxid()))
}

func startWithHistory(t *testing.T, disk Disk, history *watch.History) (r *Replica, stop func(), ended chan error) {
	t.Helper()
	r, err := NewReplica(Options{
		Config: Config{Self: 1, Boot: 1},
		Start: Start{
			HardState: &raftpb.HardState{}, ConfState: &raftpb.ConfState{Voters: []uint64{1}},
			Machine: fsm.New(), History: history,
		},
		Disk: disk, Network: nobody{}, Logger: slog.New(slog.DiscardHandler),
		Now: func() Clock { return Clock{Wall: 1, Mono: uint64(time.Now().UnixMilli())} },
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended = make(chan error, 1)
	go func() { ended <- r.Run(ctx) }()
	r.Campaign()
	synctest.Wait()
	if !r.Leads() {
		t.Fatal("the member alone doesn't lead")
	}
	return r, stop, ended
}

func create(path string) *op.Request { return &op.Request{Op: &op.Create{Path: path}} }

// TestDriveDoesWhatWaits: when Drive returns, all inputs that were there before have been processed, on the goroutine
// that called it.
func TestDriveDoesWhatWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, stop, _ := startReplica(t, &gatedDisk{})
		defer stop()
		var answers []string
		for i := range 3 {
			r.Submit(create(fmt.Sprint("/", i)), func(res *op.Result) { answers = append(answers, res.Path) })
		}
		if len(answers) > 0 {
			t.Error("answered before anybody drove the core:", answers)
		}
		r.Drive()
		if got := strings.Join(answers, " "); got != "/0 /1 /2" { // needs no lock, because Drive called the callbacks on this goroutine
			t.Errorf("Drive() answered %q, want \"/0 /1 /2\"", got)
		}
	})
}

// TestSpaceIsAskedFor: the free disk space is checked soon after a write, and rarely without one.
func TestSpaceIsAskedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &gatedDisk{}
		r, stop, _ := startReplica(t, disk)
		defer stop()
		pass := func(ticks int) int {
			time.Sleep(time.Duration(ticks) * DefaultTick)
			synctest.Wait()
			return disk.asked()
		}
		pass(10)
		if n := pass(10 * (spaceTicks + 1)); n != 10 {
			t.Errorf("asked %d times in %d ticks without a write, want 10", n, 10*(spaceTicks+1))
		}
		for range 5 {
			r.Submit(create("/x"), func(*op.Result) {})
			if pass(2) == 0 {
				t.Error("not asked after a write")
			}
		}
	})
}

// TestKeepAliveEnds: a caller that waits for the confirmation of a keep-alive returns when its context or the request
// timeout ends.
func TestKeepAliveEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, stop, _ := startReplica(t, &gatedDisk{})
		defer stop()
		id := r.Do(t.Context(), &op.Request{Op: &op.OpenSession{Timeout: time.Minute}}).Session.ID
		alive := func(ctx context.Context) error {
			timeout, err := r.KeepAlive(ctx, id)
			if err == nil && timeout != time.Minute {
				t.Error("it is told to live", timeout)
			}
			return err
		}
		impatient, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if err := alive(impatient); !errors.Is(err, &op.Error{Code: op.NoQuorum}) {
			t.Error("without patience:", err)
		}
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		if err := alive(gone); !errors.Is(err, &op.Error{Code: op.NoQuorum}) {
			t.Error("without its client:", err)
		}
		patient, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := alive(patient); err != nil {
			t.Error(err)
		}
	})
}

// TestTickDoesWhatWaits: inputs without a driver are processed on the next tick.
func TestTickDoesWhatWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, stop, _ := startReplica(t, &gatedDisk{})
		defer stop()
		done := make(chan struct{})
		begin := time.Now()
		r.Submit(create("/x"), func(*op.Result) { close(done) })
		<-done
		if took := time.Since(begin); took > DefaultTick {
			t.Error("took", took)
		}
	})
}

// TestDriveWhileAnotherIsAtWork: Drive doesn't wait for a goroutine that is driving already. Inputs that arrive
// meanwhile are processed afterwards.
func TestDriveWhileAnotherIsAtWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &gatedDisk{}
		r, stop, _ := startReplica(t, disk)
		defer stop()
		gate := make(chan struct{})
		disk.set(func() { disk.gate = gate })
		first := make(chan *op.Result, 1)
		go func() { first <- r.Do(t.Context(), create("/first")) }()
		synctest.Wait() // blocks on the disk
		second := make(chan *op.Result, 1)
		r.Submit(create("/second"), func(res *op.Result) { second <- res })
		r.Drive() // returns immediately
		if len(second) > 0 {
			t.Error("the second request was answered without the disk")
		}
		close(gate)
		synctest.Wait() // without a tick
		for _, ch := range []chan *op.Result{first, second} {
			select {
			case res := <-ch:
				if res.Err != nil {
					t.Error(res.Err)
				}
			default:
				t.Error("a request wasn't answered")
			}
		}
	})
}

// TestDriverMeetsADiskThatFails: if the disk fails, the member ends, whichever goroutine drives it. Later requests are
// refused.
func TestDriverMeetsADiskThatFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &gatedDisk{}
		r, stop, ended := startReplica(t, disk)
		defer stop()
		broken := errors.New("the disk is broken")
		disk.set(func() { disk.err = broken })
		if res := r.Do(t.Context(), create("/x")); res.Err == nil || res.Err.Outcome != op.Unknown {
			t.Errorf("a request that may be in the log got %v", res.Err)
		}
		if err := <-ended; !errors.Is(err, broken) {
			t.Error("the member ended with", err)
		}
		if res := r.Do(t.Context(), create("/y")); res.Err == nil || res.Err.Outcome != op.Refused {
			t.Errorf("a member that has ended answered %v", res.Err)
		}
		r.Drive()
	})
}

// TestManyDrive: many goroutines make requests, some of them without waiting. Each request gets one response.
func TestManyDrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, stop, _ := startReplica(t, &gatedDisk{})
		defer stop()
		before, _ := r.Published().View.Usage("/")
		var all sync.WaitGroup
		for i := range 16 {
			all.Go(func() {
				for j := range 50 {
					if res := r.Do(t.Context(), create(fmt.Sprintf("/do-%d-%d", i, j))); res.Err != nil {
						t.Error(res.Err)
					}
					all.Add(1)
					r.Submit(create(fmt.Sprintf("/later-%d-%d", i, j)), func(res *op.Result) {
						if res.Err != nil {
							t.Error(res.Err)
						}
						all.Done()
					})
					if j%3 == 0 {
						r.Drive()
					}
				}
			})
		}
		all.Wait()
		if after, _ := r.Published().View.Usage("/"); after.Nodes-before.Nodes != 16*100 {
			t.Errorf("Usage(/) grew by %d nodes after the concurrent creates, want %d", after.Nodes-before.Nodes, 16*100)
		}
	})
}

// TestCoreThatPanics: if the core panics, the process ends, even if the driving goroutine recovers from panics, as
// those of net/http do.
func TestCoreThatPanics(t *testing.T) {
	testenv.NeedProcesses(t)
	if os.Getenv("CORE_PANICS") != "" {
		synctest.Test(t, func(t *testing.T) {
			disk := &gatedDisk{}
			r, _, _ := startReplica(t, disk)
			disk.set(func() { disk.boom = true })
			defer func() { fmt.Println("recovered from", recover()) }()
			r.Do(t.Context(), create("/x"))
		})
		return
	}
	cmd := exec.Command(os.Args[0], "-test.run", "^TestCoreThatPanics$")
	cmd.Env = append(os.Environ(), "CORE_PANICS=1")
	out, err := cmd.CombinedOutput()
	if err == nil || !strings.Contains(string(out), "panic: the core is broken") || strings.Contains(string(out), "recovered") {
		t.Errorf("the process with a panicking core ended with %v; want a failure with \"panic: the core is broken\" and without \"recovered\" in its output:\n%s",
			err, out)
	}
}
