package fsm

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

// consumer is a machine with one client session, and the queue /queues/q.
type consumer struct {
	*testing.T
	m  *Machine
	id op.SessionID
}

func newConsumer(t *testing.T, stateVersion uint32, items int) *consumer {
	c := &consumer{T: t, m: New()}
	c.do(op.Request{Op: &op.SetLevel{Level: stateVersion}}, op.OK)
	c.id = c.do(op.Request{Op: &op.OpenSession{Timeout: time.Hour}}, op.OK).Session.ID
	for range items {
		c.do(op.Request{Op: &op.Create{Path: "/queues/q/items/99-", Sequence: true, Parents: true}}, op.OK)
	}
	return c
}

func (c *consumer) do(r op.Request, want op.Code) op.Result {
	c.Helper()
	res, got := c.m.Apply(&op.Batch{Requests: []*op.Request{&r}}).Results[0], op.OK
	if res.Err != nil {
		got = res.Err.Code
	}
	if got != want {
		c.Fatalf("Apply(%s %+v) = %s, want %s", r.Op.Verb(), r.Op, got, want)
	}
	return res
}

func (c *consumer) in(claim uint64, o op.Op) op.Request {
	return op.Request{Session: c.id, Claim: claim, Op: o}
}

func receiving(notLast bool) op.Op {
	return &op.Txn{Then: []op.Op{&op.Receive{Queue: "/queues/q", Attempts: 3, RetryDelay: time.Second, NotLast: notLast}}}
}

// useAttempts receives each of the first items n times, and returns them.
func (c *consumer) useAttempts(items, n int) {
	for range n {
		var claims []string
		for range items {
			claims = append(claims, "/queues/q/claims/"+op.Base(c.do(c.in(0, receiving(false)), op.OK).Results[0].Path))
		}
		for _, path := range claims {
			c.do(c.in(0, &op.Delete{Path: path, If: op.Always}), op.OK)
		}
	}
}

// restart replaces the machine by one that is loaded from its checkpoint.
func (c *consumer) restart() {
	var checkpoint bytes.Buffer
	if _, err := c.m.View().WriteTo(&checkpoint); err != nil {
		c.Fatal(err)
	}
	m, err := Restore(&checkpoint)
	if err != nil {
		c.Fatal(err)
	}
	if got, want := dump(m.View().State.(*state)), dump(c.m.View().State.(*state)); got != want {
		c.Fatalf("the loaded state is\n%s\nwant\n%s", got, want)
	}
	c.m = m
}

// TestRequestSessions: what a waiting request has stays only if its member closes the request session. Otherwise even a lingering node
// goes, and the item's attempt doesn't count.
func TestRequestSessions(t *testing.T) {
	const claim, otherClaim = 4, 8
	expire := func(c *consumer, id op.SessionID) op.Request {
		s, _ := c.m.View().Session(id)
		return op.Request{Op: &op.Expire{Sessions: []op.Expiry{{Session: id, Epoch: s.Revision, Timeout: s.Timeout}}}}
	}
	type ending = func(c *consumer, waiting op.SessionID) op.Request
	for name, x := range map[string]struct {
		end                  ending
		granted, clientLives bool
	}{
		"closed": {func(_ *consumer, id op.SessionID) op.Request {
			return op.Request{Session: id, Op: &op.CloseSession{Session: id}}
		}, true, true},
		"expired": {expire, false, true},
		"killed": {func(_ *consumer, id op.SessionID) op.Request {
			return op.Request{Op: &op.CloseSession{Session: id, Killed: true}}
		}, false, true},
		"withdrawn":      {func(c *consumer, _ op.SessionID) op.Request { return c.in(claim, &op.Withdraw{}) }, false, true},
		"client expired": {func(c *consumer, _ op.SessionID) op.Request { return expire(c, c.id) }, false, false},
		"client closed":  {func(c *consumer, _ op.SessionID) op.Request { return c.in(0, &op.CloseSession{Session: c.id}) }, false, false},
	} {
		for before := range 3 {
			t.Run(fmt.Sprint(name, "/", before), func(t *testing.T) {
				c := newConsumer(t, stateversion.RequestSessions, 1)
				c.useAttempts(1, before)
				c.do(op.Request{Op: &op.SetLimits{Limits: op.Limits{Sessions: 1}}}, op.OK) // request sessions don't count
				c.do(c.in(otherClaim, &op.Create{Path: "/held", Kind: op.Ephemeral}), op.OK)
				waiting := c.do(c.in(claim, &op.OpenSession{Timeout: 10 * time.Second}), op.OK).Session.ID
				c.do(c.in(claim, receiving(false)), op.OK)
				c.restart()
				c.do(x.end(c, waiting), op.OK)
				c.restart()

				v, counted := c.m.View(), 0
				if n := v.Read(&op.Exists{Path: "/queues/q/attempts/99-0000000000"}, nil).Stat; n != nil {
					counted = int(n.Version) + 1
				}
				claimed := v.Read(&op.Exists{Path: "/queues/q/claims/99-0000000000"}, nil).Stat != nil
				if claimed != x.granted || (counted == before+1) != x.granted || counted < before {
					t.Errorf("the item has a claim: %t, and %d attempts after %d; want granted = %t", claimed, counted, before, x.granted)
				}
				if held := v.Owner("/held") != 0; v.Alive(waiting) || held != x.clientLives {
					t.Errorf("the request session is alive: %t, and the other node exists: %t; want false and %t", v.Alive(waiting), held, x.clientLives)
				}
			})
		}
	}
}

// TestDeleteOwnEphemeral: from state version 6 on, a session needs no permission for its own nodes, unless it is a ZooKeeper client's.
func TestDeleteOwnEphemeral(t *testing.T) {
	for _, x := range []struct {
		stateVersion uint32
		zooKeeper    bool
		want         op.Code
	}{
		{stateversion.DeleteOwnEphemerals, false, op.OK},
		{stateversion.DeleteOwnEphemerals, true, op.Denied},
		{stateversion.DeleteOwnEphemerals - 1, false, op.Denied},
	} {
		c := newConsumer(t, x.stateVersion, 0)
		owner := c.do(op.Request{Op: &op.OpenSession{Timeout: time.Minute, ZooKeeper: x.zooKeeper}}, op.OK).Session.ID
		c.do(op.Request{Session: owner, Op: &op.Create{Path: "/line/place", Kind: op.Ephemeral, Parents: true}}, op.OK)
		c.do(op.Request{Op: &op.SetACL{Path: "/line", ACL: []op.ACL{{Perms: op.Read, Scheme: "world", ID: "anyone"}}, Version: op.AnyVersion}}, op.OK)
		leave := &op.Delete{Path: "/line/place", If: op.Always}
		c.do(c.in(0, leave), op.Denied)
		c.do(op.Request{Op: leave}, op.Denied)
		c.do(op.Request{Session: owner, Op: leave}, x.want)
	}
}

// TestPassOverLastAttempts: a Receive that refuses last attempts takes the first other item, within its limit.
func TestPassOverLastAttempts(t *testing.T) {
	for _, x := range []struct {
		stateVersion uint32
		last, fresh  int
		want         op.Code
	}{
		{stateversion.PassOverLastAttempts, 2, 2, op.OK},
		{stateversion.PassOverLastAttempts, maxPassedOver, 1, op.OK},
		{stateversion.PassOverLastAttempts, maxPassedOver + 1, 1, op.PreconditionFailed},
		{stateversion.PassOverLastAttempts, 2, 0, op.PreconditionFailed},
		{stateversion.PassOverLastAttempts - 1, 1, 1, op.PreconditionFailed},
	} {
		c := newConsumer(t, x.stateVersion, x.last+x.fresh)
		c.useAttempts(x.last, 2)
		res := c.do(c.in(0, receiving(true)), x.want)
		if want := fmt.Sprintf("99-%010d", x.last); x.want == op.OK && op.Base(res.Results[0].Path) != want {
			t.Errorf("behind %d last attempts, Receive has taken %s, want %s", x.last, res.Results[0].Path, want)
		}
	}
}
