package core

import (
	"testing"

	"github.com/coord-kv/coord/op"
)

// TestQueueDropsGivenUp: while a leader can't propose, requests stay in its queue. When it can, it drops those whose
// clients have given up, and proposes the others, whichever member they come from.
func TestQueueDropsGivenUp(t *testing.T) {
	c := newCluster(t, 3)
	leader := &c.cores[1].requests
	leader.uncommitted = maxUncommitted
	send := func(id uint64, path string, patience uint64) (*Call, **op.Result) {
		r, res := &op.Request{Op: &op.Create{Path: path}}, new(*op.Result)
		k := &Call{Request: r, Body: r.AppendBody(nil), Until: c.now.Mono + patience, Done: func(got *op.Result) { *res = got }}
		c.cores[id].Submit(k)
		c.run()
		return k, res
	}
	own, _ := send(1, "/own", 200)
	forwarded, _ := send(2, "/forwarded", 200)
	_, wanted := send(2, "/wanted", 10_000)
	c.ticks(5)
	if !own.Abandon() {
		t.Error("it isn't known that the request of the leader's own client wasn't done")
	}
	if forwarded.Abandon() {
		t.Error("a request that was sent to the leader is said not to be done")
	}
	leader.uncommitted = 0
	c.run()
	if *wanted == nil || (*wanted).Zxid != 1 {
		t.Errorf("the request that a client waits for was answered %+v, want zxid 1", *wanted)
	}
	c.ticks(c.cores[1].cfg.ElectionTicks)
	for id, core := range c.cores {
		if n := len(core.requests.pending); n > 0 || core.requests.bytes > 0 {
			t.Errorf("member %d still has %d requests of %d bytes", id, n, core.requests.bytes)
		}
	}
}

// TestReusable: a call that is answered while it is still in the queue, as after a snapshot, must not be reused.
func TestReusable(t *testing.T) {
	c := newCluster(t, 1)
	leader := &c.cores[1].requests
	send := func() *Call {
		r := &op.Request{Op: &op.Create{Path: "/a"}}
		k := &Call{Request: r, Body: r.AppendBody(nil), Done: func(*op.Result) {}}
		c.cores[1].Submit(k)
		c.run()
		return k
	}
	applied := send()
	leader.uncommitted = maxUncommitted
	queued := send()
	leader.answer(queued.id, &op.Result{})
	if !applied.Reusable() || queued.Reusable() {
		t.Errorf("reusable: the applied call %t, the queued one %t", applied.Reusable(), queued.Reusable())
	}
}

// TestRaftCopiesProposals: encode relies on that, and Raft doesn't promise it.
func TestRaftCopiesProposals(t *testing.T) {
	node, data := newCluster(t, 1).cores[1].raft, []byte("entry")
	if err := node.Propose(data); err != nil {
		t.Fatal(err)
	}
	clear(data)
	if got := node.Ready().Entries[0].GetData(); string(got) != "entry" {
		t.Errorf("data of the proposed entry after the caller cleared its buffer = %q, want \"entry\"", got)
	}
}
