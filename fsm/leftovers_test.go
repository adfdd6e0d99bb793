package fsm

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
)

const (
	day  = 24 * time.Hour
	week = 7 * day
)

// oldClient sends the requests that logs of state version 7 have, and plays the leader's reaper.
type oldClient struct {
	t       *testing.T
	m       *machine
	session op.SessionID
	wall    op.Time
	maxData int64
}

func newOldClient(t *testing.T, stateVersion uint32) *oldClient {
	c := &oldClient{t: t, m: initial(), wall: 1}
	c.do(&op.SetLevel{Level: stateVersion})
	c.open()
	return c
}

func (c *oldClient) open() {
	c.session = 0
	c.session = op.SessionID(c.do(&op.OpenSession{Timeout: time.Minute}).Zxid)
}

func (c *oldClient) die() {
	c.do(&op.CloseSession{Session: c.session, Killed: true})
	c.open()
}

func (c *oldClient) try(o op.Op) op.Result {
	return c.m.Apply(&op.Batch{Wall: c.wall, Requests: []*op.Request{{Session: c.session, Op: o}}}).Results[0]
}

func (c *oldClient) do(o op.Op) op.Result {
	c.t.Helper()
	res := c.try(o)
	if res.Err != nil {
		c.t.Fatalf("%s has failed: %v", o.Verb(), res.Err)
	}
	return res
}

func (c *oldClient) txn(ops ...op.Op) { c.do(&op.Txn{Then: ops}) }

// lock returns the path of the grant's record, and the function that releases the lock.
func (c *oldClient) lock(dir string) (record string, unlock func()) {
	holder := fmt.Sprintf(`{"owner":"a","session":"%s"`, c.session)
	enter := []op.Op{
		&op.Create{Path: dir + "/a__WRIT__", Kind: op.Ephemeral, Sequence: true},
		&op.Create{Path: "/history" + dir + "/t-", Data: []byte(holder + "}"), Kind: op.TTL, TTL: week, Sequence: true, Parents: true},
	}
	dirs := []op.Op{
		&op.Create{Path: "/history" + dir, Kind: op.Container, Parents: true, Replace: true},
		&op.Create{Path: dir, Kind: op.Container, Parents: true},
	}
	results := c.do(&op.Txn{If: []op.Op{&op.Check{Path: dir, If: op.Always}}, Then: enter, Else: append(dirs, enter...)}).Results

	node, record := results[len(results)-2].Path, results[len(results)-1].Path
	return record, func() {
		c.txn(&op.Delete{Path: node, If: op.Always},
			&op.Create{Path: record, Data: []byte(holder + `,"ended":"released"}`), Kind: op.TTL, TTL: week, Replace: true, Parents: true})
	}
}

// hold holds a lock for a time, and returns the path of the record.
func (c *oldClient) hold(dir string, d time.Duration) string {
	record, unlock := c.lock(dir)
	c.advance(d)
	unlock()
	return record
}

func (c *oldClient) advance(d time.Duration) {
	c.wall += op.Time(d.Milliseconds())
	c.m.Apply(&op.Batch{Age: uint64(d.Milliseconds())})
}

func (c *oldClient) reap() {
	for range 1000 {
		paths := append(c.m.Due(0, 1000), c.m.surplus(c.maxData, 50)...)
		if len(paths) == 0 {
			return
		}
		c.do(&op.Reap{Paths: paths})
	}
	c.t.Fatal("the reaper doesn't come to an end")
}

// wait lets time pass, with a restart from a checkpoint.
func (c *oldClient) wait(d time.Duration) {
	c.reap()
	audit(c.t, c.m)
	c.m = revive(c.t, c.m)
	c.advance(d)
	c.reap()
}

// expect checks the kind of nodes; "" means that they don't exist.
func (c *oldClient) expect(kind string, paths ...string) {
	c.t.Helper()
	for _, path := range paths {
		got := ""
		if n, ok := c.m.nodes.Get(path); ok {
			got = n.kind.String()
		}
		if got != kind {
			c.t.Errorf("the kind of %s is %q, want %q", path, got, kind)
		}
	}
}

func TestImplicitDirectories(t *testing.T) {
	above := []string{"/orders", "/orders/7"}
	for name, test := range map[string]struct {
		op    op.Op // while the lock /orders/7/lock is held
		stays []string
	}{
		"read":            {op: &op.Exists{Path: "/orders/7"}},
		"set":             {&op.Set{Path: "/orders/7", Data: []byte("paid"), If: op.Always}, above},
		"set above":       {&op.Set{Path: "/orders", If: op.Always}, above[:1]},
		"replace":         {&op.Create{Path: "/orders/7", Replace: true, Parents: true}, above},
		"ACL":             {&op.SetACL{Path: "/orders/7", ACL: op.OpenACL, Version: op.AnyVersion}, above},
		"child":           {&op.Create{Path: "/orders/7/a", Kind: op.TTL, TTL: time.Second}, above},
		"container":       {&op.Create{Path: "/orders/7/a", Kind: op.Container, Parents: true}, above},
		"deep child":      {&op.Create{Path: "/orders/8/a", Parents: true}, above[:1]},
		"own history":     {&op.Create{Path: "/history/orders/7/a", Parents: true}, []string{"/history/orders", "/history/orders/7"}},
		"create again":    {&op.Create{Path: "/orders/7"}, above},
		"own lock recipe": {&op.Create{Path: "/orders/7/lock-", Kind: op.Ephemeral, Sequence: true, Parents: true}, above},
		"failed set":      {op: &op.Set{Path: "/orders/7", If: op.Cond{Version: 5}}},
		"set taken back":  {op: &op.Txn{Then: []op.Op{&op.Set{Path: "/orders/7", If: op.Always}, &op.Check{Path: "/none"}}}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newOldClient(t, 8)
			_, unlock := c.lock("/orders/7/lock")
			c.try(test.op)
			unlock()

			c.wait(week + time.Second)
			for _, dir := range append(above, "/history/orders", "/history/orders/7") {
				if slices.Contains(test.stays, dir) {
					c.expect("persistent", dir)
				} else {
					c.expect("", dir)
				}
			}
		})
	}
}

func TestImplicitDirectoryStaysForAWeek(t *testing.T) {
	c := newOldClient(t, 8)
	c.hold("/app/db/lock", 30*day)
	c.hold("/locks/a", 0)

	c.wait(week)
	c.expect("container", "/app", "/app/db")
	c.wait(time.Second)
	c.expect("", "/app", "/history/app")
	c.expect("persistent", "/locks", "/history", "/history/locks")
}

func TestCopyOfImplicitDirectoryIsPersistent(t *testing.T) {
	c := newOldClient(t, 8)
	c.hold("/app/lock", 0)
	want := []op.NodeKind{op.Persistent, op.Container}

	var exported, journaled []op.NodeKind
	for _, n := range c.m.View().ReadForCopy(&op.Subtree{Path: "/app"}, nil).Nodes {
		exported = append(exported, n.Stat.Kind)
	}
	deletion := &op.Request{Op: &op.Delete{Path: "/app", If: op.Always, Recursive: true}}
	for _, r := range slices.Backward(c.m.Apply(&op.Batch{Requests: []*op.Request{deletion}}).Replaced) {
		_, stat, _ := r.Node()
		journaled = append(journaled, stat.Kind)
	}

	if !slices.Equal(exported, want) || !slices.Equal(journaled, want) {
		t.Errorf("an export has the kinds %v, and the journal %v; want %v", exported, journaled, want)
	}
}

func TestLockOnExistingDirectory(t *testing.T) {
	c := newOldClient(t, 8)
	c.do(&op.Create{Path: "/orders/7", Parents: true})
	c.hold("/orders/7", 0)
	c.hold("/a/b/c", 0)
	c.hold("/a/b", 0)

	c.wait(week + time.Second)
	c.expect("persistent", "/orders/7")
	c.expect("", "/history/orders", "/a", "/history/a")
}

func TestHolderKeepsRecord(t *testing.T) {
	c := newOldClient(t, 8)
	past := c.hold("/locks/a", 0)
	record, _ := c.lock("/locks/a")

	c.do(&op.Reap{Paths: []string{record}})
	for range 3 {
		c.wait(30 * day)
	}
	c.expect("ttl", record)
	c.expect("", past)

	c.die()
	c.wait(week + time.Second)
	c.expect("", "/history/locks/a")
}

func TestRoundOfDeadParticipantsEnds(t *testing.T) {
	const dir = "/double-barriers/a"
	c := newOldClient(t, 8)
	c.txn(&op.Create{Path: dir + "/members/s", Kind: op.Ephemeral, Parents: true})
	c.txn(&op.Create{Path: dir + "/ready", Data: []byte("1")})

	c.wait(30 * day)
	c.expect("container", dir+"/ready")

	c.advance(time.Second)
	c.die()
	c.do(&op.Reap{Paths: []string{dir + "/members"}})
	c.expect("container", dir+"/members")
	c.wait(week + time.Second)
	c.expect("", dir)
}

func TestLeftoversAtVersion7(t *testing.T) {
	c := newOldClient(t, 7)
	c.maxData = 1
	past := c.hold("/orders/7/lock", 0)
	record, _ := c.lock("/locks/a")

	c.do(&op.Reap{Paths: []string{past}})
	c.wait(day)
	c.expect("ttl", past)

	c.wait(week)
	c.expect("", record)
	c.expect("persistent", "/orders/7", "/history/orders/7")
}

func TestFencedCreateKeepsDirectory(t *testing.T) {
	const lock, token = "/orders/7/lock", 2
	create, holder := &op.Create{Path: "/orders/7"}, &op.Holder{Dir: lock, Token: token}
	for name, test := range map[string]struct {
		txn   op.Txn
		keeps bool
	}{
		"Go":          {op.Txn{If: []op.Op{holder}, Then: []op.Op{create}}, true},
		"HTTP":        {op.Txn{Then: []op.Op{holder, holder, create}}, true},
		"term":        {op.Txn{Then: []op.Op{&op.Term{Dir: lock, Token: token + 1}, create}}, true},
		"stale token": {txn: op.Txn{Then: []op.Op{&op.Holder{Dir: lock, Token: 1}, create}}},
		"no fence":    {txn: op.Txn{Then: []op.Op{create}}},
		"condition":   {txn: op.Txn{If: []op.Op{&op.Check{Path: lock, If: op.Always}}, Then: []op.Op{create}}},
		"two writes":  {txn: op.Txn{Then: []op.Op{holder, &op.Create{Path: "/a"}, &op.Create{Path: "/a"}}}},
		"else":        {txn: op.Txn{If: []op.Op{&op.Holder{Dir: lock, Token: 1}}, Else: []op.Op{create}}},
	} {
		for _, version := range []uint32{8, 9} {
			t.Run(fmt.Sprint(name, " ", version), func(t *testing.T) {
				c := newOldClient(t, version)
				_, unlock := c.lock(lock)
				c.do(&op.Lead{Dir: lock, Node: "a__WRIT__0000000000"})
				c.try(&test.txn)
				unlock()

				c.wait(week + time.Second)
				if test.keeps && version >= 9 {
					c.expect("persistent", "/orders", "/orders/7")
				} else {
					c.expect("", "/orders")
				}
			})
		}
	}
}
