package member

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/memnet"
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/backup"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// rack has the machines of one list, in simulated time. Pipes connect those on the same side of a partition.
type rack struct {
	t        *testing.T
	list     []peer.Member // a member's address is its name
	machines []*machine
	steps    []string

	mu    sync.Mutex
	apart uint // bit i is set if machine i is on the other side
	ports map[string]*memnet.Listener
	links map[[2]int][]net.Conn
}

type machine struct {
	cfg     Config
	*Member // nil while it is down
	stop    func()
}

func inRack(t *testing.T, n int, test func(*rack)) {
	synctest.Test(t, func(t *testing.T) {
		s := &rack{t: t, ports: map[string]*memnet.Listener{}, links: map[[2]int][]net.Conn{}}
		for i := range n {
			name := fmt.Sprint("n", i+1)
			s.list = append(s.list, peer.Member{Name: name, Addr: name})
		}
		for i, p := range s.list {
			s.machines = append(s.machines, &machine{cfg: Config{
				Name: p.Name, Memory: true, Members: s.list, Logger: slog.New(slog.DiscardHandler), Disk: emptyDisk(),
				Dial: func(_ context.Context, addr string) (net.Conn, error) { return s.dial(i, addr) },
			}})
			defer s.down(i)
		}
		test(s)
	})
}

func emptyDisk() storage.Options {
	return storage.Options{FS: vfs.NewMem(), Manifest: storage.NewMemManifest().Open, SegmentBytes: 16 << 10}
}

func (s *rack) dial(from int, addr string) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p, to := s.ports[addr], slices.IndexFunc(s.list, func(m peer.Member) bool { return m.Addr == addr })
	if p == nil || p.Closed() || s.apart>>from&1 != s.apart>>to&1 {
		return nil, errors.New("unreachable")
	}
	here, there := net.Pipe()
	go p.Hand(there) // a member that starts may not accept yet
	s.links[[2]int{from, to}] = append(s.links[[2]int{from, to}], here)
	return here, nil
}

// split cuts off the machines whose bits are set from the others; 0 heals the network.
func (s *rack) split(apart uint) {
	s.steps = append(s.steps, fmt.Sprintf("split %b", apart))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.apart = apart
	for ends, conns := range s.links {
		if apart>>ends[0]&1 != apart>>ends[1]&1 {
			for _, c := range conns {
				c.Close()
			}
			delete(s.links, ends)
		}
	}
}

func (s *rack) down(i int) {
	if x := s.machines[i]; x.Member != nil {
		s.steps = append(s.steps, "stop "+x.cfg.Name)
		x.stop()
		x.Member = nil
	}
}

// restart starts a member with the directory that it has. It may exit by itself, for example after it was replaced.
func (s *rack) restart(i int) {
	s.down(i)
	x, p := s.machines[i], memnet.Listen(nil)
	s.steps = append(s.steps, "start "+x.cfg.Name)
	x.cfg.Listener = p
	s.mu.Lock()
	s.ports[x.cfg.Name] = p
	s.t.Cleanup(func() { p.Close() }) // ends the calls of Hand, if the member stops before it accepts
	s.mu.Unlock()
	m, err := Open(x.cfg)
	must(s.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { m.Run(ctx) })
	x.Member, x.stop = m, func() { cancel(); running.Wait() }
}

func (s *rack) startEmpty(i int) {
	s.down(i)
	s.steps = append(s.steps, "empty "+s.list[i].Name)
	s.machines[i].cfg.Disk = emptyDisk()
	s.restart(i)
}

// startRestored starts a member with a backup that has the node /kept. The restore has the list of the rack.
func (s *rack) startRestored(i int) { s.restoreWith(i, s.list) }

func (s *rack) restoreWith(i int, list []peer.Member) {
	s.down(i)
	x, state := s.machines[i], fsm.New()
	s.steps = append(s.steps, "restore "+x.cfg.Name)
	state.Apply(&op.Batch{Requests: []*op.Request{{Op: &op.Create{Path: "/kept"}}}})
	x.cfg.Disk = emptyDisk()
	x.cfg.Disk.Dir = "/" + x.cfg.Name
	must(s.t, backup.Restore(state, backup.Info{}, backup.Target{Disk: x.cfg.Disk, Name: x.cfg.Name, Members: list, Now: time.Now()}))
	s.restart(i)
}

// writers writes at all members at once, and returns those that acknowledge it within the time. They must be in one
// cluster, and that must have the directories of at least half the list.
func (s *rack) writers(within time.Duration) (names []string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), within)
	defer cancel()
	acked := make([]bool, len(s.machines))
	var writing sync.WaitGroup
	for i, x := range s.machines {
		if x.Member == nil {
			continue
		}
		writing.Go(func() {
			for ctx.Err() == nil && x.Do(ctx, &op.Request{Op: &op.Create{Path: "/w", Replace: true}}).Err != nil {
				time.Sleep(100 * time.Millisecond)
			}
			acked[i] = ctx.Err() == nil
		})
	}
	writing.Wait()
	s.steps = append(s.steps, fmt.Sprint("write within ", within, acked))
	running, serving := map[uint64]int{}, map[uint64]bool{}
	for i, x := range s.machines {
		if x.Member != nil {
			running[x.intro.Load().Cluster]++
		}
		if acked[i] {
			names, serving[x.intro.Load().Cluster] = append(names, x.cfg.Name), true
		}
	}
	for cluster := range serving {
		if len(serving) > 1 || 2*running[cluster] < len(s.list) {
			s.t.Fatalf("%d clusters serve, one with %d of %d members, after:\n%s", len(serving), running[cluster], len(s.list), strings.Join(s.steps, "\n"))
		}
	}
	return names
}

// expectWriters checks which members serve in the end.
func (s *rack) expectWriters(want string) {
	s.t.Helper()
	within := 3 * time.Second
	if strings.Count(want, "n") == len(s.list) {
		within = time.Minute
	}
	if got := strings.Join(s.writers(within), " "); got != want {
		s.t.Fatalf("%q serve, want %q, after:\n%s", got, want, strings.Join(s.steps, "\n"))
	}
}

func (s *rack) expectReason(i int, words ...string) {
	s.t.Helper()
	for _, w := range words {
		if got := s.machines[i].Status(); got.Ready || !strings.Contains(got.Reason, w) {
			s.t.Errorf("%s: ready %t, %q; want %q", got.Name, got.Ready, got.Reason, w)
		}
	}
}

// A member of an older release would refuse the snapshot, so it is no part of the majority until it is upgraded.
func TestRestoredMemberSkipsOlderReleases(t *testing.T) {
	inRack(t, 3, func(s *rack) {
		s.startRestored(0)
		s.machines[1].cfg.Replica.MaxLevel = fsm.MaxLevel - 1
		s.startEmpty(1)
		s.expectWriters("")
		s.expectReason(0, "n2 runs an older release")
		s.startEmpty(2)
		s.expectWriters("n1 n3")
		s.machines[1].cfg.Replica.MaxLevel = 0
		s.restart(1)
		s.expectWriters("n1 n2 n3")
	})
}

// A restored member serves with a majority and never without one. The other members join when they start.
func TestRestoredMemberNeedsAMajority(t *testing.T) {
	for _, restoredWith := range []int{1, 5} {
		inRack(t, 5, func(s *rack) {
			s.restoreWith(0, s.list[:restoredWith])
			s.startEmpty(1)
			s.expectWriters("")
			s.expectReason(0, "restored from a backup", "3 of 5", "n3 (n3) hasn't answered")
			s.expectReason(1, "n1 was restored")
			s.startEmpty(2)
			s.expectWriters("n1 n2 n3")
			s.down(2)
			s.restart(0)
			s.expectWriters("")
			s.restart(2)
			s.startEmpty(3)
			s.startEmpty(4)
			s.expectWriters("n1 n2 n3 n4 n5")
			for !s.machines[3].Status().Ready || !s.machines[4].Status().Ready {
				time.Sleep(100 * time.Millisecond)
			}
			s.down(0)
			s.down(1)
			s.expectWriters("n3 n4 n5")
			if v := s.machines[4].replica.Load().Published().View; v.Read(&op.Get{Path: "/kept"}, nil).Err != nil {
				s.t.Error("n5 lacks the data of the backup")
			}
		})
	}
}

// A member that has helped one restore to its majority then helps another one, on the other side of a partition.
func TestSecondRestoreTakesTheMajorityAway(t *testing.T) {
	inRack(t, 5, func(s *rack) {
		s.startRestored(0)
		s.startEmpty(1)
		s.startEmpty(2)
		s.expectWriters("n1 n2 n3")
		s.split(0b11100)
		s.startRestored(2)
		s.startEmpty(3)
		s.startEmpty(4)
		s.expectWriters("n3 n4 n5")
	})
}

func TestRestoreOnEveryMember(t *testing.T) {
	inRack(t, 3, func(s *rack) {
		for i := range 3 {
			s.startRestored(i)
		}
		s.expectWriters("")
		s.expectReason(0, "n2, n3", "only one member may be restored")
		waits := func() bool {
			return slices.ContainsFunc(s.machines[0].Status().Conditions, func(c op.MemberCondition) bool { return c.Name == "first-start" })
		}
		before := waits()
		s.startEmpty(1)
		s.startEmpty(2)
		s.expectWriters("n1 n2 n3")
		if !before || waits() {
			s.t.Errorf("n1 had the condition: %t; has it: %t", before, waits())
		}
	})
}

// Each of three members keeps its directory, loses it, is restored, or is down, in each partition of a running cluster.
func TestEveryStartHasOneCluster(t *testing.T) {
	testenv.Long(t)
	fates := []func(*rack, int){(*rack).restart, (*rack).startEmpty, (*rack).startRestored, (*rack).down}
	for combination := range 4 * 4 * 4 {
		fate := []int{combination / 16, combination / 4 % 4, combination % 4}
		for _, apart := range []uint{0, 1} {
			if fate[1] > fate[2] || (apart == 0 && fate[0] > fate[1]) {
				continue // the same with other names
			}
			inRack(t, 3, func(s *rack) {
				for i := range 3 {
					s.startEmpty(i)
				}
				s.expectWriters("n1 n2 n3")
				s.split(apart)
				for i, f := range fate {
					fates[f](s, i)
				}
				s.writers(2 * time.Second)
				s.split(0)
				for i := range 3 {
					s.restart(i)
				}
				s.writers(2 * time.Second)
			})
		}
	}
}

// Restores, empty directories, restarts and partitions follow each other at any stage of a start.
func TestRandomOrdersHaveOneCluster(t *testing.T) {
	testenv.Long(t)
	served := 0
	for seed := range uint64(18) {
		r, n := rand.New(rand.NewPCG(seed, 0)), 3+int(seed%3)
		inRack(t, n, func(s *rack) {
			for range 8 {
				apart := r.UintN(1 << n)
				s.split(apart)
				restored := r.IntN(n)
				for _, i := range r.Perm(n) {
					switch action := r.IntN(10); {
					case i == restored && action < 8:
						s.startRestored(i)
					case action == 9:
						s.down(i)
					case action == 8 || apart>>i&1 != apart>>restored&1:
						s.restart(i)
					default:
						s.startEmpty(i)
					}
					time.Sleep(time.Duration(r.IntN(3)*r.IntN(200)) * time.Millisecond)
				}
				served += len(s.writers(time.Duration(1+r.IntN(2000)) * time.Millisecond))
			}
		})
	}
	if served == 0 {
		t.Error("no cluster has ever served: the test shows nothing")
	}
}

// One member that may not create a cluster prevents an empty one. It still joins a cluster that has data.
func TestJoinOnly(t *testing.T) {
	for _, n := range []int{1, 3} {
		inRack(t, n, func(s *rack) {
			s.machines[n-1].cfg.JoinOnly = func() error { return errors.New("create-cluster is false") }
			for i := range n {
				s.startEmpty(i)
			}
			s.expectWriters("")
			for i := range n {
				s.expectReason(i, "create-cluster is false")
			}
			s.startRestored(0)
			s.expectWriters("n1 n2 n3"[:3*n-1])
		})
	}
}
