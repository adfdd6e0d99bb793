package core

import (
	"errors"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/coord-kv/coord/op"
)

// Change is a change of Raft's configuration: one member gets a new role.
type Change struct {
	ID   uint64
	Role op.MemberRole
}

var changeTypes = []raftpb.ConfChangeType{
	op.NoRole: raftpb.ConfChangeRemoveNode, op.Learner: raftpb.ConfChangeAddLearnerNode, op.Voter: raftpb.ConfChangeAddNode,
}

func (x Change) forRaft() *raftpb.ConfChangeV2 {
	return &raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{{Type: changeTypes[x.Role].Enum(), NodeId: &x.ID}}}
}

// votersAfter returns the voters of a configuration after the change.
func (x Change) votersAfter(conf *raftpb.ConfState) []uint64 {
	voters := slices.DeleteFunc(slices.Clone(conf.GetVoters()), func(id uint64) bool { return id == x.ID })
	if x.Role == op.Voter {
		voters = append(voters, x.ID)
	}
	return voters
}

var errChange = errors.New("it isn't a membership change of exactly one member")

// DecodeChange decodes an entry that changes the configuration. It accepts only what a leader proposes: Raft panics on
// most other changes.
func DecodeChange(e *raftpb.Entry) (Change, error) {
	cc := new(raftpb.ConfChangeV2)
	if e.GetType() != raftpb.EntryConfChangeV2 || proto.Unmarshal(e.GetData(), cc) != nil || len(cc.Changes) != 1 {
		return Change{}, errChange
	}
	id, role := cc.Changes[0].GetNodeId(), slices.Index(changeTypes, cc.Changes[0].GetType())
	if id == 0 || role < 0 || cc.GetTransition() != raftpb.ConfChangeTransitionAuto {
		return Change{}, errChange
	}
	return Change{id, op.MemberRole(role)}, nil
}

func isChange(e *raftpb.Entry) bool { return e.GetType() != raftpb.EntryNormal }

func isBatch(e *raftpb.Entry) bool { return !isChange(e) && len(e.GetData()) > 0 }

func inConf(conf *raftpb.ConfState, id uint64) bool {
	return slices.Contains(conf.GetVoters(), id) || slices.Contains(conf.GetLearners(), id)
}

func (c *Core) isMember(id uint64) bool { return inConf(c.conf, id) }

func (c *Core) isVoter(id uint64) bool { return slices.Contains(c.conf.GetVoters(), id) }

// commitChange passes a committed change to Raft, even if the state is frozen: a quarantined member still votes.
func (c *Core) commitChange(e *raftpb.Entry) {
	switch x, err := DecodeChange(e); {
	case err != nil:
		c.fail("entry %d: %w; start a newer release", e.GetIndex(), err)
	case len(x.votersAfter(c.conf)) == 0:
		c.fail("entry %d removes the last voter", e.GetIndex())
	default:
		c.cfg.Log(Info, "the role of a member has changed", "peer", c.Name(x.ID), "role", x.Role.String(), "index", e.GetIndex())
		c.conf, c.confIndex = c.raft.ApplyConfChange(x.forRaft()), e.GetIndex()
		c.digests.forgetFormerVoters()
	}
}

// applyChange passes a change to the state, after commitChange has accepted it.
func (c *Core) applyChange(e *raftpb.Entry) {
	x, err := DecodeChange(e)
	c.must(err)
	c.machine.SetRole(x.ID, x.Role)
}
