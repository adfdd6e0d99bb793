package whole

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/config"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/op"
)

// The limits of the table in full_test.go, and what fills them.

type limit struct {
	name      string
	options   []string
	fillers   []filler
	itemBytes int // such that some hundred items reach the limit
	code      op.Code
	named     string // pattern for the text of a refusal

	impose, lift func(*cell)
	remedy       func(context.Context, *cell) error // if the refusal names another one than the filler's
}

// filler is a client that uses more and more room.
type filler struct {
	name   string
	step   func(context.Context, *cell) error
	named  string                             // pattern for what a refusal says about it, and about the next step
	remedy func(context.Context, *cell) error // that step
}

func fullLimits() []limit {
	// The lowest mark of which a member doesn't warn.
	const spaceMark = "--space-mark=8MiB"
	nothing := func(*cell) {}
	inTree := []filler{smallNodes, largeValues, queueItems, failedItems, lockRecords, configVersions}
	inQueue := []filler{queueItems, failedItems}
	sessions := clusterLimit("sessions", 60, op.QuotaExceeded, leases)
	sessions.named = `the client ip:\S+ .* the limit sessions .* the name "leak"`
	return []limit{
		{
			name: "max-data", options: []string{"--max-data=1MiB"}, fillers: append(inTree[:len(inTree):len(inTree)], leases, responses),
			itemBytes: 3000, code: op.NoSpace, named: "max-data", impose: nothing, lift: (*cell).emptyTree,
		},
		quota("queue-nodes", "/queues/shop-jobs", false, inQueue),
		quota("queue-bytes", "/queues/shop-jobs", true, inQueue),
		quota("prefix-nodes", "/queues/shop-", false, inQueue),
		quota("prefix-bytes", "/queues/shop-", true, inQueue),
		quota("root-nodes", "/", false, inTree),
		quota("root-bytes", "/", true, inTree),
		{
			name: "disk", options: []string{spaceMark, "--journal-size=16MiB"}, fillers: []filler{largeValues, queueItems, oldValues},
			itemBytes: 30_000, code: op.NoSpace, named: "space-mark", impose: leaveFree(32 << 20), lift: leaveFree(-1),
		},
		{
			name: "no-disk", options: []string{spaceMark}, fillers: []filler{smallNodes, failedItems, configVersions, leases},
			itemBytes: 30_000, code: op.NoSpace, named: "space-mark", impose: (*cell).takeDisk, lift: leaveFree(-1),
		},
		{
			name: "inodes", fillers: []filler{largeValues, queueItems},
			itemBytes: 3000, code: op.NoSpace, named: "inodes", impose: useUpInodes(true), lift: nothing,
			remedy: func(_ context.Context, c *cell) error {
				useUpInodes(false)(c)
				return nil
			},
		},
		sessions,
		clusterLimit("principal_keys", 100, op.WindowFull, responses),
		clusterLimit("all_results", 100_000, op.WindowFull, responses),
	}
}

// quota is a little below what the filler has stored when it is imposed, as if an operator had stopped a runaway client.
func quota(name, path string, bytes bool, fillers []filler) limit {
	route := "/v1/nodes" + path + "?quota"
	measure := route
	if rulekey.ValidPrefix(path) {
		route, measure = "/v1/prefix-quotas"+path, "/v1/nodes/queues/shop-jobs?quota"
	}

	impose := func(c *cell) {
		var used struct{ Nodes, Bytes int64 }
		for used.Nodes < 400 || used.Bytes < 100_000 {
			for range 10 {
				c.must("write", c.step())
			}
			c.must("read the size of a subtree", c.call(c.Context(), &used, "GET", measure, ""))
		}
		body := fmt.Sprintf(`{"hard_count":%d}`, used.Nodes*4/5)
		if bytes {
			body = fmt.Sprintf(`{"hard_bytes":%d}`, used.Bytes*4/5)
		}
		c.mustRequest(c.members[0], "PUT", route, body)
	}
	lift := func(c *cell) { c.mustRequest(c.members[0], "DELETE", route, "") }
	return limit{name: name, fillers: fillers, itemBytes: 300, code: op.QuotaExceeded, named: "quota", impose: impose, lift: lift}
}

// clusterLimit is one of "coord limits".
func clusterLimit(name string, value int, code op.Code, f filler) limit {
	set := func(value int) func(*cell) {
		return func(c *cell) {
			c.mustRequest(c.members[0], "PUT", "/v1/cluster/limits", fmt.Sprintf(`{%q:%d}`, name, value))
		}
	}
	return limit{name: name, fillers: []filler{f}, code: code, named: name, impose: set(value), lift: set(1_000_000)}
}

func leaveFree(bytes int64) func(*cell) {
	return func(c *cell) {
		c.Filled.Store(true)
		for _, m := range c.members {
			m.fs.SetFree(bytes)
		}
	}
}

// takeDisk gives the last bytes of the disks to another program, when the filler has written a few files of the log.
func (c *cell) takeDisk() {
	for used := int64(0); used < 4<<20; {
		for range 20 {
			c.must("write", c.step())
		}
		var status struct {
			Used int64 `json:"memory_used"`
		}
		c.must("read the size of the data", c.call(c.Context(), &status, "GET", "/v1/cluster", ""))
		used = status.Used
	}
	leaveFree(0)(c)
	c.wait(2 * time.Second) // the members measure their disks
}

func useUpInodes(usedUp bool) func(*cell) {
	return func(c *cell) {
		c.Filled.Store(true)
		for _, m := range c.members {
			m.fs.SetInodesUsedUp(usedUp)
		}
		c.wait(2 * time.Second)
	}
}

// emptyTree ends the warning about memory if the remedy hasn't.
func (c *cell) emptyTree() {
	for _, path := range []string{"/junk", "/queues/shop-jobs"} {
		c.members[0].Request("DELETE", "/v1/nodes"+path+"?recursive", "")
	}
}

// remove returns the remedy "coord rm -R PATH".
func remove(path string) func(context.Context, *cell) error {
	return func(ctx context.Context, c *cell) error { return c.operator.Delete(ctx, path, coord.Recursive()) }
}

// createMany creates sequence nodes in one transaction.
func (c *cell) createMany(ctx context.Context, prefix string, nodes, size int) error {
	txn := c.producer.Txn()
	for range nodes {
		txn.Create(prefix, make([]byte, size), coord.Sequence(), coord.Parents())
	}
	_, err := txn.Commit(ctx)
	return err
}

var smallNodes = filler{
	name: "nodes", named: "coord ls /junk", remedy: remove("/junk"),
	step: func(ctx context.Context, c *cell) error {
		return c.createMany(ctx, "/junk/n-", 50, max(200, c.limit.itemBytes/10))
	},
}

// largeValues also creates small nodes, so that it reaches a quota of nodes.
var largeValues = filler{
	name: "values", named: "coord ls /junk", remedy: remove("/junk"),
	step: func(ctx context.Context, c *cell) error {
		_, err := c.producer.Create(ctx, fmt.Sprint("/junk/", c.steps, strings.Repeat("/d", 9)), make([]byte, 100_000), coord.Parents())
		return err
	},
}

// queueItems needs no remedy but the worker that each cell starts.
var queueItems = filler{
	name: "items", named: "queue shop-jobs: start its workers", remedy: func(context.Context, *cell) error { return nil },
	step: func(ctx context.Context, c *cell) error {
		return c.createMany(ctx, "/queues/shop-jobs/items/99-", 5, c.limit.itemBytes)
	},
}

// failedItems writes what a worker leaves of an item whose jobs have failed. Real workers couldn't keep the backlog apart.
var failedItems = filler{
	name: "failed", named: "coord queues drop shop-jobs --all",
	step: func(ctx context.Context, c *cell) error {
		txn := c.producer.Txn()
		for i := range 5 {
			item := fmt.Sprintf("/queues/shop-jobs/failed/%02d-%010d", i, c.steps)
			txn.Create(item, make([]byte, 5000), coord.Parents()).Create(item+"/about", []byte(`{"attempts":2}`))
		}
		_, err := txn.Commit(ctx)
		return err
	},
	remedy: func(ctx context.Context, c *cell) error {
		q := queue.New(c.operator, "shop-jobs")
		for item, err := range q.Failed(ctx) {
			if err == nil {
				err = q.Drop(ctx, item.ID)
			}
			if err != nil {
				return err
			}
		}
		return nil
	},
}

// lockRecords takes each lock once, which leaves its record.
var lockRecords = filler{
	name: "locks", named: "coord ls /history/locks", remedy: remove("/history/locks"),
	step: func(ctx context.Context, c *cell) error {
		if c.lockSession == nil {
			c.lockSession = c.session()
		}
		name := fmt.Sprint("order-", c.steps, "-", strings.Repeat("x", 200))
		held, err := lock.New(c.lockSession, name, lock.Owner(strings.Repeat("o", 500))).TryLock(ctx)
		if err != nil {
			return err
		}
		return held.Unlock(ctx)
	},
}

// configVersions has several applications, because one keeps only a hundred versions.
var configVersions = filler{
	name: "config", named: "coord (ls|rm -R) /config",
	step: func(ctx context.Context, c *cell) error {
		app := fmt.Sprint("shop-", c.steps/60)
		_, err := config.Set(ctx, c.producer, app, map[string]string{"motd": fmt.Sprint(c.steps, strings.Repeat("x", 20_000))})
		return err
	},
	remedy: func(ctx context.Context, c *cell) error {
		for n := range c.steps/60 + 1 {
			err := c.operator.Delete(ctx, fmt.Sprint("/config/shop-", n, "/.history"), coord.Recursive())
			if err != nil && !errors.Is(err, coord.ErrNoNode) {
				return err
			}
		}
		return nil
	},
}

// leases is a program that forgets its leases. It has an address of its own, because a limit can't tell its sessions from those
// of a worker at the same address.
var leases = filler{
	name: "sessions", named: "coord leases revoke --kill",
	step: func(ctx context.Context, c *cell) error {
		leaker := *c
		leaker.web = &http.Client{Transport: &http.Transport{DialContext: c.dialerAt(c.proxy), DisableKeepAlives: true}}
		return leaker.call(ctx, nil, "POST", "/v1/leases", `{"ttl":"1h","name":"leak","metadata":"`+strings.Repeat("m", 4000)+`"}`)
	},
	remedy: func(ctx context.Context, c *cell) error {
		for after := ""; ; {
			var page struct{ Leases []struct{ ID, Name string } }
			if err := c.call(ctx, &page, "GET", "/v1/leases"+after, ""); err != nil || len(page.Leases) == 0 {
				return err
			}
			for _, l := range page.Leases {
				after = fmt.Sprint("?after=", l.ID)
				if l.Name != "leak" {
					continue
				}
				if err := c.call(ctx, nil, "DELETE", fmt.Sprint("/v1/leases/", l.ID), ""); err != nil {
					return err
				}
			}
		}
	},
}

// responses overwrites one node, each time with a new idempotency key.
var responses = filler{
	name: "responses", named: "coord limits key_window=",
	step: func(ctx context.Context, c *cell) error {
		return c.call(ctx, nil, "PUT", "/v1/nodes/"+strings.Repeat("p", 2000), "1", "Idempotency-Key", fmt.Sprintf("%0200d", c.steps))
	},
	remedy: func(ctx context.Context, c *cell) error {
		err := c.call(ctx, nil, "PUT", "/v1/cluster/limits", `{"key_window":"20s"}`)
		sleep(ctx, 10*time.Second)
		return err
	},
}

// oldValues overwrites one node. Only the log and the journal grow, so room must come back by itself.
var oldValues = filler{
	name: "journal", remedy: func(context.Context, *cell) error { return nil },
	step: func(ctx context.Context, c *cell) error {
		_, err := c.producer.Create(ctx, "/status", fmt.Append(make([]byte, 100_000), c.steps%10), coord.OrSet())
		return err
	},
}
