package api

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// A member accepts requests before it has a state to show, and has none in a quarantine. It must
// not take that for a cluster without rules.

// sendWhileStarting returns the response to a request that arrives before the member has a state.
func (b *bubble) sendWhileStarting(request string) string {
	b.m.tell(func() { b.m.starting = true })
	c := b.send(request)
	synctest.Wait()
	b.m.tell(func() { b.m.starting = false })
	return c.body()
}

func TestRetryAtStartingMember(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		b.write(set("/a", "1"))
		grant := b.send("POST /v1/locks/x?ttl=1m\n\n").body()
		_, token, _ := strings.Cut(grant, `"token":"`)
		token, _, _ = strings.Cut(token, `"`)
		request := "DELETE /v1/nodes/a\nIdempotency-Key: k\nCoord-Fencing-Token: x=" + token + "\n\n"
		first := b.send(request).body()
		if !strings.HasPrefix(first, "20") {
			t.Fatalf("the fenced DELETE got %s; want success", first)
		}
		if retry := b.sendWhileStarting(request); retry != first {
			t.Errorf("the retry got %s; want the first response, %s", retry, first)
		}
	})
}

func TestClaimAtStartingMember(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		if got := b.sendWhileStarting("POST /v1/locks/x?ttl=1m\n\n"); !strings.HasPrefix(got, "201 ") {
			t.Fatalf("the request for a lock got %s; want 201", got)
		}
		if r := b.m.lastRequest(); r.Claim == 0 {
			t.Errorf("the member has submitted %s without a claim; it could never withdraw the lock's node", r.Op.Verb())
		}
	})
}

func TestEpochWithoutState(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		conn, err := wsOver(b.connect(), frame.Subprotocol)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		c := &binConn{t: b.T, ws: conn}
		welcome := c.open()
		b.m.tell(func() { b.m.starting = true })
		c.send(&frame.Write{ID: 2, Op: put("/a", "1")})
		synctest.Wait()
		if r := b.m.lastRequest(); r.Op.Verb() != op.VerbCreate || r.Epoch != welcome.Epoch {
			t.Errorf("the member has submitted %s with the epoch %d; want create with %d, so that it has no effect once the session has moved",
				r.Op.Verb(), r.Epoch, welcome.Epoch)
		}
	})
}

func TestRightsAtStartingMember(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		for _, o := range []op.Op{&op.SetAccount{Name: "ops"}, addToken("ops", 0), &op.SetRule{Path: op.Root, ACL: only("ops")}} {
			if err := b.m.try(o).Err; err != nil {
				t.Fatal(err)
			}
		}
		if got := b.sendWhileStarting("GET /v1/cluster/limits\n\n"); !strings.HasPrefix(got, "401 ") {
			t.Errorf("a stranger's GET /v1/cluster/limits got %s; want 401, as from a member that has started", got)
		}
	})
}

// TestWelcomeAfterJoining: a client would take a welcome without the cluster's id for one of another cluster.
func TestWelcomeAfterJoining(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		id := b.m.Status().Cluster
		b.m.tell(func() { b.m.status.Cluster = 0 })
		b.send("GET /v1/nodes/a\n\n").body() // the server caches the status
		b.m.tell(func() { b.m.status.Cluster = id })
		conn, err := wsOver(b.connect(), frame.Subprotocol)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		c := &binConn{t: b.T, ws: conn}
		if got := c.plain().Cluster; got != id {
			t.Errorf("the welcome names the cluster %x; want %x", got, id)
		}
	})
}
