package api_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/gorilla/websocket"
)

// Tests of how the term of an election passes to the next leader.

// TestHandover: after a transfer, the next term begins when the old leader has stopped.
func TestHandover(t *testing.T) {
	transfer := func(o *outage) (next *reply) {
		next, _ = o.stay(nil, election+"?candidate=next&wait=5m&ttl=5m")
		o.want(200, nil, election+"/transfer?to=next")
		o.pass(10 * time.Second)
		if next.status.Load() != 0 {
			o.Fatalf("the next leader got %d before the old one had stopped", next.status.Load())
		}
		return next
	}
	elected := func(o *outage, next *reply, after time.Duration) {
		o.pass(after)
		if next.status.Load() != 201 {
			o.Fatalf("the next leader got %d", next.status.Load())
		}
	}
	inOutage(t, "it resigns", func(o *outage) {
		s := o.session()
		old := o.want(201, s, election)
		next := transfer(o)
		o.want(409, s, "POST "+old.Renew)
		o.want(200, s, "DELETE "+old.Release)
		elected(o, next, time.Second)
	})
	inOutage(t, "it closes its connection", func(o *outage) {
		_, hangUp := o.stay(nil, election+"?hold")
		next := transfer(o)
		hangUp()
		elected(o, next, time.Second)
	})
	inOutage(t, "it hangs", func(o *outage) {
		o.stay(nil, election+"?hold")
		next := transfer(o)
		o.want(200, nil, election+"/transfer?to=next") // a repetition doesn't prolong the grace period
		elected(o, next, 8*time.Second)
	})
	inOutage(t, "its lease was lengthened", func(o *outage) {
		old := o.want(201, nil, election+"?ttl=20s")
		o.want(200, old, "PATCH /v1/leases/"+old.Session+` {"ttl":"5m"}`)
		if got := o.want(200, old, "POST "+old.Renew).ExpiresIn; got != "20s" {
			o.Errorf("the renewal promises %v, want the grace period of 20s", got)
		}
	})
	inOutage(t, "its lease was shortened", func(o *outage) {
		old, _ := o.stay(nil, election+"?hold&ttl=1m")
		o.want(200, old, "PATCH /v1/leases/"+old.Session+` {"ttl":"10s"}`)
		o.pass(time.Minute)
		next := transfer(o)
		o.pass(40 * time.Second)
		if next.status.Load() != 0 {
			o.Fatalf("the next leader got %d within the grace period", next.status.Load())
		}
		elected(o, next, 13*time.Second)
	})
	inOutage(t, "it hangs, and the next one withdraws", func(o *outage) {
		o.stay(nil, election+"?hold")
		_, withdraw := o.stay(nil, election+"?candidate=next&wait=5m")
		o.want(200, nil, election+"/transfer?to=next")
		withdraw()
		o.pass(18 * time.Second)
		if leader := o.want(200, nil, "GET /v1/elections/x").Leader; len(leader) > len("null") {
			o.Errorf("the leader is still %s", leader)
		}
	})
	inOutage(t, "it hangs in the session of the next one", func(o *outage) {
		old, _ := o.stay(nil, election+"?hold")
		next, _ := o.stay(old, election+"?candidate=next&wait=5m")
		o.want(200, nil, election+"/transfer?to=next")
		elected(o, next, 18*time.Second)
	})
}

// TestWriteEndsTerm: a write to the directory of an election tells the leader, and lets the next
// one in.
func TestWriteEndsTerm(t *testing.T) {
	inOutage(t, "set", func(o *outage) {
		ws, _ := o.dial(o.good, `{"ttl":"1m"}`)
		ws.ask(`{"id":2,"op":"campaign","name":"x"}`)
		next, _ := o.stay(nil, election)
		o.want(200, nil, "PUT /v1/nodes/elections/x mistake")
		o.pass(time.Second)
		if told := <-ws.replies; told.Election == nil || next.status.Load() != 201 {
			o.Errorf("the leader got %+v, and the next candidate %d", told, next.status.Load())
		}
	})
}

// wantLeader checks the id of the leader of the election x.
func (o *outage) wantLeader(id string) {
	o.Helper()
	var leader struct{ Candidate string }
	json.Unmarshal(o.want(200, nil, "GET /v1/elections/x").Leader, &leader)
	if leader.Candidate != id {
		o.Fatalf("the leader is %q, want %q", leader.Candidate, id)
	}
}

// allow gives everybody these permissions on a directory, and no others.
func (o *outage) allow(dir, perms string) {
	o.Helper()
	o.want(200, nil, "PUT /v1/nodes"+dir+`?acl {"acl":[{"scheme":"world","id":"anyone","perms":"`+perms+`"}]}`)
}

// TestSuccessorAsksAgain: a transfer names a candidate, and not one of its requests.
func TestSuccessorAsksAgain(t *testing.T) {
	const campaign = election + "?wait=5m&candidate="
	begin := func(o *outage) (resign func()) {
		old, resign := o.stay(nil, election+"?hold&candidate=old")
		o.stay(nil, campaign+"a&ttl=5m&priority=2")
		o.stay(nil, campaign+"b&ttl=5m&priority=1")
		_, hangUp := o.stay(nil, campaign+"next")

		o.want(200, nil, election+"/transfer?to=next")
		o.want(409, old, "POST "+old.Renew)
		o.pass(time.Second)
		hangUp()
		o.pass(time.Second)
		return resign
	}

	inOutage(t, "the leader resigns", func(o *outage) {
		resign := begin(o)
		_, stepDown := o.stay(nil, campaign+"next&hold")
		resign()
		o.pass(time.Second)
		o.wantLeader("next")

		// The transfer is spent, although its timer still runs.
		o.stay(nil, campaign+"next")
		stepDown()
		o.pass(time.Second)
		o.wantLeader("a")
	})
	inOutage(t, "the successor stays away", func(o *outage) {
		begin(o)()
		o.pass(time.Second)
		o.wantLeader("a")
	})
	inOutage(t, "the leader hangs", func(o *outage) {
		ws, _ := o.dial(o.good, `{"ttl":"15s"}`)
		ws.ask(`{"id":2,"op":"campaign","name":"x"}`)
		o.stay(nil, campaign+"a&ttl=5m")
		o.stay(nil, campaign+"b&ttl=5m")
		_, hangUp := o.stay(nil, campaign+"next")
		o.want(200, nil, election+"/transfer?to=next")
		o.pass(time.Second)
		hangUp()
		o.stay(nil, campaign+"next&ttl=5m")

		for range 20 {
			o.pass(time.Second)
			ws.WriteMessage(websocket.TextMessage, []byte(`{"id":3,"op":"ping"}`))
		}
		o.wantLeader("next")
	})
}

// TestTransferWithFewPermissions: a transfer ends, whatever the candidates may do, and needs no
// more permissions than breaking a lock.
func TestTransferWithFewPermissions(t *testing.T) {
	begin := func(o *outage) (old *reply) {
		old = o.want(201, nil, election+"?candidate=old")
		o.want(200, old, "PATCH /v1/leases/"+old.Session+` {"ttl":"5m"}`)
		o.want(200, old, "POST "+old.Renew)
		o.stay(nil, election+"?candidate=next&wait=5m&ttl=5m")
		return old
	}

	inOutage(t, "the successor may not delete", func(o *outage) {
		begin(o)
		if o.want(200, nil, election+"/transfer?to=next").Forced {
			o.Error("the transfer is reported as forced")
		}
		o.allow("/elections/x", "crw")

		o.pass(14 * time.Second)
		o.wantLeader("old")
		o.pass(4 * time.Second)
		o.wantLeader("next")
	})
	inOutage(t, "the operator may not create", func(o *outage) {
		old := begin(o)
		o.allow("/elections/x", "rwda")
		o.key = "k"
		for range 2 {
			if !o.want(200, nil, election+"/transfer?to=next").Forced {
				o.Error("the transfer isn't reported as forced")
			}
		}
		o.key = ""
		o.want(409, old, "POST "+old.Renew)
	})
}

// TestTransferWithoutGrace: a candidate whose node has no grace would never remove a leader that
// hangs.
func TestTransferWithoutGrace(t *testing.T) {
	inOutage(t, "forced", func(o *outage) {
		o.want(201, nil, election)
		const node = "POST /v1/nodes/elections/x?ephemeral&sequence=_c_ffffffff-00f4-8240-8960-5557dc1d9342-latch-"
		o.want(201, o.session(), node+` {"owner":"next"}`)

		if !o.want(200, nil, election+"/transfer?to=next").Forced {
			o.Error("the transfer isn't reported as forced")
		}
		o.wantLeader("")
	})
}
