package core

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/op"
)

// fullCluster has a queue with a backlog, a worker's session and a lock that it waits for. The data is far above the limit.
func fullCluster(t *testing.T) (c *cluster, worker op.SessionID) {
	c = newCluster(t, 3)
	worker = c.do(1, &op.OpenSession{Timeout: time.Hour}).Session.ID
	fill := &op.Txn{Then: []op.Op{&op.Create{Path: "/locks/l/lock-", Kind: op.Ephemeral, Sequence: true, Parents: true}}}
	for range 300 {
		fill.Then = append(fill.Then, &op.Create{Path: "/queues/q/items/99-", Data: make([]byte, 10_000), Sequence: true, Parents: true})
	}
	if res := c.send(1, op.Request{Session: worker, Op: fill}); res.Err != nil {
		t.Fatal(res.Err)
	}
	c.setMaxData(1000)
	return c, worker
}

func (c *cluster) setMaxData(bytes int64) {
	for _, core := range c.cores {
		core.cfg.MaxData = bytes
	}
	c.tick()
}

func (c *cluster) send(id uint64, r op.Request) *op.Result {
	res := c.submit(id, &r)
	c.run()
	return *res
}

// untilRefused sends requests to all members in turn, and returns the first refusal.
func (c *cluster) untilRefused(request func(i int) op.Request) *op.Error {
	for i := range 5000 {
		if err := c.send(1+uint64(i%3), request(i)).Err; err != nil && err.Outcome == op.Refused {
			return err
		}
	}
	c.t.Fatal("no request was refused")
	return nil
}

// TestReserveHasShares: each purpose leaves room for the higher ones, and together they stay within the reserve.
func TestReserveHasShares(t *testing.T) {
	c, worker := fullCluster(t)
	before := c.cores[1].machine.Size()
	note := make([]byte, 4000)
	for _, test := range []struct {
		purpose limits.Purpose
		request func(i int) op.Request
	}{
		{limits.Inspects, func(i int) op.Request {
			return op.Request{Key: &op.Key{Key: fmt.Sprintf("%0500d", i)}, Op: &op.Create{Path: "/locks"}}
		}},
		{limits.Connects, func(i int) op.Request {
			return op.Request{Auth: []op.Identity{{Scheme: "ip", ID: fmt.Sprint("10.0.0.", i)}}, Op: &op.OpenSession{Timeout: time.Hour, Metadata: note}}
		}},
		{limits.Receives, func(i int) op.Request {
			path := fmt.Sprintf("/queues/q/claims/99-%010d", i)
			return op.Request{Session: worker, Op: &op.Create{Path: path, Data: note, Kind: op.Ephemeral, Parents: true}}
		}},
		{limits.Finishes, func(int) op.Request {
			return op.Request{Op: &op.Create{Path: "/history/locks/l/t-", Data: note, Kind: op.TTL, TTL: time.Hour, Sequence: true, Parents: true}}
		}},
	} {
		err := c.untilRefused(test.request)
		used, share := c.cores[1].machine.Size()-before, test.purpose.Share(limits.LeastBytes)
		if used < share-10_000 || used > share+10_000 || !strings.Contains(err.Detail, "reserve") {
			t.Errorf("purpose %d was refused when %d bytes of the reserve were used, want about %d: %v", test.purpose, used, share, err)
		}
	}
	ack := &op.Txn{Then: []op.Op{
		&op.Delete{Path: "/queues/q/items/99-0000000000", If: op.Always}, &op.Delete{Path: "/queues/q/claims/99-0000000000", If: op.Always},
	}}
	record := &op.Create{Path: "/history/locks/l/t-", Kind: op.TTL, TTL: time.Hour, Sequence: true}
	for _, o := range []op.Op{ack, record} {
		if err := c.do(2, o).Err; err != nil {
			t.Errorf("an acknowledgement must pass a reserve that is used up, and give room back, but %s got %v", o.Verb(), err)
		}
	}
}

// TestSameSizePassesMaxData: max-data refuses only what needs more memory.
func TestSameSizePassesMaxData(t *testing.T) {
	c, _ := fullCluster(t)
	set := func(size int) *op.Error {
		return c.do(1, &op.Set{Path: "/queues/q/items/99-0000000000", Data: make([]byte, size), If: op.Always}).Err
	}
	if same, longer := set(10_000), set(10_001); same != nil || longer == nil || longer.Code != op.NoSpace {
		t.Errorf("a value of the same size got %v, and a longer one %v; want success and no_space", same, longer)
	}
}

// TestLeakLeavesSessions: a client that opens sessions without end doesn't keep a worker from opening one.
func TestLeakLeavesSessions(t *testing.T) {
	c, _ := fullCluster(t)
	open := func(ip string) op.Request {
		return op.Request{Auth: []op.Identity{{Scheme: "ip", ID: ip}}, Op: &op.OpenSession{Timeout: time.Hour, Metadata: make([]byte, 4000)}}
	}
	c.untilRefused(func(int) op.Request { return open("10.0.0.1") })
	if err := c.send(1, open("10.0.0.2")).Err; err != nil {
		t.Errorf("the first session of another client: %v", err)
	}
}

// TestLateWritesLeaveReserve: writes that a member has admitted before it knew of the limit don't count for the reserve.
func TestLateWritesLeaveReserve(t *testing.T) {
	c, _ := fullCluster(t)
	c.setMaxData(0)
	c.ticks(2 * memoryTicks)
	for i := range 2 {
		c.submit(2, &op.Request{Op: &op.Create{Path: fmt.Sprint("/late-", i), Data: make([]byte, 1<<20)}})
	}
	c.cores[1].cfg.MaxData = 1000
	c.cores[1].memory.tick()
	c.run()
	if err := c.do(1, &op.OpenSession{}).Err; err != nil || !c.cores[1].memory.full() {
		t.Errorf("a session at the full member, after 2 MiB of late writes: %v", err)
	}
}

// TestKeysExpireWithoutWrites: the leader deletes outdated keys, also more than one round of its requests does.
func TestKeysExpireWithoutWrites(t *testing.T) {
	c := newCluster(t, 3)
	for i := range 10_000 {
		c.submit(1, &op.Request{Key: &op.Key{Key: fmt.Sprint(i)}, Op: &op.Txn{}})
	}
	c.run()
	c.do(1, &op.SetLimits{Limits: op.Limits{KeyWindow: 2 * time.Second}})
	if keys := c.cores[2].machine.Counts().Keys; keys != 10_000 {
		t.Fatalf("%d keys are stored, want 10000", keys)
	}
	c.ticks(5 * reapEvery)
	applied := c.cores[2].applied
	c.ticks(2 * reapEvery)
	if keys := c.cores[2].machine.Counts().Keys; keys != 0 || c.cores[2].applied != applied {
		t.Errorf("after their window, %d keys are stored, and the idle cluster has written %d more entries", keys, c.cores[2].applied-applied)
	}
}
