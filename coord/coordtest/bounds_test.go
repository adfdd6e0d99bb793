package coordtest_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/coordtest"
	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/group"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/once"
	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/test/testenv"
)

const (
	boundTTL = 10 * time.Second
	// electionTime is what the table of docs/reference/grants.md calls an election: its timeout,
	// doubled at random, and the votes.
	electionTime = 3 * time.Second
)

// hold lets a session acquire one of everything that ends with the session.
func hold(t *testing.T, s *coord.Session) {
	t.Helper()
	ctx := t.Context()
	_, err := lock.New(s, "x").Lock(ctx)
	if err == nil {
		_, err = election.New(s, "x").Campaign(ctx)
	}
	if err == nil {
		_, err = discovery.Register(ctx, s, discovery.Instance{Service: "x", ID: "x", Address: "10.0.0.1", Port: 80})
	}
	if err == nil {
		_, err = group.Join(ctx, s, "x", "x")
	}
	if err == nil {
		_, err = once.New(s, "x", time.Hour).Begin(ctx)
	}
	if err == nil {
		_, err = queue.New(s, "x").Push(ctx, []byte("x"))
	}
	if err == nil {
		_, err = queue.New(s, "x").Receive(ctx)
	}
	if err == nil {
		_, err = s.Create(ctx, "/x", nil, coord.Ephemeral())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// inherit lets another session acquire the same except the queue's item, and waits for it.
func inherit(t *testing.T, s *coord.Session) {
	t.Helper()
	ctx := t.Context()
	_, err := lock.New(s, "x").Lock(ctx)
	if err == nil {
		_, err = election.New(s, "x").Campaign(ctx)
	}
	if err == nil {
		_, err = discovery.Register(ctx, s, discovery.Instance{Service: "x", ID: "x", Address: "10.0.0.1", Port: 80})
	}
	if err == nil {
		_, err = group.Join(ctx, s, "x", "x")
	}
	if err == nil {
		_, err = once.New(s, "x", time.Hour).Begin(ctx)
	}
	if err == nil {
		_, err = s.Create(ctx, "/x", nil, coord.Ephemeral())
	}
	if err != nil {
		t.Error(err)
	}
}

// TestBounds: when a session stalls, another one can acquire everything it held within the time
// that docs/reference/grants.md states, and not before the holder's context has ended. This holds
// whatever happens to the leader at the same time.
func TestBounds(t *testing.T) {
	testenv.Long(t)
	for _, fault := range []string{"", "kill", "pause", "partition"} {
		for _, after := range []time.Duration{0, boundTTL / 2, boundTTL - time.Second} {
			if fault == "" && after > 0 {
				continue
			}
			t.Run(fmt.Sprintf("%s/%s", fault, after), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { testBound(t, fault, after) })
			})
		}
	}
}

func testBound(t *testing.T, fault string, after time.Duration) {
	cluster := coordtest.Start(t, 3, coordtest.InMemory())
	c := cluster.Client(t)
	session := func() *coord.Session {
		s, err := c.Session(t.Context(), coord.TTL(boundTTL))
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	holder, heir := session(), session()
	hold(t, holder)
	cluster.PauseSession(holder.ID()) // as if its machine had failed, or lost its network
	start := time.Now()
	lost := make(chan time.Duration, 1)
	go func() {
		<-holder.Context().Done()
		lost <- time.Since(start)
	}()
	bound := boundTTL + time.Second
	if fault != "" {
		time.Sleep(after)
		leader := cluster.Leader()
		map[string]func(int){"kill": cluster.Kill, "pause": cluster.Pause, "partition": cluster.Partition}[fault](leader)
		bound += after + electionTime
	}
	inherit(t, heir)
	took := time.Since(start)
	select {
	case noticed := <-lost:
		t.Logf("the holder's context ended after %s, another session had everything after %s", noticed, took)
	default:
		t.Errorf("another session had everything after %s, before the holder's context ended", took)
	}
	if took > bound {
		t.Errorf("it took %s, more than %s", took, bound)
	}
	const retryDelay = 2 * time.Second // the first one, which is a TTL node and can end a second late
	if _, err := queue.New(heir, "x").Receive(t.Context()); err != nil || time.Since(start) > bound+retryDelay {
		t.Errorf("the item came after %s, more than %s: %v", time.Since(start), bound+retryDelay, err)
	}
}
