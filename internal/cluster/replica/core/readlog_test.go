package core

import (
	"errors"
	"slices"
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

// A leader that is out of file descriptors keeps running, and sends the entries later.
func TestLogWithoutFiles(t *testing.T) {
	c, failure := &cluster{t: t}, ErrNoFiles
	c.found(3, Config{CheckpointBytes: 1 << 20, ReadLog: func(lo, hi uint64) ([]*raftpb.Entry, error) {
		if failure != nil {
			return nil, failure
		}
		return slices.Clone(c.disks[1].entries[lo-1 : hi-1]), nil
	}})
	c.kill(3)
	c.do(1, &op.Create{Path: "/a", Data: make([]byte, 100_000)})
	c.do(1, &op.Create{Path: "/b"})
	delete(c.dead, 3)
	c.start(3)
	c.ticks(3)
	if c.cores[3].Applied() == c.cores[1].Applied() {
		t.Fatal("the leader didn't have to read its log")
	}
	failure = nil
	c.ticks(3)
	c.agree()
}

// A member that is far behind doesn't make the leader read so much in one iteration that its heartbeats are late.
func TestLogIsReadInSteps(t *testing.T) {
	c, reads := &cluster{t: t}, 0
	c.found(3, Config{ReadLog: func(lo, hi uint64) ([]*raftpb.Entry, error) {
		reads++
		return slices.Clone(c.disks[1].entries[lo-1 : hi-1]), nil
	}})
	c.kill(3)
	for range 12 {
		c.do(1, &op.Create{Path: "/a", Replace: true, Data: make([]byte, 900_000)})
	}
	delete(c.dead, 3)
	c.start(3)
	c.slow = true // one iteration in each tick
	for range 30 {
		queue := c.queue
		c.queue, reads = nil, 0
		for _, e := range queue {
			c.deliver(e)
		}
		if reads > maxLogReads {
			t.Fatalf("%d reads in one iteration", reads)
		}
		c.ticks(1)
	}
	c.agree()
}
