package whole

import (
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
)

// The things of TestContract, and what the fence and the operator do with them.

type kind string

const (
	mutex     kind = "lock"
	readWrite kind = "rw-lock"
	semaphore kind = "semaphore"
	term      kind = "term"
	groupSeat kind = "member"
	instance  kind = "instance"
	item      kind = "item"
	onceRun   kind = "run"
	place     kind = "place"
)

// thing can be held. A group, a service and a queue have a single id or item, for which all compete.
type thing struct {
	kind  kind
	name  string
	dir   string
	url   string
	limit int // of its holders
}

// soleID is the id of each member of a group, and of each instance.
const soleID = "one"

// someKinds has each kind, and those with more rules more often.
var someKinds = []kind{mutex, mutex, readWrite, readWrite, semaphore, term, term, term, groupSeat, instance, item, onceRun, place}

func (c *contract) newThing(k kind, n int) *thing {
	t := &thing{kind: k, name: fmt.Sprint(k, "-", n), limit: 1}
	folder := map[kind]string{term: "elections", groupSeat: "groups", instance: "services", item: "queues", onceRun: "once", place: "barriers"}[t.kind]
	if t.isLock() {
		folder = "locks"
	}
	t.dir = "/" + folder + "/" + t.name
	if (t.isLock() || t.kind == term) && c.rng.IntN(2) == 0 {
		t.name = "/shop/" + t.name
		t.dir = t.name
	}
	t.url = "/v1/" + folder + "/" + url.PathEscape(t.name)
	switch t.kind {
	case semaphore:
		t.limit = 2
	case place:
		t.dir, t.limit = "/double-barriers/"+t.name, math.MaxInt
	case item:
		c.mustRequest(c.members[0], "PUT", t.url+"?max_attempts=1000000&retry_delay=0s", "")
		c.mustRequest(c.members[0], "POST", t.url+"/items", "work")
	}
	return t
}

func (t *thing) isLock() bool { return t.kind == mutex || t.kind == readWrite || t.kind == semaphore }

// oncePerSession reports whether a second request of a session means what the first one has got.
func (t *thing) oncePerSession() bool {
	return t.kind == groupSeat || t.kind == instance || t.kind == place
}

// probe asks the fence about a grant, or where there is none, looks for its node. It returns the news if the grant has ended.
func (c *contract) probe(t *thing, token op.Zxid, session string) (news string) {
	if t.isLock() || t.kind == term {
		fence := fmt.Sprintf("%s=%d", url.PathEscape(t.name), token)
		if t.kind == term {
			fence = "term:" + fence
		}
		if c.call(c.observer, "fence", "PUT", "/v1/nodes/fenced", "", "Coord-Fencing-Token", fence).Code == "stale_token" {
			return "the fence refused its token"
		}
		return ""
	}
	r := c.call(c.observer, "observer", "GET", "/v1/sessions/"+session, "")
	if r.ended() || (r.ok() && !strings.Contains(r.text, `"`+t.dir+"/")) {
		return "an observer saw that its session didn't have it"
	}
	return ""
}

// operate is the operator.
func (c *contract) operate() {
	var moments []string // zxids
	for sleep(c.Context(), c.UpTo(c.ttl)) && !passed(c.end) {
		t := oneOf(c, c.things...)
		if r := c.operator("PUT", "/v1/nodes/shop/setting?parents", fmt.Sprint(len(moments))); r.ok() {
			moments = append(moments, fmt.Sprint(r.zxid))
		}
		switch n := c.Rand.IntN(8); {
		case n == 0:
			c.removeNode(t)
		case n == 1:
			c.overwrite(t)
		case n == 2 && len(moments) > 0: // it leaves recipes as they are, so it is no cause for an end
			c.operator("POST", "/v1/undo"+oneOf(c, "/shop", t.dir)+"?to="+oneOf(c, moments...), "")
			c.count("undos")
		default:
			c.takeAway(t)
		}
	}
}

func (c *contract) operator(method, path, body string) *reply {
	return c.call(c.observer, "operator", method, path, body)
}

// force sends a request that may end a grant of a thing.
func (c *contract) force(t *thing, f check.Force, method, path, body string) *reply {
	f.Thing, f.From = t.dir, time.Now()
	r := c.operator(method, path, body)
	f.To, f.Done = time.Now(), r.ok()
	if r.unknown() {
		f.To = f.To.Add(never)
	}
	if r.ok() || r.unknown() {
		c.count("acts of the operator")
		c.record(func() { c.told.Forces = append(c.told.Forces, f) })
	}
	return r
}

// takeAway ends a grant in the way that its recipe offers.
func (c *contract) takeAway(t *thing) {
	switch t.kind {
	case mutex, readWrite, semaphore:
		if all := c.operator("GET", t.url, "").Holders; len(all) > 0 {
			token := oneOf(c, all...).Token
			c.force(t, check.Force{Token: token}, "DELETE", fmt.Sprintf("%s?force&token=%d", t.url, token), "")
		}
	case term:
		c.transfer(t)
	case groupSeat:
		c.force(t, check.Force{}, "DELETE", t.url+"/members/"+soleID, "")
	case instance:
		c.force(t, check.Force{}, "DELETE", t.url+"/instances/"+soleID, "")
	case item:
		if all := c.operator("GET", t.url+"/items", "").Items; len(all) > 0 && all[0].Token != 0 {
			c.force(t, check.Force{Token: all[0].Token}, "POST", fmt.Sprintf("%s/items/%s/return?token=%d", t.url, all[0].ID, all[0].Token), "")
		}
	default:
		c.removeNode(t)
	}
}

// transfer hands an election over, and expects that no other candidate overtakes the named one.
func (c *contract) transfer(t *thing) {
	all := c.operator("GET", t.url, "").Candidates
	if len(all) == 0 {
		return
	}
	to := oneOf(c, all...).Owner
	done := c.force(t, check.Force{Planned: true}, "POST", t.url+"/transfer?to="+to, "")
	if !done.ok() || c.faults || !strings.HasPrefix(to, "p") { // a default name, or one on a WebSocket, may stand for several requests
		return
	}
	c.count("transfers whose successor was checked")
	for range 10 * c.told.Notice / time.Second {
		now := c.operator("GET", t.url, "")
		if !slices.ContainsFunc(now.Candidates, func(x reply) bool { return x.Owner == to }) {
			return
		}
		if leader, ok := now.Leader.(map[string]any); ok && zxidOf(fmt.Sprint(leader["term"])) > done.zxid {
			if leader["candidate"] != to { // otherwise a late copy of its request waits
				c.Violate("wrong successor: after the transfer of %s to %s, which still waits, %s leads", t.dir, to, leader["candidate"])
			}
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// removeNode deletes the node of a holder or waiter, as with "coord rm".
func (c *contract) removeNode(t *thing) {
	all := c.operator("GET", "/v1/nodes"+t.dir+"?depth=0", "").Nodes
	all = slices.DeleteFunc(all, func(n listedNode) bool { return n.Stat.Kind != "ephemeral" })
	if len(all) > 0 {
		c.force(t, check.Force{}, "DELETE", "/v1/nodes"+oneOf(c, all...).Path, "")
	}
}

// overwrite sets the node of a lock or election, as "coord set" does, or in a transaction as "coord import" does. That node has
// the term of an election.
func (c *contract) overwrite(t *thing) {
	method, path := "PUT", "/v1/nodes"+t.dir+"?version=-1"
	body := "text"
	if c.oneIn(2) {
		method, path = "POST", "/v1/txn"
		body = fmt.Sprintf(`{"ops":[{"op":"set","path":"/shop/setting","data":"imported"},{"op":"set","path":%q,"data":"text"}]}`, t.dir)
	}
	if t.kind == term {
		c.force(t, check.Force{}, method, path, body)
	} else if t.isLock() {
		c.operator(method, path, body)
	}
}
