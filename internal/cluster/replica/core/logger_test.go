package core

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/fsm"
)

// TestRaftLogNamesMembers: in Raft's log messages, ids of members are replaced by names, and other numbers stay.
func TestRaftLogNamesMembers(t *testing.T) {
	const id = 0x93caf19203a1b2c3
	var got string
	c := &Core{machine: fsm.New(), conf: &raftpb.ConfState{Voters: []uint64{id}}, cfg: Config{
		Name: func(uint64) string { return "n1" },
		Log:  func(_ LogLevel, what string, _ ...any) { got = what },
	}}
	raftLogger{c}.Warningf("%x stepped down at term %d, index %d, unlike %x", uint64(id), 7, 1234567890123, uint64(id+1))
	if want := "raft: n1 stepped down at term 7, index 1234567890123, unlike 93caf19203a1b2c4"; got != want {
		t.Errorf("Warningf logged %q, want %q", got, want)
	}
}
