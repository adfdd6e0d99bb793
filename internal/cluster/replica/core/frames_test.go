package core

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/coord-kv/coord/op"
)

// A follower confirms an entry once, and again if that confirmation was lost.
func TestAcks(t *testing.T) {
	c := newCluster(t, 3)
	leader := c.cores[1].Leader()
	acks := 0
	lost := false
	c.drop = func(e envelope) bool {
		var m raftpb.Message
		if e.m.Kind != FrameRaft || proto.Unmarshal(e.m.Payload, &m) != nil || m.GetType() != raftpb.MsgAppResp {
			return false
		}
		acks++
		return lost
	}
	res := c.submit(leader, &op.Request{Op: &op.Create{Path: "/a"}})
	c.run()
	if *res == nil || acks != 2 {
		t.Errorf("%d confirmations by two followers; the result is %v", acks, *res)
	}
	lost = true
	res = c.submit(leader, &op.Request{Op: &op.Create{Path: "/b"}})
	c.run()
	lost = false
	c.ticks(2)
	if *res == nil || c.cores[1].Leader() != leader {
		t.Error("the write wasn't committed after two heartbeats")
	}
}
