package fsm

import (
	"fmt"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/op"
)

func withQuota(t *testing.T, path string, q op.Quota) *oldClient {
	c := newOldClient(t, 8)
	c.do(&op.Create{Path: path, Parents: true})
	c.do(&op.SetQuota{Path: path, Quota: q})
	return c
}

// relieve plays the leader in small steps, and returns the number of visits.
func (c *oldClient) relieve() (visits int) {
	const step = 7
	for len(c.m.crowded.turns) > 0 {
		paths, left := c.m.quotaSurplus(step)
		c.do(&op.Reap{Paths: paths})
		visits += step - left
		if visits > 100_000 {
			c.t.Fatal("the search doesn't come to an end")
		}
	}
	return visits
}

func (c *oldClient) store(dir string, nodes int) op.Result {
	txn := new(op.Txn)
	for range nodes {
		txn.Then = append(txn.Then, &op.Create{Path: dir + "/data-", Sequence: true})
	}
	return c.try(txn)
}

func (c *oldClient) orders(count int) (records []string) {
	for i := range count {
		records = append(records, c.hold(fmt.Sprintf("/shop/orders/%d/lock", i), 0))
		c.relieve()
	}
	return records
}

func TestLeftoversGiveWayToQuota(t *testing.T) {
	lock := func(format string) func(*oldClient, int) {
		return func(c *oldClient, i int) { c.hold(fmt.Sprintf(format, i), 0) }
	}
	dies := func(format string, ops func(dir string) []op.Op) func(*oldClient, int) {
		return func(c *oldClient, i int) {
			c.txn(ops(fmt.Sprintf(format, i))...)
			c.die()
		}
	}
	container := func(dir string) []op.Op {
		return []op.Op{&op.Create{Path: dir, Kind: op.Container}, &op.Create{Path: dir + "/a", Kind: op.Ephemeral}}
	}
	job := func(dir string) []op.Op {
		return []op.Op{&op.Create{Path: dir, Parents: true, Replace: true}, &op.Create{Path: dir + "/run", Kind: op.Ephemeral}}
	}
	round := func(dir string) []op.Op {
		return []op.Op{&op.Create{Path: dir + "/members/s", Kind: op.Ephemeral, Parents: true}, &op.Create{Path: dir + "/ready"}}
	}

	nodes, bytes := op.Quota{HardCount: 50}, op.Quota{HardBytes: 1000}
	for name, test := range map[string]struct {
		path  string
		quota op.Quota
		use   func(*oldClient, int)
	}{
		"parents":          {"/shop", nodes, lock("/shop/%d/lock")},
		"deep parents":     {"/shop", nodes, lock("/shop/%d/a/b/c/lock")},
		"free locks":       {"/locks", nodes, lock("/locks/%d")},
		"past holders":     {"/history/shop", nodes, lock("/shop/%d/lock")},
		"their bytes":      {"/history/shop", bytes, lock("/shop/%d/lock")},
		"one lock":         {"/history/locks/a", nodes, func(c *oldClient, _ int) { c.hold("/locks/a", 0) }},
		"empty containers": {"/groups", nodes, dies("/groups/%d", container)},
		"jobs":             {"/once", nodes, dies("/once/%d", job)},
		"double barriers":  {"/double-barriers", nodes, dies("/double-barriers/%d", round)},
	} {
		for _, path := range []string{test.path, op.Root} {
			t.Run(name+" "+path, func(t *testing.T) {
				c := withQuota(t, test.path, op.Quota{})
				c.do(&op.SetQuota{Path: path, Quota: test.quota})
				for i := range 80 {
					test.use(c, i)
					c.relieve()
				}
				audit(t, c.m)
			})
		}
	}
}

func TestQuotaTakesOnlyItsOwnLeftovers(t *testing.T) {
	c := withQuota(t, "/shop", op.Quota{HardCount: 50})
	c.do(&op.Create{Path: "/shop2"})
	c.do(&op.SetQuota{Path: "/shop2", Quota: op.Quota{HardCount: 10_000}})
	for i := range 300 {
		c.hold(fmt.Sprintf("/shop2/%d/lock", i), 0)
	}
	if visits := c.relieve(); visits != 0 {
		t.Errorf("%d visits without a crowded quota", visits)
	}

	c.expect("ttl", c.orders(100)...)
	c.expect("container", "/shop2/0", "/shop/orders/99", "/shop/orders/90")
	c.expect("", "/shop/orders/0")
}

func TestQuotaKeepsGuardsAndData(t *testing.T) {
	c := withQuota(t, "/shop", op.Quota{})
	c.do(&op.SetQuota{Path: op.Root, Quota: op.Quota{HardCount: 120}})
	delay := c.do(&op.Create{Path: "/shop/lost/a__WRIT__", Kind: op.Ephemeral, TTL: week, Sequence: true, Parents: true}).Path
	c.die()

	nightly := c.hold("/shop/nightly", time.Hour)
	held, _ := c.lock("/shop/held")
	c.hold("/shop/paid/lock", 0)
	c.do(&op.Set{Path: "/shop/paid", Data: []byte("1"), If: op.Always})
	timers := []string{"/shop/nightly/" + locknode.MinHold, "/once/a/period", "/shop/cache"}
	for _, path := range timers {
		c.do(&op.Create{Path: path, Kind: op.TTL, TTL: week, Parents: true})
	}
	c.do(&op.Create{Path: "/shop/new", Kind: op.Container})

	records := c.orders(200)
	c.expect("ttl", append(timers, delay, held, nightly, records[199])...)
	c.expect("persistent", "/shop/paid")
	c.expect("container", "/shop/new")
}

func TestQuotaKeepsPastHoldersIfThatIsNoHelp(t *testing.T) {
	const dir = "/history/shop"
	for name, act := range map[string]func(*oldClient){
		"the write can never fit":    func(c *oldClient) { c.store(dir, 200) },
		"they take little of a rest": func(c *oldClient) { c.store(dir, 152) },
		"other data fills the quota": func(c *oldClient) {
			c.store(dir, 50)
			c.do(&op.SetQuota{Path: dir, Quota: op.Quota{HardCount: 40}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := withQuota(t, dir, op.Quota{HardCount: 200})
			records := c.orders(3)
			act(c)
			c.relieve()
			c.expect("ttl", records...)
		})
	}

	c := withQuota(t, "/shop", op.Quota{HardBytes: 100})
	c.do(&op.Create{Path: "/shop/a", Data: make([]byte, 99)})
	c.orders(10)
	c.expect("container", "/shop/orders/0")
}

func TestRefusedWriteGetsRoom(t *testing.T) {
	c := withQuota(t, "/shop", op.Quota{HardCount: 100})
	c.orders(30)
	c.wait(time.Second)

	c.store("/shop", 99)
	c.relieve()
	if err := c.store("/shop", 99).Err; err != nil {
		t.Errorf("the second attempt has failed: %v", err)
	}
}

func TestNewQuotaGetsRoom(t *testing.T) {
	c := withQuota(t, "/history/shop", op.Quota{})
	c.orders(200)
	c.do(&op.SetQuota{Path: "/history/shop", Quota: op.Quota{HardCount: 40}})
	c.relieve()
	if u, _ := c.m.Usage("/history/shop"); u.Nodes < 20 || u.Nodes > 30 {
		t.Errorf("%d nodes are left, want 20 to 30", u.Nodes)
	}
}

func TestMarksOfDeletedQuotasGo(t *testing.T) {
	c := newOldClient(t, 8)
	for i := range 100 {
		path := fmt.Sprint("/", i)
		c.txn(&op.Create{Path: path}, &op.SetQuota{Path: path, Quota: op.Quota{HardCount: 1}}, &op.Delete{Path: path, If: op.Always})
	}
	if n := len(c.m.crowded.byPath); n > 3 {
		t.Errorf("a follower has %d marks, and no quota", n)
	}
}
