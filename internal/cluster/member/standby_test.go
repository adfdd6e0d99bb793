package member

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/backup"
	"github.com/coord-kv/coord/op"
)

// A standby keeps sessions and TTL nodes for as long as ZooKeeper does, across restarts and for a member that gets a snapshot. They
// get their time once it opens.
func TestStandby(t *testing.T) {
	inRack(t, 3, func(s *rack) {
		t := s.t
		const imported, replayed = 1<<56 | 1, 1<<56 | 2
		zxid := op.Zxid(1<<32 | 5)
		state, err := fsm.Import(2<<56, []fsm.Session{{ID: imported, Timeout: 6 * time.Second}}, fsm.New().Nodes(), new(sync.WaitGroup))
		must(t, err)
		state.SetOrigin(fsm.Origin{Zxid: zxid, Voters: []uint64{0}, Needed: 1})
		first := s.machines[0]
		first.cfg.Disk.Dir = "/n1"
		must(t, backup.Restore(state, backup.Info{Imported: true, Zxid: 2 << 56, Time: time.Now()},
			backup.Target{Disk: first.cfg.Disk, Name: "n1", Members: s.list, Now: time.Now()}))
		s.restart(0)
		s.restart(1)
		do := func(o op.Op) *op.Error {
			return s.machines[1].Do(t.Context(), &op.Request{Op: o, Auth: []op.Identity{op.Super}}).Err
		}
		report := func(final op.Zxid, c op.Replayed) {
			zxid++
			c.Zxid = zxid
			r := &op.Replay{Source: "zk", Zxid: zxid, Matches: true, Running: final == 0, Final: final, Changes: []op.Replayed{c, {Zxid: zxid, Part: 1}}}
			if err := do(r); err != nil {
				t.Fatal(err)
			}
		}
		expect := func(after time.Duration, want string) {
			t.Helper()
			time.Sleep(after)
			for _, x := range s.machines {
				v, _, err := x.View(t.Context(), op.ReadOptions{Level: op.Linearizable})
				must(t, err)
				got := fmt.Sprint(v.Standby(0).State, " ", v.Counts().Sessions, " ", slices.Collect(v.ChildNames("/")))
				if got != want || v.ImportedAt() != zxid || v.Journaled() == v.IsStandby() || x.Status().Differed > 0 {
					t.Fatalf("%s has %s at %x, want %s at %x", x.cfg.Name, got, v.ImportedAt(), want, zxid)
				}
			}
		}
		time.Sleep(10 * time.Second)
		report(0, op.Replayed{Verb: op.VerbOpenSession, Session: replayed, Data: make([]byte, 32), TTL: 6 * time.Second})
		report(0, op.Replayed{Verb: op.VerbCreate, Path: "/lock", Kind: op.Ephemeral, Session: replayed, Version: 1})
		report(0, op.Replayed{Verb: op.VerbCreate, Path: "/ttl", Kind: op.TTL, TTL: time.Second, Version: 2})
		for _, o := range []op.Op{&op.Create{Path: "/x"}, &op.OpenSession{}, &op.CloseSession{Session: imported, Killed: true}} {
			if err := do(o); err == nil || !strings.Contains(err.Detail, "standby") {
				t.Errorf("%s: %v", o.Verb(), err)
			}
		}
		s.restart(2)
		expect(30*time.Second, "following 2 [lock ttl zookeeper]")
		for i := range s.machines {
			s.restart(i)
		}
		expect(30*time.Second, "following 2 [lock ttl zookeeper]")
		if c := first.Status().Conditions; !slices.ContainsFunc(c, func(c op.MemberCondition) bool { return strings.Contains(c.Cause, "not followed") }) {
			t.Errorf("%+v", c)
		}
		if err := do(&op.OpenStandby{Within: time.Second}); err != nil {
			t.Fatal(err)
		}
		report(s.machines[1].Status().Standby.Attempt, op.Replayed{Verb: op.VerbSet, Path: "/lock", Version: 1})
		expect(5*time.Second, "open 2 [lock zookeeper]")
		expect(2*time.Second, "open 0 [zookeeper]")
		s.expectWriters("n1 n2 n3")
	})
}
