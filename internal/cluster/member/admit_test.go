package member

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// plan changes the desired members.
func (x *node) plan(o op.Op) {
	x.c.t.Helper()
	before := x.membership()
	x.c.until("the plan is accepted", func() bool {
		return (len(before.Members) > 0 && x.membership() != before) || change(x.c.t.Context(), x.replica.Load(), o) == nil
	})
}

// settled waits until the member serves, and n members have their desired roles.
func (x *node) settled(n int) {
	x.c.t.Helper()
	x.c.until(fmt.Sprintf("%s has %d members", x.cfg.Name, n), func() bool {
		ms := x.membership()
		return len(ms.Members) == n && ms.Changing() == nil && x.Status().Ready
	})
}

func (x *node) wipe() {
	x.halt()
	x.cfg.Disk.FS, x.cfg.Disk.Manifest = vfs.NewMem(), storage.NewMemManifest().Open
}

func (x *node) waitsFor(command string) {
	x.c.t.Helper()
	x.c.until("it names "+command, func() bool { return strings.Contains(x.Status().Reason, command) })
}

// leaves waits until the member stops because it was removed.
func (x *node) leaves() {
	x.c.t.Helper()
	x.c.until(x.cfg.Name+" stops", func() bool { return len(x.done) > 0 })
	err := <-x.done
	x.Member = nil
	if refused, ok := errors.AsType[*storage.RefusedError](err); !ok || !strings.Contains(refused.Problem, "was removed") {
		x.c.t.Fatalf("%s ended with %v", x.cfg.Name, err)
	}
}

// A member with an empty directory waits for its seat, and then gets all data. Its old directory can't come back.
func TestReplace(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := newCluster(t, 3).start()
	n1, n3 := c.nodes[0], c.nodes[2]
	n1.settled(3)
	var last op.Zxid
	for i := range 3 * replica.CheckpointEvery {
		last = n1.create(fmt.Sprint("/n", i))
	}
	old := n3.cfg.Disk
	n3.wipe()
	n3.start()
	n3.waitsFor("coord members replace n3")
	n1.plan(&op.SetMember{Name: "n3", Action: op.ReplaceMember})
	n3.settled(3)
	if got := n3.created(0, last); len(got) != 3*replica.CheckpointEvery {
		t.Errorf("the new member has %d events", len(got))
	}
	c.until("n1 drops the old member", func() bool { return len(n1.network.Stats()) == 2 })
	n3.halt()
	n3.cfg.Disk = old
	n3.start()
	n3.leaves()
}

// A member catches up although the only member that it knew has left, and its list has no other.
func TestAllOthersChangedMeanwhile(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := newCluster(t, 1).start()
	n1, n2 := c.nodes[0], c.add()
	c.until("the state has its members", func() bool { return n1.membership().Seat("n1") != nil })
	n1.halt()
	n1.start()
	n2.start()
	n2.waitsFor("coord members add n2")
	c.until("n1 has published its address", func() bool { return n1.membership().Seat("n1").Addr == n1.addr })
	n1.plan(&op.SetMember{Name: "n2", Action: op.AddLearner})
	n2.settled(2)
	n2.halt()

	n3 := c.add()
	n1.plan(&op.SetMember{Name: "n3"})
	n3.start()
	n3.settled(3)
	n3.plan(&op.RemoveMember{Name: "n1"})
	n1.leaves()
	c.list = c.list[:2]
	n2.start()
	n2.create("/a")
}

// The others find a member at a new address that only its own list has.
func TestMove(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := newCluster(t, 3).start()
	n1, n3 := c.nodes[0], c.nodes[2]
	n1.settled(3)
	n3.halt()
	n3.addr, c.list = testenv.FreeAddr(t), slices.Clone(c.list)
	c.list[2].Addr = n3.addr
	n3.start()
	c.until("the state has the address", func() bool { return n1.membership().Seat("n3").Addr == n3.addr })
}

func TestWhoIsAdmitted(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	n1, n2 := c.nodes[0], c.nodes[1]
	n1.cfg.ReplaceAfter = time.Hour
	c.start()
	n1.settled(3)
	cluster := n1.Status().Cluster
	for want, in := range map[string]peer.PeerInfo{
		"coord members add n9":        {Name: "n9", Member: 2, Fresh: true},
		"coord members replace n2":    {Name: "n2", Member: 2, Fresh: true}, // n2 isn't silent
		"-e unix:DATA_DIR/admin.sock": {Name: "n8", Member: 2, Fresh: true},
		"belongs to n2":               {Name: "n3", Member: n2.id, Cluster: cluster},
	} {
		if _, err := (handler{n1.Member}).PeerInfo(t.Context(), in); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", in, err, want)
		}
	}
	if _, err := (handler{n1.Member}).PeerInfo(t.Context(), peer.PeerInfo{Name: "n2", Member: 2, Cluster: cluster + 1}); err != nil || n1.nameOf(2) != "" {
		t.Errorf("a member of another cluster: %v, known as %q", err, n1.nameOf(2))
	}
	for id := uint64(2); ; id += 2 { // during an election, a stranger is trusted
		if _, err := (handler{n1.Member}).PeerInfo(t.Context(), peer.PeerInfo{Name: "n9", Member: id, Cluster: cluster}); err != nil {
			break
		}
		if id > 100 {
			t.Fatal("strangers are admitted")
		}
	}
}

// A member that is cut off may have missed that another one has joined, and now leads. So its own state must not decide, however
// recent that is.
func TestStrangerIsTrustedWithoutAMajority(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := newCluster(t, 2).start()
	n1 := c.nodes[0]
	n1.settled(2)
	n1.create("/a")
	c.nodes[1].halt()
	joined := peer.PeerInfo{Name: "n3", Member: 2, Cluster: n1.Status().Cluster, Members: []peer.Member{{Name: "n3", Addr: testenv.FreeAddr(t)}}}
	if _, err := (handler{n1.Member}).PeerInfo(t.Context(), joined); err != nil || n1.nameOf(2) != "n3" {
		t.Errorf("%v, known as %q", err, n1.nameOf(2))
	}
}

func TestNamesInStatusAreUnique(t *testing.T) {
	s := op.Status{Members: []op.MemberStatus{{ID: 1}, {ID: 0xabcdef << 40}}}
	for _, id := range []uint64{0xabcdef << 40, 1, 0} {
		s.Plan.Members = append(s.Plan.Members, op.MemberProgress{Name: "n2", ID: id})
	}
	new(Member).applyPlan(&s)
	if s.Members[0].Name != "n2" || s.Members[1].Name != "n2 (old, abcdef)" {
		t.Errorf("%+v", s.Members)
	}
}
