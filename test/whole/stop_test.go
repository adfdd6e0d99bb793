package whole

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
	"github.com/coord-kv/coord/test/workload"
)

// TestStopKeepsGrants: a planned restart of a member is no worse for its holders than a crash. Each
// kind of grant is held through each interface at the member that stops.
func TestStopKeepsGrants(t *testing.T) {
	testenv.Long(t)
	for name, stop := range map[string]fault{"SIGTERM": terminate, "SIGKILL": crash(false)} {
		t.Run(name, func(t *testing.T) {
			setUp := func(w *world) { w.trustsLog = true }
			run(t, scenario{name, setUp, func(w *world) { playStop(w, name, stop) }}, chooseFirstSeed(), map[string]int{})
		})
	}
}

// stopped is a holder whose member stops.
type stopped struct {
	*attempt
	*grant
	by      *tenant
	forgets bool // it keeps its lease alive, but neither renews nor releases the grant
}

func playStop(w *world, name string, stop fault) {
	c := newContract(w, true)
	c.ttl = 15 * time.Second
	w.cleanUp = append(w.cleanUp, func() {
		for _, client := range c.clients {
			client.CloseIdleConnections()
		}
	})

	all := w.Machines
	victim := w.members[0]
	w.Machines = all[:1]
	holders := c.holdEverything()
	const zooKeeperNode = "/held"
	creation := jute.AppendACL(jute.AppendBuffer(jute.AppendString(nil, zooKeeperNode), nil), op.OpenACL)
	workload.Must(callAll(w.zooKeeper(w.newHost()), jute.OpCreate, jute.AppendInt(creation, ephemeral)))

	// Until the member is back, nobody renews anything.
	w.Machines = all[1:]
	w.inflict(name, stop, 5*time.Second, victim)
	w.wait(6 * time.Second)
	w.Machines = all
	w.Settle()
	c.expectHeld(holders, "after the restart")
	if !c.operator("GET", "/v1/nodes"+zooKeeperNode, "").ok() {
		w.Violate("a ZooKeeper client has lost its ephemeral node in the restart")
	}

	for range 7 {
		for _, h := range holders {
			h.keep()
		}
		w.wait(c.ttl / 5)
	}
	renewed := slices.DeleteFunc(slices.Clone(holders), func(h *stopped) bool { return h.forgets })
	c.expectHeld(renewed, "although it was renewed")

	for _, h := range holders {
		// Only a member that stops in order can see to it that such a grant doesn't block for ever.
		if h.forgets && name == "SIGTERM" && c.probe(h.thing, h.token, h.grant.session) == "" {
			w.Violate("%s still has %s, a ttl after it was told to stop", h.client, h.dir)
		}
		h.release()
	}
	for _, h := range holders {
		h.by.threads.Wait()
		h.by.session.close()
	}
}

// holdEverything acquires each kind of grant in each way, at one of c.Machines.
func (c *contract) holdEverything() (all []*stopped) {
	inNewLease := func(p *tenant) session { return &httpSession{tenant: p, client: p.newHTTPClient(p.host)} }
	inOwnLease := func(p *tenant) session {
		s := inNewLease(p).(*httpSession)
		r := p.call(s.client, p.name, "POST", "/v1/leases", fmt.Sprintf(`{"ttl":"%v"}`, p.ttl))
		s.lease.Store(leaseHeaders(r.ID, r.Secret))
		return s
	}

	for _, way := range []struct {
		name          string
		open          func(*tenant) session
		hold, forgets bool
		delay         time.Duration
	}{
		{name: "renewals", open: inNewLease},
		{name: "hold", open: inNewLease, hold: true},
		{name: "hold-with-delay", open: inNewLease, hold: true, delay: time.Second},
		{name: "hold-in-own-lease", open: inOwnLease, hold: true},
		{name: "forgotten-hold", open: inNewLease, hold: true, forgets: true},
		{name: "websocket", open: openWebSocket},
		{name: "go", open: openGo},
	} {
		for _, k := range slices.Compact(slices.Clone(someKinds)) {
			t := c.newThing(k, len(all))
			c.things = []*thing{t}
			if (way.delay > 0 && k != mutex) || (way.hold && (k == item || k == onceRun)) {
				continue
			}

			p := c.newTenant(way.name + "-" + t.name)
			p.session = way.open(p)
			if !p.session.offers(t) {
				p.session.close()
				continue
			}

			a := &attempt{
				thing: t, client: p.name, shared: k == readWrite, hold: way.hold, delay: way.delay, alone: true,
				wait: workload.CallTime, asked: time.Now(),
			}
			g, err := p.session.acquire(a)
			workload.Must(err)
			all = append(all, &stopped{a, g, p, way.forgets})
		}
	}
	return all
}

// keep does what the holder's interface needs to keep its grant.
func (h *stopped) keep() {
	switch s, _ := h.by.session.(*httpSession); {
	case h.forgets:
		lease := *s.lease.Load()
		s.call(s.client, h.client, "PUT", "/v1/leases/"+lease[1]+"/keepalive", "", lease[2:]...)
	case h.resume != nil:
		h.resume()
	case h.renew != nil:
		h.renew()
	}
}

func (c *contract) expectHeld(holders []*stopped, when string) {
	for _, h := range holders {
		if news := c.probe(h.thing, h.token, h.grant.session); news != "" {
			c.Violate("%s has lost %s %s: %s", h.client, h.dir, when, news)
		}
	}
}
