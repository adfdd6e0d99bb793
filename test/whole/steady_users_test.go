package whole

import (
	"context"
	"fmt"
	"net/url"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/barrier"
	"github.com/coord-kv/coord/coord/config"
	"github.com/coord-kv/coord/coord/counter"
	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/fence"
	"github.com/coord-kv/coord/coord/group"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/once"
	"github.com/coord-kv/coord/coord/queue"
)

// user is a client of TestSteadyUse. It deletes only what docs/operate/sizing.md tells it to.
type user struct {
	*steady
	member *machine
	dies   bool // with all that it holds
}

// nameForms returns a plain name and two paths.
func nameForms(name string) []string {
	return []string{name, "/orders/" + name + "/lock", "/" + name + "/a/b"}
}

func (u user) request(method, path, body string, header ...string) *reply {
	text, ok := u.member.Request(method, path, body, header...)
	if !ok {
		u.Violate("%s %s: %s", method, path, text)
	}
	return decode(200, text)
}

func (u user) check(err error) bool {
	if err != nil {
		u.Violate("a call of the Go client has failed: %v", err)
	}
	return err == nil
}

func errorOf[T any](_ T, err error) error { return err }

func (u user) useHTTP(name string) {
	lease := u.request("POST", "/v1/leases", fmt.Sprintf(`{"ttl":%q}`, steadyTTL))
	inLease := []string{"Coord-Session", lease.ID, "Coord-Session-Secret", lease.Secret}
	hold := func(method, path, body, release string) {
		g := u.request(method, path, body, inLease...)
		if !u.dies {
			u.request(release, g.Release, "", inLease...)
		}
	}

	for i, kind := range []string{"", "?shared", "?limit=2", "?delay=1s", "?at_least=1s"} {
		for _, form := range nameForms(fmt.Sprint(name, "-", i)) {
			hold("POST", "/v1/locks/"+url.PathEscape(form)+kind, "", "DELETE")
		}
	}
	for _, form := range nameForms(name) {
		hold("POST", "/v1/elections/"+url.PathEscape(form), "", "DELETE")
	}
	hold("POST", "/v1/once/"+name+"?every=1s", "", "POST")
	hold("POST", "/v1/barriers/"+name+"/enter?count=1", "", "POST")
	hold("PUT", "/v1/groups/"+name+"/members/a", "", "DELETE")

	instance := "/v1/services/" + name + "/instances/a"
	u.request("PUT", instance, `{"address":"10.0.0.1","port":80}`, inLease...)
	u.request("PATCH", instance, `{"status":"critical"}`)
	u.request("PATCH", instance, `{"status":"passing"}`)

	u.request("POST", "/v1/queues/"+name+"-empty/receive", "", inLease...)
	u.request("POST", "/v1/queues/"+name+"/items", "job", append(inLease, "Idempotency-Key", name)...)
	u.request("POST", "/v1/queues/"+name+"/receive", "", inLease...)
	u.request("PUT", "/v1/barriers/"+name, "")
	u.request("PUT", "/v1/latches/"+name+"?count=1", "")
	u.request("POST", "/v1/latches/"+name+"?id=a", "")
	u.request("POST", "/v1/counters/"+name+"?add=1", "")
	u.request("POST", "/v1/fence/"+name+"?token=1", "")
	u.request("PUT", "/v1/config/"+name, `{"values":{"a":"b"}}`)

	u.deleteStored(name)
	if !u.dies {
		u.request("DELETE", "/v1/leases/"+lease.ID, "", inLease...)
	}
}

func (u user) useGo(name string) {
	ctx := u.Context()
	s, err := u.operator.Session(ctx, coord.TTL(steadyTTL))
	if !u.check(err) {
		return
	}
	defer s.Close(ctx)
	releases := func(err error) bool { return u.check(err) && !u.dies }

	for _, form := range nameForms(name) {
		for _, l := range []*lock.Mutex{
			lock.New(s, form+"-0"),
			lock.NewRW(s, form+"-1").Reader(),
			lock.NewSemaphore(s, form+"-2", 2),
			lock.New(s, form+"-3", lock.Delay(time.Second)),
			lock.New(s, form+"-4", lock.AtLeast(time.Second)),
		} {
			if held, err := l.Lock(ctx); releases(err) {
				u.check(held.Unlock(ctx))
			}
		}
		if term, err := election.New(s, form).Campaign(ctx); releases(err) {
			u.check(term.Resign(ctx))
		}
	}
	if run, err := once.New(s, name, time.Second).Begin(ctx); releases(err) {
		u.check(run.End(ctx, "ok"))
	}
	if double := barrier.NewDouble(s, name, 1); releases(double.Enter(ctx)) {
		u.check(double.Leave(ctx))
	}
	if member, err := group.Join(ctx, s, name, "a"); releases(err) {
		u.check(member.Leave(ctx))
	}
	instance := discovery.Instance{Service: name, ID: "a", Address: serviceIP, Port: 80}
	if registration, err := discovery.Register(ctx, s, instance); releases(err) {
		u.check(registration.Close(ctx))
	}

	briefly, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if item, err := queue.New(s, name+"-empty").Receive(briefly); err == nil {
		u.Violate("an empty queue has delivered %+v", item)
	}
	u.check(errorOf(queue.New(s, name).Push(ctx, []byte("job"), queue.IdempotencyKey(name))))
	if item, err := queue.New(s, name).Receive(ctx); releases(err) {
		u.check(item.Ack(ctx))
	}
	u.check(barrier.New(s, name).Close(ctx))
	u.check(barrier.NewLatch(s, name).Set(ctx, 1))
	u.check(errorOf(barrier.NewLatch(s, name).CountDown(ctx, "a")))
	u.check(errorOf(counter.New(s, name).Add(ctx, 1)))
	u.check(fence.NewRegister(s, name).Pass(ctx, 1))
	u.check(errorOf(config.Set(ctx, s, name, map[string]string{"a": "b"})))

	u.deleteStored(name)
	if u.dies {
		u.request("DELETE", "/v1/sessions/"+s.ID(), "")
	}
}

// deleteStored deletes the recipes that store something until they are deleted.
func (u user) deleteStored(name string) {
	for _, recipe := range []string{"queues", "barriers", "latches", "counters", "nodes/fences"} {
		u.request("DELETE", "/v1/"+recipe+"/"+name, "")
	}
	u.request("DELETE", "/v1/nodes/config/"+name+"?recursive", "")
	if !u.dies {
		u.request("DELETE", "/v1/nodes/once/"+name+"?recursive", "")
	}
}
