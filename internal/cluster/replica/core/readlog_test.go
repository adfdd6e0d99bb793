package core

import (
	"errors"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/op"
)

// A leader that can't read entries for another member stops with the disk's error, also before its first checkpoint.
func TestUnreadableLog(t *testing.T) {
	c, broken := &cluster{t: t}, errors.New("bad sector")
	c.found(3, Config{CheckpointBytes: 1 << 20, ReadLog: func(_, _ uint64) ([]*raftpb.Entry, error) { return nil, broken }})
	c.kill(3)
	c.do(1, &op.Create{Path: "/a", Data: make([]byte, 100_000)})
	delete(c.dead, 3)
	c.start(3)
	c.ticks(3)
	if err := c.cores[1].Fatal(); !errors.Is(err, broken) {
		t.Errorf("the leader's error is %v", err)
	}
}
