package main

import (
	"context"
	"errors"
	"strings"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/lock"
)

const (
	ownNode     = "/app/own"
	smallDir    = "/data" // has three children
	ownInstance = `{"address":"127.2.0.1","port":80}`

	dnsA, dnsSRV = 1, 33
)

var smallValue = strings.Repeat("v", 100)

// smallRequest is a request, or a few after which the member holds as much as before.
type smallRequest struct {
	name string
	send func(*tenant) error
}

// smallRequests are those that programs send most.
var smallRequests = []smallRequest{
	{"HTTP: get", overHTTP("GET /v1/nodes"+ownNode, "")},
	{"HTTP: set", overHTTP("PUT /v1/nodes"+ownNode, smallValue)},
	{"HTTP: a page of 10 children", overHTTP("GET /v1/nodes/app?children&limit=10", "")},
	{"HTTP: one level of a tree", overHTTP("GET /v1/nodes"+smallDir+"?depth=1", "")},
	{"HTTP: begin a long poll", overHTTP("GET /v1/watch"+smallDir+"?initial&children", "")},
	{"HTTP: open and close a lease", (*tenant).openAndCloseLease},
	{"HTTP: keep-alive", (*tenant).keepAlive},
	{"HTTP: read a lock", overHTTP("GET /v1/locks/app", "")},
	{"HTTP: lock and unlock", func(t *tenant) error { return t.takeAndRelease("POST /v1/locks/app", "") }},
	{"HTTP: read a leader", overHTTP("GET /v1/elections/app", "")},
	{"HTTP: read a configuration", overHTTP("GET /v1/config/app", "")},
	{"HTTP: look up a service of 3", overHTTP("GET /v1/services/db?passing", "")},
	{"HTTP: set, and look up 3 instances by tag", (*tenant).lookUpAfterWrite},
	{"HTTP: register and deregister", func(t *tenant) error {
		return t.takeAndRelease("PUT /v1/services/web/instances/new", ownInstance)
	}},
	{"HTTP: report warning and passing", (*tenant).reportHealth},
	{"HTTP: push, receive and acknowledge", (*tenant).passItem},
	{"HTTP: add to a counter", overHTTP("POST /v1/counters/app?add=1", "")},
	{"HTTP: /readyz", overHTTP("GET /readyz", "")},
	{"HTTP: the cluster's status", overHTTP("GET /v1/cluster", "")},

	{"Go: get", (*tenant).get},
	{"Go: create and delete", (*tenant).createAndDelete},
	{"Go: transaction", (*tenant).transact},
	{"Go: lock and unlock", (*tenant).lockAndUnlock},

	{"JSON WebSocket: list 3 children", overJSON(`{"id":1,"op":"list","path":"` + smallDir + `"}`)},
	{"JSON WebSocket: watch and unwatch", overJSON(
		`{"id":2,"op":"watch","path":"`+ownNode+`"}`, `{"id":3,"op":"unwatch","watch":2}`)},

	{"ZooKeeper: getData with a watch", overZooKeeper(func(c *zkConn) { c.request(zkGetData, watched(ownNode)) })},
	{"ZooKeeper: getChildren of 3", overZooKeeper(func(c *zkConn) { c.request(zkGetChildren, watched(smallDir)) })},
	{"ZooKeeper: setData", overZooKeeper(func(c *zkConn) { c.set(ownNode, []byte(smallValue)) })},
	{"ZooKeeper: open and close a session", (*tenant).connectAndClose},

	{"DNS: A", func(t *tenant) error { return t.askDNS("web.service.coord", dnsA) }},
	{"DNS: SRV", func(t *tenant) error { return t.askDNS("_web._tcp.service.coord", dnsSRV) }},
}

func overHTTP(request, body string) func(*tenant) error {
	return func(t *tenant) error { return t.ask(request, body, nil) }
}

func overJSON(requests ...string) func(*tenant) error {
	return func(t *tenant) error { return t.askJSON(requests...) }
}

func overZooKeeper(put func(*zkConn)) func(*tenant) error {
	return func(t *tenant) error {
		put(t.zk)
		response, err := t.zk.call()
		t.received += len(response)
		return err
	}
}

func (t *tenant) openAndCloseLease() error {
	lease, err := t.openLease()
	if err != nil {
		return err
	}
	return t.askWith(lease, "DELETE /v1/leases/"+lease.Get("Coord-Session"), "", nil)
}

func (t *tenant) keepAlive() error {
	return t.askInLease("PUT /v1/leases/"+t.lease.Get("Coord-Session")+"/keepalive", "", nil)
}

func (t *tenant) takeAndRelease(request, body string) error {
	_, target, _ := strings.Cut(request, " ")
	return errors.Join(t.askInLease(request, body, nil), t.askInLease("DELETE "+target, "", nil))
}

// lookUpAfterWrite changes another node first, as other programs do all the time. Otherwise the
// member would send the same response again.
func (t *tenant) lookUpAfterWrite() error {
	return errors.Join(
		t.ask("PUT /v1/nodes"+ownNode, smallValue, nil),
		t.ask("GET /v1/services/web?tag=canary", "", nil),
	)
}

func (t *tenant) connectAndClose() error {
	c, err := t.dialZooKeeper()
	if err != nil {
		return err
	}
	defer c.close()

	c.request(zkCloseSession, func(b []byte) []byte { return b })
	_, err = c.call()
	return err
}

func (t *tenant) reportHealth() error {
	const request = "PATCH /v1/services/web/instances/own"
	return errors.Join(
		t.askInLease(request, `{"status":"warning"}`, nil),
		t.askInLease(request, `{"status":"passing"}`, nil),
	)
}

func (t *tenant) passItem() error {
	if err := t.ask("POST /v1/queues/jobs/items", smallValue, nil); err != nil {
		return err
	}

	var item struct{ ID, Token string }
	if err := t.askInLease("POST /v1/queues/jobs/receive", "", &item); err != nil {
		return err
	}
	return t.askInLease("DELETE /v1/queues/jobs/items/"+item.ID+"?token="+item.Token, "", nil)
}

func (t *tenant) get() error {
	n, err := t.session.Get(context.Background(), ownNode)
	if err == nil {
		t.received += len(n.Data)
	}
	return err
}

func (t *tenant) createAndDelete() error {
	ctx := context.Background()
	_, err := t.session.Create(ctx, "/app/new", []byte(smallValue), coord.Ephemeral())
	return errors.Join(err, t.session.Delete(ctx, "/app/new"))
}

func (t *tenant) transact() error {
	txn := t.session.Txn().Check(sibling(0), coord.IfVersion(0)).Set(ownNode, []byte(smallValue))
	_, err := txn.Commit(context.Background())
	return err
}

func (t *tenant) lockAndUnlock() error {
	return lock.New(t.session, "app").Do(context.Background(), func(context.Context, coord.Token) error { return nil })
}
