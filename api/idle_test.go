package api_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/test/testenv"
)

// writes returns a number that grows by one with each write.
func (o *outage) writes() uint64 {
	o.Helper()
	resp, err := o.begin(o.Context(), o.good, nil, "GET /v1/nodes/")
	if err != nil {
		o.Fatal(err)
	}
	resp.Body.Close()
	n, err := strconv.ParseUint(resp.Header.Get("Coord-Zxid"), 10, 64)
	if err != nil {
		o.Fatal(err)
	}
	return n
}

// poll receives items at a member until the test ends, and counts them in got. It keeps each item, and pauses for the time of a job.
func (o *outage) poll(member int, in *reply, job time.Duration, got *atomic.Int32) {
	target := "POST /v1/queues/x/receive?wait=5s"
	if in == nil {
		target += "&ttl=10m"
	}
	ctx := o.Context()
	go func() {
		for {
			resp, err := o.begin(ctx, member, in, target)
			if err != nil {
				return
			}
			var problem struct{ Detail string }
			json.NewDecoder(resp.Body).Decode(&problem)
			resp.Body.Close()
			if ctx.Err() != nil { // the members are stopping
				return
			}
			switch resp.StatusCode {
			case http.StatusNoContent:
				continue
			case http.StatusCreated:
				got.Add(1)
			default:
				o.Errorf("%s: got %s, want 201 or 204: %s", target, resp.Status, problem.Detail)
				return
			}
			select {
			case <-time.After(job):
			case <-ctx.Done():
			}
		}
	}()
}

// TestIdleWorkersWriteNothing: with and without leases. One item wakes a worker at each member, and many items wake many at once.
func TestIdleWorkersWriteNothing(t *testing.T) {
	inOutage(t, "three members", func(o *outage) {
		const workers = 60
		var got atomic.Int32
		leases := make([]*reply, workers)
		for i := range workers / 2 {
			leases[2*i] = o.session()
		}
		before := o.writes()
		for i, in := range leases {
			o.poll(i%3, in, time.Hour, &got)
		}
		o.want(204, nil, "POST /v1/queues/x/receive")
		o.pass(11 * time.Second)
		if n := o.writes() - before; n != 0 {
			o.Errorf("%d idle workers have made %d writes, want none", workers, n)
		}

		o.want(201, nil, "POST /v1/queues/x/items data")
		o.pass(11 * time.Second)
		// The exact number depends on the race between the three members. Waking all workers would take several writes for each.
		const most = workers / 2
		if n := o.writes() - before; got.Load() != 1 || n > most {
			o.Errorf("one item was received %d times, with %d writes; want once, with at most %d", got.Load(), n, most)
		}

		for range workers - 1 {
			o.want(201, nil, "POST /v1/queues/x/items data")
		}
		o.pass(time.Second)
		if got.Load() != workers {
			o.Errorf("%d of %d workers have an item before their wait ends, want all", got.Load(), workers)
		}
	})
}

// TestIdleWorkerKeepsLease: the wait keeps a lease alive, and ends with it.
func TestIdleWorkerKeepsLease(t *testing.T) {
	inOutage(t, "three members", func(o *outage) {
		s := o.oldLease()
		first, _ := o.stay(s, "POST /v1/queues/x/receive?wait=9m")
		o.pass(20 * time.Second)
		o.want(200, s, "DELETE /v1/leases/"+s.Session)
		o.pass(time.Second)
		if first.status.Load() != http.StatusGone {
			o.Errorf("after the end of its lease, a waiting request has the status %d, want 410", first.status.Load())
		}
	})
}

// TestNoWorkerStarves: while items come one at a time, all take turns: a Go client, and the requests at each member. The leader's have
// a lease, so they would win each race.
func TestNoWorkerStarves(t *testing.T) {
	testenv.Long(t)
	for _, perMember := range []int{1, 20} {
		inOutage(t, fmt.Sprint(perMember, " at each member"), func(o *outage) {
			const items = 40
			var got [4]atomic.Int32
			s, err := o.Client(o.T).Session(o.Context())
			if err != nil {
				o.Fatal(err)
			}
			go func() {
				count := func(context.Context, *queue.Item) error {
					got[3].Add(1)
					return nil
				}
				for queue.New(s, "x").Do(o.Context(), count) == nil {
				}
			}()
			for range perMember {
				o.poll(o.good, o.session(), 0, &got[0])
				o.poll((o.good+1)%3, nil, 0, &got[1])
				o.poll((o.good+2)%3, nil, 0, &got[2])
				o.pass(5 * time.Second / time.Duration(perMember))
			}
			for range items {
				o.want(201, nil, "POST /v1/queues/x/items data")
				o.pass(310 * time.Millisecond)
			}
			for i, who := range []string{"the leader", "a follower", "the other follower", "the Go client"} {
				if n := got[i].Load(); n < items/8 {
					o.Errorf("%s has received %d of %d items, want about a quarter", who, n, items)
				}
			}
		})
	}
}
