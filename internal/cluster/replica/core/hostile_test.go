package core

import (
	"errors"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

func message(typ raftpb.MessageType, from, to, term uint64, set func(*raftpb.Message)) *raftpb.Message {
	m := &raftpb.Message{Type: typ.Enum(), From: &from, To: &to, Term: &term}
	if set != nil {
		set(m)
	}
	return m
}

// TestHostileRaftMessages sends malformed messages. Raft would panic on about half of them. All must be refused with a
// reason and have no effect.
func TestHostileRaftMessages(t *testing.T) {
	entry := func(index, term uint64) *raftpb.Entry {
		return &raftpb.Entry{Type: raftpb.EntryNormal.Enum(), Index: &index, Term: &term, Data: []byte("x")}
	}
	for _, test := range []struct {
		what string
		m    *raftpb.Message
		want string
	}{
		{"from another than sent it", message(raftpb.MsgHeartbeat, 3, 1, 9, nil), "names member 3"},
		{"for another", message(raftpb.MsgHeartbeat, 2, 3, 9, nil), "for member 3"},
		{"a proposal", message(raftpb.MsgProp, 2, 1, 1, nil), "internal"},
		{"an order to campaign", message(raftpb.MsgHup, 2, 1, 1, nil), "internal"},
		{"without a term", message(raftpb.MsgHeartbeat, 2, 1, 0, nil), "no term"},
		{"a bad context", message(raftpb.MsgHeartbeatResp, 2, 1, 1, func(m *raftpb.Message) { m.Context = []byte("ab") }), "context"},
		{"an empty question", message(raftpb.MsgReadIndex, 2, 1, 1, nil), "one question"},
		{"an empty snapshot", message(raftpb.MsgSnap, 2, 1, 1, nil), "outside of a snapshot stream"},
		{"entries with a hole", message(raftpb.MsgApp, 2, 1, 9, func(m *raftpb.Message) {
			m.Index = proto.Uint64(1)
			m.LogTerm = proto.Uint64(1)
			m.Entries = []*raftpb.Entry{entry(2, 1), entry(4, 1)}
		}), "in the place of entry 3"},
		{"terms that fall", message(raftpb.MsgApp, 2, 1, 9, func(m *raftpb.Message) {
			m.Index = proto.Uint64(1)
			m.LogTerm = proto.Uint64(5)
			m.Entries = []*raftpb.Entry{entry(2, 4)}
		}), "term 4"},
		{"what contradicts a decision", message(raftpb.MsgApp, 2, 1, 9, func(m *raftpb.Message) {
			m.Index = proto.Uint64(0)
			m.LogTerm = proto.Uint64(0)
			m.Entries = []*raftpb.Entry{entry(1, 7)}
		}), "contradicts"},
		{"a change of membership", message(raftpb.MsgApp, 2, 1, 9, func(m *raftpb.Message) {
			e := entry(3, 1)
			e.Type = raftpb.EntryConfChange.Enum()
			m.Index = proto.Uint64(2)
			m.LogTerm = proto.Uint64(1)
			m.Entries = []*raftpb.Entry{e}
		}), "membership"},
		{"an acknowledgement of what isn't there", message(raftpb.MsgAppResp, 2, 1, 1, func(m *raftpb.Message) { m.Index = proto.Uint64(99) }), "acknowledges"},
		{"entries in a vote", message(raftpb.MsgVote, 2, 1, 9, func(m *raftpb.Message) { m.Entries = []*raftpb.Entry{entry(1, 1)} }), "entries"},
	} {
		t.Run(test.what, func(t *testing.T) {
			c := newCluster(t, 3)
			c.do(1, &op.Create{Path: "/x"})
			payload, _ := proto.Marshal(test.m)
			err := c.cores[1].Step(2, FrameRaft, payload)
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("Step() = %v, want an error that contains %q", err, test.want)
			}
			if res := c.do(1, &op.Create{Path: "/y"}); res.Err != nil {
				t.Error(res.Err)
			}
			c.agree()
		})
	}
}

// TestLostLogStopsTheMember: if the leader knows of more entries on this member than there are, the disk has lost
// acknowledged entries.
func TestLostLogStopsTheMember(t *testing.T) {
	c := newCluster(t, 3)
	payload, _ := proto.Marshal(message(raftpb.MsgHeartbeat, 2, 1, 9, func(m *raftpb.Message) { m.Commit = proto.Uint64(50) }))
	if err := c.cores[1].Step(2, FrameRaft, payload); err != nil {
		t.Fatal(err)
	}
	if err := c.cores[1].Fatal(); err == nil || !strings.Contains(err.Error(), "its disk has lost entries") {
		t.Errorf("Fatal() after a heartbeat that commits beyond the log = %v, want \"its disk has lost entries\"", err)
	}
}

// TestForwardedInternalRequestIsRefused: members can forward only requests that clients can make.
func TestForwardedInternalRequestIsRefused(t *testing.T) {
	c := newCluster(t, 3)
	for _, r := range []*op.Request{
		{Tag: op.Tag{Member: 2, Boot: 1, Call: 1}, Op: &op.Expire{Sessions: []op.Expiry{{Session: 1}}}},
		{Tag: op.Tag{Member: 3, Boot: 1, Call: 1}, Op: &op.Create{Path: "/x"}},
	} {
		raw := r.Append(nil)
		header := []byte{1, 1, 0, 0, 0, 0} // term, number, previous number, clock, travel time, time left
		payload := append(wire.Uint(header, uint64(len(raw))), raw...)
		if err := c.cores[1].Step(2, FrameForward, payload); !errors.Is(err, &op.Error{Code: op.BadRequest}) {
			t.Errorf("took a %s tagged by member %d", r.Op.Verb(), r.Tag.Member)
		}
	}
}

// FuzzStep sends arbitrary frames to a leader and a follower. They may refuse a frame, but must not fail in any other
// way.
func FuzzStep(f *testing.F) {
	for kind := range FrameWall + 1 {
		f.Add(kind, []byte{1, 1, 0})
	}
	heartbeat, _ := proto.Marshal(message(raftpb.MsgHeartbeat, 2, 1, 1, nil))
	f.Add(FrameRaft, heartbeat)
	f.Fuzz(func(t *testing.T, kind uint8, payload []byte) {
		c := newCluster(t, 3)
		for _, id := range []uint64{1, 3} {
			c.cores[id].Step(2, kind, payload)
		}
		c.drop = func(e envelope) bool { return true }
		c.ticks(3)
	})
}
