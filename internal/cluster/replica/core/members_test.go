package core

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// changing returns a cluster whose members can change. They are named like their ids.
func changing(t *testing.T, n int) *cluster {
	c := &cluster{t: t}
	c.found(n, Config{CheckpointBytes: 1, Addr: func(id uint64) string { return fmt.Sprint("host", id) }})
	c.do(1, &op.Create{Path: "/n"})
	return c
}

func asAdmin(o op.Op) *op.Request {
	return &op.Request{Op: o, Auth: []op.Identity{{Scheme: "super"}, {Scheme: op.MemberScheme}}}
}

// change sends a request to member 1, and expects an error that contains refusal, or none if that is empty.
func (c *cluster) change(o op.Op, refusal string) {
	c.t.Helper()
	res := c.submit(1, asAdmin(o))
	c.run()
	if *res == nil {
		c.t.Fatalf("submit(%+v) got no response, want one", o)
	}
	if err := (*res).Err; (err == nil) != (refusal == "") || (err != nil && !strings.Contains(err.Error(), refusal)) {
		c.t.Fatalf("submit(%+v) = %v, want the refusal %q (no error if that is empty)", o, err, refusal)
	}
}

// join opens a seat and starts a new member for it.
func (c *cluster) join(name string, id uint64, how op.MemberAction) {
	c.t.Helper()
	c.change(&op.SetMember{Name: name, Action: how}, "")
	c.waitsFor(name + " to start on an empty directory")
	c.change(&op.TakeSeat{Name: name, ID: id}, "")
	c.disks[id] = &memDisk{cfg: c.disks[1].cfg, conf: c.disks[1].conf, hard: &raftpb.HardState{}}
	c.disks[id].cfg.Self = id
	c.start(id)
}

func (c *cluster) waitsFor(want string) {
	c.t.Helper()
	if got := c.cores[1].Plan().WaitingFor; got != want {
		c.t.Fatalf("the plan waits for %q, want %q", got, want)
	}
}

// voters lets time pass, and expects that the voters of a member go through these sets.
func (c *cluster) voters(id uint64, want string) {
	c.t.Helper()
	var seen []string
	for range 5 * DefaultElectionTicks {
		seen = append(seen, fmt.Sprint(c.cores[id].conf.GetVoters()))
		c.ticks(1)
	}
	if got := strings.Join(slices.Compact(seen), " "); got != want {
		c.t.Fatalf("the voters of %d were %s, want %s", id, got, want)
	}
}

func (c *cluster) writes(n int) {
	for range n {
		c.do(1, &op.Set{Path: "/n", If: op.Always})
	}
}

func (c *cluster) restart(id uint64) {
	delete(c.dead, id)
	c.start(id)
}

// raftOf returns the Raft message in an envelope, or an empty one.
func raftOf(e envelope) *raftpb.Message {
	m := new(raftpb.Message)
	if e.m.Kind != FrameRaft || proto.Unmarshal(e.m.Payload, m) != nil {
		return new(raftpb.Message)
	}
	return m
}

func isAck(e envelope) bool { return raftOf(e).GetType() == raftpb.MsgAppResp }

func TestReplaceVoterThatIsUp(t *testing.T) {
	c := changing(t, 3)
	c.join("3", 4, op.ReplaceMember)
	c.voters(1, "[1 2 3] [1 2 3 4] [1 2 4]")
	c.waitsFor("")
	if res := c.do(3, &op.Create{Path: "/x"}); res.Err == nil || res.Err.Outcome != op.Refused || c.cores[3].Status().Ready {
		t.Errorf("the old member is ready, or answers a write with %v", res.Err)
	}
}

// The cluster is idle, and the new member needs a snapshot.
func TestReplaceVoterThatIsDown(t *testing.T) {
	c := changing(t, 3)
	c.writes(CheckpointEvery)
	c.kill(3)
	c.join("3", 4, op.ReplaceMember)
	c.voters(1, "[1 2 3] [1 2] [1 2 4]")
	c.voters(4, "[1 2 4]")
	c.agree()
}

func TestLeaderHandsOverBeforeItLeaves(t *testing.T) {
	c := changing(t, 2)
	c.change(&op.RemoveMember{Name: "1"}, "")
	c.ticks(1)
	if !c.cores[2].isLeader() {
		t.Error("2 doesn't lead")
	}
	c.voters(2, "[1 2] [2]")
}

// All voters are leaving: the successor of the only voter leads already, and is replaced too.
func TestReplaceTheSuccessorThatLeads(t *testing.T) {
	c := changing(t, 1)
	c.join("1", 2, op.ReplaceMember)
	c.another(1)
	c.join("1", 3, op.ReplaceMember)
	c.voters(3, "[1] [1 2] [1 2 3] [2 3] [3]")
}

func TestNewMemberIsReadyWithItsFinalRole(t *testing.T) {
	c := changing(t, 1)
	c.join("2", 2, op.AddVoter)
	c.drop = func(e envelope) bool { return e.m.Kind == FrameMemberState }
	c.voters(1, "[1]")
	c.waitsFor("2 to come up")
	if s := c.cores[2].Status(); s.Ready || !strings.Contains(s.Reason, "joining") {
		t.Errorf("Status() of a learner: Ready = %t, Reason = %q; want false and \"joining\"", s.Ready, s.Reason)
	}
	c.drop = nil
	c.voters(1, "[1] [1 2]")
	if !c.cores[2].Status().Ready {
		t.Error("the voter isn't ready")
	}
}

func TestRemovalKeepsTheMajority(t *testing.T) {
	c := changing(t, 3)
	c.change(&op.RemoveMember{Name: "3"}, "")
	c.change(&op.RemoveMember{Name: "2"}, "reconfig_in_progress: a change of 3 is in progress")
	c.kill(2)
	c.voters(1, "[1 2 3]")
	c.waitsFor("2 to come up: the new voters need a majority")
	c.change(&op.SetMember{Name: "3", Action: op.KeepMember}, "")
	c.change(&op.RemoveMember{Name: "3"}, "can't remove 3: with 2 down")
	c.change(&op.RemoveMember{Name: "2"}, "")
	c.voters(1, "[1 2 3] [1 3]")
}

func TestUncommittedCancelStopsTheChange(t *testing.T) {
	c := changing(t, 3)
	c.change(&op.RemoveMember{Name: "3"}, "")
	c.drop = isAck
	c.submit(1, asAdmin(&op.SetMember{Name: "3", Action: op.KeepMember}))
	c.run()
	c.ticks(2)
	c.drop = nil
	c.voters(1, "[1 2 3]")
}

func TestNothingFollowsAnUncommittedChange(t *testing.T) {
	c := changing(t, 4)
	c.change(&op.RemoveMember{Name: "4"}, "")
	c.drop = isAck
	c.ticks(1)
	last := c.cores[1].lastIndex()
	c.submit(1, &op.Request{Op: &op.Create{Path: "/w"}})
	c.run()
	if !c.cores[1].ChangingMembers() || c.cores[1].lastIndex() != last {
		t.Error("the leader has proposed no change, or a write after it")
	}
	c.kill(1)
	for id := range uint64(3) {
		c.restart(id + 2)
	}
	lead := c.another(1)
	last = c.cores[lead].lastIndex()
	res := c.submit(lead, &op.Request{Op: &op.Create{Path: "/x"}})
	c.ticks(2)
	if c.cores[lead].lastIndex() != last {
		t.Error("a new leader has proposed a write after an uncommitted change")
	}
	c.drop = nil
	c.restart(1)
	c.ticks(3)
	if lead != 4 && *res == nil {
		t.Error("the write still waits")
	}
}

func TestRemovedOnlyAfterAMajorityHasApplied(t *testing.T) {
	c := changing(t, 3)
	c.change(&op.RemoveMember{Name: "3"}, "")
	c.drop = func(e envelope) bool { return e.m.To == 2 }
	c.ticks(4)
	if c.cores[1].isMember(3) || len(c.cores[1].pub.Removed) > 0 {
		t.Errorf("before a majority has applied the removal: configuration %v, Removed = %v; want no member 3, and Removed empty",
			c.cores[1].conf, c.cores[1].pub.Removed)
	}
	c.drop = nil
	c.ticks(4)
	if !slices.Equal(c.cores[1].pub.Removed, []uint64{3}) {
		t.Errorf("Removed after a majority has applied the removal = %v, want [3]", c.cores[1].pub.Removed)
	}
}

func TestReturnAfterAllOthersWereReplaced(t *testing.T) {
	c := changing(t, 1)
	c.join("2", 2, op.AddLearner)
	c.ticks(5)
	c.kill(2)
	c.join("1", 3, op.ReplaceMember)
	c.voters(3, "[1] [1 3] [3]")
	c.kill(1)
	c.restart(2)
	c.voters(2, "[1] [3]")
	c.agree()
}

// No checkpoint with the new member can be made until voter 3 has received the old checkpoint.
func TestOldCheckpointServesOldMembers(t *testing.T) {
	c := changing(t, 3)
	c.kill(3)
	c.writes(CheckpointEvery)
	c.join("4", 4, op.AddLearner)
	c.kill(4)
	c.ticks(1)
	c.kill(2)
	c.restart(3)
	c.restart(4)
	c.ticks(10 * DefaultElectionTicks)
	c.agree()
}

func TestCheckpointHasTheConfigurationOfItsIndex(t *testing.T) {
	c := changing(t, 3)
	var slow *Checkpoint
	c.slowCut = func(cut *Checkpoint) { slow = cut }
	c.writes(CheckpointEvery)
	c.change(&op.RemoveMember{Name: "3"}, "")
	c.ticks(1)
	c.cut(1, slow)
	if s, err := c.cores[1].log.Snapshot(); err != nil || !inConf(s.GetMetadata().GetConfState(), 3) {
		t.Errorf("Snapshot() = %v, %v; want a configuration that still has member 3", s, err)
	}
}

// A new member needs a checkpoint that names it, at full speed. An earlier one is finished only if something else waits for it.
func TestNewMemberWaitsForOneCheckpoint(t *testing.T) {
	for awaited, want := range map[bool]int{false: 1, true: 2} {
		c := changing(t, 1)
		c.writes(CheckpointEvery)
		var slow *Checkpoint
		c.slowCut = func(cut *Checkpoint) { slow = cut }
		c.writes(CheckpointEvery)
		c.ticks(3)
		if slow.Awaited.Load() {
			t.Error("an ordinary checkpoint is awaited, want it paced")
		}
		if awaited {
			c.cores[1].checkpoints.demand()
		}
		c.fact = func(_ uint64, l LogLevel, what string) {
			if l == Warn {
				t.Errorf("a member warns: %s", what)
			}
		}
		c.join("2", 2, op.AddLearner)
		written := 0
		for c.ticks(3); slow != nil; c.ticks(3) {
			cut := slow
			slow = nil
			switch {
			case !cut.Awaited.Load():
				t.Fatalf("the checkpoint at %d is paced, want it awaited", cut.Index)
			case cut.Outdated.Load():
				c.cores[1].CheckpointDone(cut.Index, 0, ErrOutdated)
			default:
				c.cut(1, cut)
				written++
			}
		}
		if written != want {
			t.Errorf("the first checkpoint is awaited: %t; the new member has waited for %d, want %d", awaited, written, want)
		}
		c.ticks(DefaultElectionTicks)
		c.agree()
	}
}

// A member with a frozen state follows the configuration, and writes no checkpoint that mixes the two.
func TestFrozenStateDuringAChange(t *testing.T) {
	c := changing(t, 4)
	frozen := c.cores[2]
	frozen.quarantine.health = Quarantined
	c.writes(CheckpointEvery)
	c.change(&op.RemoveMember{Name: "4"}, "")
	c.ticks(1)
	if frozen.isMember(4) {
		t.Error("the quarantined member has the old configuration")
	}
	frozen.quarantine.resume()
	frozen.catchUp()
	if frozen.checkpoints.busy() {
		t.Errorf("a checkpoint from before the change has the members %v", frozen.checkpoints.current.Conf)
	}
	c.agree()
}

func TestLogStaysWhileASnapshotIsSent(t *testing.T) {
	c := changing(t, 3)
	c.kill(3)
	c.writes(CheckpointEvery)
	c.restart(3)
	c.drop = func(e envelope) bool { return e.m.Kind == FrameDigest } // 3 waits for a second opinion
	c.ticks(3)
	c.writes(2 * CheckpointEvery)
	c.drop = func(e envelope) bool { return e.m.Kind == FrameSnapshot }
	c.ticks(2 * DefaultElectionTicks)
	c.agree()
}

func TestLearnerReadsAfterTheOnlyVoterRestarts(t *testing.T) {
	c := changing(t, 1)
	c.join("2", 2, op.AddLearner)
	c.ticks(5)
	c.drop = func(e envelope) bool { return raftOf(e).GetType() == raftpb.MsgApp }
	commit, want := c.disks[1].hard.GetCommit(), c.do(1, &op.Create{Path: "/x"}).Zxid
	var got op.Zxid
	c.cores[2].Read(&Read{Done: func(v *fsm.View, _ op.ReadInfo, _ error) { got = v.Zxid() }})
	c.iterate(2)
	c.disks[1].hard.Commit = &commit // it wasn't synced
	c.restart(1)
	voter := c.cores[1]
	for i := 0; i < 10 && voter.raft.BasicStatus().Lead != 1; i++ {
		voter.Campaign()
		voter.Ready(c.now)
		if voter.HasWrite() {
			c.disks[1].write(voter.TakeWrite())
			voter.Persisted()
		}
	}
	c.arrive(c.queue[0])
	c.run()
	c.drop = nil
	c.ticks(2 * DefaultElectionTicks)
	if got != want {
		t.Errorf("a linearizable read saw zxid %d, want %d", got, want)
	}
}

func TestTransferToANamedMember(t *testing.T) {
	c := changing(t, 5)
	c.join("6", 6, op.AddLearner)
	c.ticks(5)
	c.kill(5)
	for name, want := range map[string]string{"5": "come up", "6": "isn't a voter", "7": "no_member"} {
		if _, err := c.cores[2].TransferTo(name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("TransferTo(%q) = %v, want an error that contains %q", name, err, want)
		}
	}
	for _, name := range []string{"4", "1", "3"} {
		for _, want := range []bool{false, true} {
			if done, err := c.cores[6].TransferTo(name); done != want || err != nil {
				t.Fatalf("TransferTo(%q) = %t, %v; want %t, nil", name, done, err, want)
			}
			c.ticks(1)
		}
	}
}

func TestInvalidChangesAreRefused(t *testing.T) {
	one := Change{2, op.Voter}.forRaft().Changes
	for _, cc := range []*raftpb.ConfChangeV2{
		{},
		{Changes: slices.Concat(one, one)},
		{Changes: one, Transition: raftpb.ConfChangeTransitionJointExplicit.Enum()},
		{Changes: []*raftpb.ConfChangeSingle{{Type: raftpb.ConfChangeUpdateNode.Enum(), NodeId: new(uint64(2))}}},
		Change{0, op.Voter}.forRaft(),
	} {
		data, _ := proto.Marshal(cc)
		if _, err := DecodeChange(&raftpb.Entry{Type: raftpb.EntryConfChangeV2.Enum(), Data: data}); err == nil {
			t.Errorf("DecodeChange(%v) succeeded, want an error", cc)
		}
	}
	c := changing(t, 1)
	c.cores[1].must(c.cores[1].raft.ProposeConfChange(Change{1, op.NoRole}.forRaft()))
	c.run()
	if c.cores[1].Fatal() == nil {
		t.Error("the last voter was removed")
	}
}

// A member that would weaken the majority gets neither a vote nor the leadership until it has recovered.
func TestUnfitMemberWaits(t *testing.T) {
	for waitsFor, fault := range map[string]func(c *cluster, id uint64){
		"come up": func(c *cluster, id uint64) {
			c.drop = func(e envelope) bool { return e.from == id && e.m.Kind == FrameMemberState }
		},
		"catch up": func(c *cluster, id uint64) {
			c.drop = func(e envelope) bool { return e.m.To == id && raftOf(e).GetType() == raftpb.MsgApp }
			c.writes(1001)
		},
		"get free disk space": func(c *cluster, id uint64) { c.cores[id].Free(99) },
	} {
		t.Run(waitsFor, func(t *testing.T) {
			c := &cluster{t: t}
			c.found(1, Config{MinFreeSpace: 100, Addr: func(uint64) string { return "host" }})
			c.do(1, &op.Create{Path: "/n"})
			c.join("2", 2, op.AddVoter)
			c.voters(1, "[1] [1 2]")
			c.join("3", 3, op.AddLearner)
			c.ticks(5)
			heal := func() { c.drop = nil; c.cores[3].Free(100) }

			fault(c, 3)
			c.ticks(3 * DefaultElectionTicks)
			c.change(&op.SetMember{Name: "3", Action: op.PromoteMember}, "")
			c.voters(1, "[1 2]")
			c.waitsFor("3 to " + waitsFor)
			heal()
			c.voters(1, "[1 2] [1 2 3]")

			fault(c, 3)
			c.ticks(3 * DefaultElectionTicks)
			if _, err := c.cores[1].TransferTo("3"); err == nil || !strings.Contains(err.Error(), waitsFor) {
				t.Errorf("a transfer of leadership: %v", err)
			}
		})
	}
}
