package core

import (
	"slices"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// transferPause is the time between two attempts of a leader to make a chosen member the leader, in milliseconds.
// Writes wait during an attempt.
const transferPause = 10_000

// TransferTo asks the leader to transfer leadership to the named member. Call it again until it returns true, which
// means that the named member leads, or an error.
func (c *Core) TransferTo(name string) (done bool, err error) {
	list := c.membership.list()
	i := slices.IndexFunc(list, func(m op.Member) bool { return m.Name == name && m.Target != op.NoRole })
	if i < 0 {
		return false, op.Errorf(op.NoMember, "no member is named %q", name)
	}
	switch id := list[i].ID; {
	case !c.isVoter(id):
		return false, op.Errorf(op.PreconditionFailed, "%s can't lead: it isn't a voter", name)
	case id == c.lead:
		return true, nil
	case c.contacts.unfit(id) != "":
		return false, op.Errorf(op.PreconditionFailed, "%s can't lead: it has to %s first", name, c.contacts.unfit(id))
	case c.isLeader():
		c.beginTransfer(id)
	case c.speaks(c.lead) >= fsm.MembersLevel:
		c.send(c.lead, true, FrameTransfer, wire.Uint(wire.Uint(nil, c.term), id))
	case c.speaks(c.lead) != 0:
		return false, op.Errorf(op.Unsupported, "the leader %s runs an older release; upgrade it first", c.Name(c.lead))
	}
	return false, nil
}

func (c *Core) transferFrame(payload []byte) error {
	r := wire.NewReader(payload)
	term, id := r.Uint(), r.Uint()
	if err := r.Done(); err != nil || term != c.term {
		return err
	}
	c.beginTransfer(id)
	return nil
}

// transferAway transfers leadership to the first fit voter that stays, so that this member can be removed.
func (c *Core) transferAway() {
	for _, m := range c.machine.Membership().Members {
		if m.Target == op.Voter {
			c.beginTransfer(m.ID)
		}
	}
}

// beginTransfer is HandOver with a chosen successor. It does nothing if that member can't lead, or during the pause.
func (c *Core) beginTransfer(to uint64) {
	q := &c.requests
	if c.isLeader() && to != c.cfg.Self && c.isVoter(to) && c.contacts.unfit(to) == "" && c.now.Mono >= q.nextTransfer {
		q.transferTicks, q.transferTo, q.nextTransfer = 2*c.cfg.ElectionTicks, to, c.now.Mono+transferPause
	}
}
