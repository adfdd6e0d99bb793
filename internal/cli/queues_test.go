package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// TestQueuesOnSlowNetwork: --timeout limits each response, not the sum of them.
func TestQueuesOnSlowNetwork(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		const queues, items = 100, 5
		for i := range queues {
			d.send("POST", fmt.Sprintf("/v1/queues/q%02d/items", i), "x")
		}
		cancel := []string{"queues", "cancel", "q07"}
		for range items {
			cancel = append(cancel, strings.TrimSpace(d.must("coord queues push q07 x")))
		}
		d.shows(d.slowly(3*time.Second, "queues", "ls"), "q00 1 0\nq07 6 0\nq99 1 0")
		if r := d.slowly(3*time.Second, cancel...); r.code != 0 {
			t.Errorf("cancel: %s", r.err)
		}
		d.shows(d.shell("coord queues ls"), "q07 1 0")
	})
}

// TestRemoveLargeQueue removes a queue that is too large for one transaction. No delayed item becomes due meanwhile.
func TestRemoveLargeQueue(t *testing.T) {
	testenv.Long(t)
	runDrill(t, 1, nil, func(d *drill) {
		d.must("coord limits changed_nodes=10000")
		d.must("coord queues limits jobs --items 10000")
		push := &op.Txn{}
		for range 500 {
			push.Then = append(push.Then, &op.Create{Path: "/queues/jobs/items/99-", Sequence: true},
				&op.Create{Path: "/queues/jobs/claims/due-", Sequence: true, Kind: op.TTL, TTL: time.Hour})
		}
		for range 11 {
			d.do(push)
		}
		popped := make(chan result)
		go func() { popped <- d.shell("coord queues pop jobs --wait 2m") }()
		d.shows(d.slowly(time.Second, "queues", "rm", "jobs", "-y"), "jobs is removed\nin steps")
		if r := <-popped; r.code != command.ExitNotFound {
			t.Errorf("a consumer: %+v", r)
		}
		d.shows(d.shell("coord queues show jobs"), "there is no queue jobs")
	})
}

// TestQueueDuringRemoval: the steps leave the directories, which have the queue's limits and its next id.
func TestQueueDuringRemoval(t *testing.T) {
	testenv.Long(t)
	runDrill(t, 1, nil, func(d *drill) {
		d.must("coord limits changed_nodes=10000")
		d.must("coord queues limits jobs --items 1")
		d.must("coord queues push jobs first")
		delays := &op.Txn{}
		for range 1000 {
			delays.Then = append(delays.Then, &op.Create{Path: "/queues/jobs/claims/due-", Sequence: true, Kind: op.TTL, TTL: time.Hour})
		}
		for range 20 {
			d.do(delays)
		}
		removed := make(chan result)
		go func() { removed <- d.slowly(time.Second, "queues", "rm", "jobs", "-y") }()
		time.Sleep(15 * time.Second)
		d.shows(d.shell("coord queues push jobs second"), "99-0000000001")
		d.shows(d.shell("coord queues push jobs third"), "its limit is 1 item")
		d.shows(<-removed, "jobs is removed")
	})
}

// TestFullQueue: the error names the limit and the command that changes it. A real quota stays a quota.
func TestFullQueue(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		d.must("coord queues limits jobs --items 1 --bytes 5B")
		d.shows(d.shell("coord queues push jobs 123456"), "the queue is full: its limit is 5 bytes\ncoord queues limits jobs")
		d.must("coord queues push jobs 1")
		d.shows(d.shell("coord queues push jobs 2"), "the queue is full: its limit is 1 item\ncoord queues limits jobs")
		d.shows(d.shell("curl n1:7070/v1/queues/jobs/items -X POST -d 2"), "limit is 1 item…PUT /v1/queues/jobs")

		d.must("coord quotas set /queues --hard-count 5")
		d.shows(d.shell("coord queues push mails 1"), "have the quota raised")
		d.shows(d.shell("curl n1:7070/v1/queues/mails/items -X POST -d 2"), "have the quota raised")
	})
}

// TestExportTimeout: a member reads the whole subtree before it responds, so the remedy can be a longer timeout.
func TestExportTimeout(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		d.shows(d.slowly(2*time.Second, "export", "/", "--timeout", "1s"), "no response in time\ncoord export / --timeout 10s")
	})
}
