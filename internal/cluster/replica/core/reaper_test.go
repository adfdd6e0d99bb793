package core

import (
	"fmt"
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
)

// TestReaperKeepsUp: in each tick, more nodes become due than one request deletes.
func TestReaperKeepsUp(t *testing.T) {
	const perTick = 3 * reapBatch
	c := newCluster(t, 1)

	var left []int64
	for tick := range 8 {
		txn := new(op.Txn)
		for n := range perTick {
			txn.Then = append(txn.Then, &op.Create{Path: fmt.Sprint("/", tick, "-", n), Kind: op.TTL, TTL: time.Millisecond})
		}
		if res := c.do(1, txn); res.Err != nil {
			t.Fatal(res.Err)
		}
		c.pass(10 * time.Millisecond)
		c.tick()
		left = append(left, c.cores[1].machine.Counts().Nodes[op.TTL])
	}

	if left[len(left)-1] > 2*perTick {
		t.Errorf("the expired nodes pile up; their numbers after each tick are %v", left)
	}
}

// TestReaperWithLittleRoom: fewer nodes than one request deletes would fill max-data.
func TestReaperWithLittleRoom(t *testing.T) {
	c := &cluster{t: t}
	c.found(1, Config{MaxData: 100_000})

	for tick := range 2 * reapEvery {
		txn := new(op.Txn)
		for n := range 40 {
			txn.Then = append(txn.Then, &op.Create{Path: fmt.Sprint("/", tick, "-", n), Kind: op.TTL, TTL: time.Millisecond})
		}
		if res := c.do(1, txn); res.Err != nil {
			t.Fatalf("the write in tick %d has failed: %v", tick, res.Err)
		}
		c.pass(10 * time.Millisecond)
		c.tick()
	}
}

// TestBurstOfLocksPassesQuota: no tick comes between the locks.
func TestBurstOfLocksPassesQuota(t *testing.T) {
	c := newCluster(t, 1)
	c.do(1, &op.Create{Path: "/shop"})
	c.do(1, &op.SetQuota{Path: "/shop", Quota: op.Quota{HardCount: 40}})

	for i := range 500 {
		dir := fmt.Sprintf("/shop/%d/lock", i)
		res := c.do(1, &op.Txn{Then: []op.Op{
			&op.Create{Path: "/history" + dir, Kind: op.Container, Parents: true, Replace: true},
			&op.Create{Path: dir, Kind: op.Container, Parents: true},
			&op.Create{Path: dir + "/holder"},
			&op.Delete{Path: dir + "/holder", If: op.Always},
		}})
		if res.Err != nil {
			t.Fatalf("lock %d has failed: %v", i, res.Err)
		}
	}
}
