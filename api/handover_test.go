package api_test

import (
	"fmt"
	"io"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

// metric returns a value of the good member.
func (o *outage) metric(name string) int {
	o.Helper()
	resp, err := o.begin(o.Context(), o.good, nil, "GET /metrics")
	if err != nil {
		o.Fatal(err)
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	found := regexp.MustCompile(`(?m)^` + name + ` (\d+)$`).FindSubmatch(text)
	if found == nil {
		o.Fatalf("GET /metrics has no %s", name)
	}
	n, _ := strconv.Atoi(string(found[1]))
	return n
}

// entries returns the number of log entries that f causes. Each takes a sync.
func (o *outage) entries(f func()) int {
	before := o.metric("coord_raft_applied_index")
	f()
	return o.metric("coord_raft_applied_index") - before
}

// TestCostOfHandover counts the entries for entering a line, and from a release to the next grant. Requests that are sent together can
// be split by chance, so the lowest counts of 5 to 30 rounds decide. The grants outlast their request sessions.
func TestCostOfHandover(t *testing.T) {
	testenv.Long(t)
	for _, x := range []struct {
		request string
		enter   int
	}{{lock + "?", 1}, {semaphore + "&", 2}, {election + "?", 2}} {
		inOutage(t, x.request, func(o *outage) {
			holder, waiter := o.session(), o.session()
			g := o.want(201, holder, x.request+"wait=1m")
			enter, handover := 99, 99
			for round := 0; round < 30 && (round < 5 || enter > x.enter || handover > 2); round++ {
				var next *reply
				enter = min(enter, o.entries(func() { next, _ = o.stay(waiter, x.request+"wait=1m") }))
				handover = min(handover, o.entries(func() {
					o.want(200, holder, "DELETE "+g.Release)
					o.pass(time.Second)
				}))
				if next.status.Load() != 201 {
					o.Fatalf("after the release, the waiter has the status %d, want 201", next.status.Load())
				}
				g = next
				holder, waiter = waiter, holder
			}
			if enter != x.enter || handover != 2 {
				o.Errorf("entering the line takes %d entries and a handover %d, want %d and 2", enter, handover, x.enter)
			}
			o.pass(15 * time.Second)
			o.want(200, holder, "POST "+g.Renew)
		})
	}
	inOutage(t, "barrier", func(o *outage) {
		const enter = "POST /v1/barriers/x/enter?count=2"
		s := o.session()
		first, _ := o.stay(s, enter)
		o.want(201, o.session(), enter)
		o.pass(15 * time.Second)
		o.want(200, s, "PUT "+first.Renew)
	})
}

// TestReadRoundsOfRelease: a member that knows the token asks the leader nothing before the write. Otherwise the reads share one confirmation.
func TestReadRoundsOfRelease(t *testing.T) {
	inOutage(t, "at the leader", func(o *outage) {
		s := o.session()
		wantRounds := func(want int, request string) {
			const reads = `coord_raft_read_index_duration_seconds_count`
			before := o.metric(reads)
			o.want(200, s, request)
			if n := o.metric(reads) - before; n != want {
				o.Errorf("%s takes %d ReadIndex rounds, want %d", request, n, want)
			}
		}
		wantRounds(0, "DELETE "+o.want(201, s, lock).Release)
		o.want(201, s, lock)
		wantRounds(1, "DELETE /v1/locks/x")
		o.want(201, nil, "POST /v1/queues/x/items data")
		item := o.want(201, s, "POST /v1/queues/x/receive")
		wantRounds(0, fmt.Sprintf("DELETE /v1/queues/x/items/%v?token=%s", item.ID, item.Token))
	})
}
