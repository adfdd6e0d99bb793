package core

import (
	"io"
	"log"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// writes.add delivers MsgStorageAppendResp before the write is durable, although Raft's documentation asks for all responses after
// the write. These tests run the library alone. They fail if a new version takes that message for a promise about the disk.

// earlyNode is a Raft node whose disk never completes a write by itself.
type earlyNode struct {
	*raft.RawNode
	t    *testing.T
	log  *raft.MemoryStorage
	held []*raftpb.Message // the responses that wait for the disk
	sent []*raftpb.Message // what Raft wants to send at once
}

func newEarlyNode(t *testing.T, voters ...uint64) *earlyNode {
	n := &earlyNode{t: t, log: raft.NewMemoryStorage()}
	start := &raftpb.SnapshotMetadata{Index: new(uint64(1)), Term: new(uint64(1)), ConfState: &raftpb.ConfState{Voters: voters}}
	n.must(n.log.ApplySnapshot(&raftpb.Snapshot{Metadata: start}))
	var err error
	n.RawNode, err = raft.NewRawNode(&raft.Config{
		ID: 1, ElectionTick: 10, HeartbeatTick: 1, Storage: n.log, MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 8, AsyncStorageWrites: true,
		Logger: &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	})
	n.must(err)
	return n
}

func (n *earlyNode) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// settle does what writes.add does, until Raft has nothing more.
func (n *earlyNode) settle() {
	for n.HasReady() {
		for _, m := range n.Ready().Messages {
			switch m.GetType() {
			case raftpb.MsgStorageApply:
			case raftpb.MsgStorageAppend:
				n.must(n.log.Append(m.GetEntries()))
				for _, response := range m.GetResponses() {
					if response.GetType() == raftpb.MsgStorageAppendResp {
						n.must(n.Step(response))
					} else {
						n.held = append(n.held, response)
					}
				}
			default:
				n.sent = append(n.sent, m)
			}
		}
	}
}

// sync completes the writes of a single voter, whose responses all go to itself.
func (n *earlyNode) sync() {
	for n.settle(); len(n.held) > 0; n.settle() {
		response := n.held[0]
		n.held = n.held[1:]
		n.must(n.Step(response))
	}
}

func TestLibraryCommitsOnlyAfterTheWrite(t *testing.T) {
	n := newEarlyNode(t, 1)
	n.must(n.Campaign())
	n.sync()
	before := n.BasicStatus().GetCommit()
	n.must(n.Propose([]byte("x")))
	n.settle()
	if got := n.BasicStatus().GetCommit(); got != before {
		t.Errorf("before the leader's write is durable, the commit index is %d, want %d", got, before)
	}
	n.sync()
	if got := n.BasicStatus().GetCommit(); got != before+1 {
		t.Errorf("after the leader's write, the commit index is %d, want %d", got, before+1)
	}
}

func TestLibraryAcknowledgesOnlyAfterAWrite(t *testing.T) {
	n := newEarlyNode(t, 1, 2)
	// The second time, Raft takes the entry for stable, and has nothing to write.
	for times := 1; times <= 2; times++ {
		n.must(n.Step(&raftpb.Message{
			Type: raftpb.MsgApp.Enum(), From: new(uint64(2)), To: new(uint64(1)), Term: new(uint64(2)),
			Index: new(uint64(1)), LogTerm: new(uint64(1)), Entries: []*raftpb.Entry{{Index: new(uint64(2)), Term: new(uint64(2))}},
		}))
		n.settle()
		if len(n.sent) != 0 || len(n.held) != times || n.held[times-1].GetType() != raftpb.MsgAppResp {
			t.Fatalf("after MsgApp %d, Raft sends %v at once and %v after a write, want only acknowledgements after a write", times, n.sent, n.held)
		}
	}
}
