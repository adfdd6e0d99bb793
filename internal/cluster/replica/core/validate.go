package core

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// Raft trusts the other members, and panics on about half of all malformed messages. So all messages are checked here
// first.

// fromPeers has the types of messages that members send to each other. Raft uses the other types only internally.
var fromPeers = []raftpb.MessageType{
	raftpb.MsgApp, raftpb.MsgAppResp, raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp, raftpb.MsgVote, raftpb.MsgVoteResp,
	raftpb.MsgPreVote, raftpb.MsgPreVoteResp, raftpb.MsgTimeoutNow, raftpb.MsgReadIndex, raftpb.MsgReadIndexResp, raftpb.MsgSnap,
}

// check returns an error if a correct member can't have sent m now.
func (c *Core) check(from uint64, m *raftpb.Message) error {
	switch {
	case m.GetFrom() != from:
		return fmt.Errorf("it names member %x as its sender, but member %x has sent it", m.GetFrom(), from)
	case m.GetTo() != c.cfg.Self:
		return fmt.Errorf("it is for member %x", m.GetTo())
	case !slices.Contains(fromPeers, m.GetType()):
		return errors.New("its type is internal to raft")
	// Raft treats a message without a term as a local one.
	case m.GetTerm() == 0 && m.GetType() != raftpb.MsgReadIndex:
		return errors.New("it has no term")
	case len(m.GetResponses()) > 0:
		return errors.New("it carries responses")
	}
	switch m.GetType() {
	case raftpb.MsgApp:
		return c.checkAppend(m)
	case raftpb.MsgHeartbeat:
		return c.checkCommit(m.GetCommit(), m)
	case raftpb.MsgHeartbeatResp:
		if n := len(m.GetContext()); n != 0 && n != 8 {
			return fmt.Errorf("its context has %d bytes", n)
		}
	case raftpb.MsgReadIndex, raftpb.MsgReadIndexResp:
		if len(m.GetEntries()) != 1 || len(m.GetEntries()[0].GetData()) != 8 {
			return errors.New("it doesn't hold one question")
		}
	case raftpb.MsgAppResp:
		return c.checkMatch(m)
	case raftpb.MsgSnap:
		return c.checkSnapshot(m)
	}
	if m.GetType() != raftpb.MsgReadIndex && m.GetType() != raftpb.MsgReadIndexResp && len(m.GetEntries()) > 0 {
		return errors.New("it carries entries")
	}
	return nil
}

// checkAppend checks that entries are consecutive, that their terms don't decrease, and that they don't contradict
// committed entries. Entries of a deposed leader may contradict them: Raft ignores those because of their term.
func (c *Core) checkAppend(m *raftpb.Message) error {
	term := m.GetLogTerm()
	for i, e := range m.GetEntries() {
		switch {
		case e.GetIndex() != m.GetIndex()+1+uint64(i):
			return fmt.Errorf("it has entry %d in the place of entry %d", e.GetIndex(), m.GetIndex()+1+uint64(i))
		case e.GetTerm() < term || e.GetTerm() > m.GetTerm():
			return fmt.Errorf("entry %d has term %d", e.GetIndex(), e.GetTerm())
		case m.GetTerm() >= c.raft.BasicStatus().GetTerm() && e.GetIndex() <= c.applied && c.contradicts(e):
			return fmt.Errorf("entry %d contradicts a committed entry", e.GetIndex())
		}
		if isChange(e) {
			if _, err := DecodeChange(e); err != nil {
				return fmt.Errorf("entry %d: %w", e.GetIndex(), err)
			}
		}
		term = e.GetTerm()
	}
	return nil
}

func (c *Core) contradicts(e *raftpb.Entry) bool {
	term, err := c.log.Term(e.GetIndex())
	return err == nil && term != e.GetTerm()
}

// checkCommit stops the member if the leader knows of more entries here than there are. The disk has then lost entries
// that this member had acknowledged, so its vote could elect a leader without committed entries.
func (c *Core) checkCommit(commit uint64, m *raftpb.Message) error {
	last := c.lastIndex()
	if commit > last && m.GetTerm() >= c.term {
		c.fail("this member has acknowledged entry %d, but its log ends at %d: its disk has lost entries. If the other voters "+
			"have a leader, move its files away and replace the member", commit, last)
	}
	return nil
}

func (c *Core) lastIndex() uint64 {
	last, err := c.log.LastIndex()
	if err != nil {
		panic(err)
	}
	return last
}

// checkMatch refuses acknowledgements of entries that this leader doesn't have.
func (c *Core) checkMatch(m *raftpb.Message) error {
	if m.GetTerm() == c.term && c.isLeader() && !m.GetReject() && m.GetIndex() > c.lastIndex() {
		return fmt.Errorf("it acknowledges entry %d, but the log ends at %d", m.GetIndex(), c.lastIndex())
	}
	return nil
}

func (c *Core) checkSnapshot(m *raftpb.Message) error {
	s := m.GetSnapshot()
	meta := s.GetMetadata()
	switch {
	case raft.IsEmptySnap(s) || meta.GetTerm() == 0 || meta.GetTerm() > m.GetTerm():
		return errors.New("it is empty")
	case !inConf(meta.GetConfState(), c.cfg.Self):
		return errors.New("its cluster doesn't have this member")
	case !validConf(meta.GetConfState()):
		return errors.New("its membership is impossible")
	}
	return nil
}

// validConf reports whether a configuration has a voter, has each id once, and isn't a joint one.
func validConf(conf *raftpb.ConfState) bool {
	ids := slices.Concat(conf.GetVoters(), conf.GetLearners())
	slices.Sort(ids)
	joint := len(conf.GetVotersOutgoing()) > 0 || len(conf.GetLearnersNext()) > 0 || conf.GetAutoLeave()
	return !joint && len(conf.GetVoters()) > 0 && ids[0] != 0 && len(slices.Compact(ids)) == len(ids)
}
