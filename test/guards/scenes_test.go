package guards

import (
	"slices"
	"strings"
)

// scene is a state in which a write has something to do. Its requests are for writer.http.
type scene struct {
	setup   []string
	subject string   // the URL with the ETag, or with state that isn't in nodes
	change  []string // outdates the version, ETag or grant, or creates a node that never expires
	upserts bool     // the write creates or sets a node
}

func after(requests ...string) scene { return scene{setup: requests} }

func (s scene) then(requests ...string) scene {
	s.setup = slices.Concat(s.setup, requests)
	return s
}

func (s scene) about(url string) scene {
	s.subject = url
	return s
}

func (s scene) changedBy(requests ...string) scene {
	s.change = requests
	return s
}

// held is a scene with a grant, which the same session gives up and acquires again.
func held(acquire, release string) scene { return after(acquire).changedBy(release, acquire) }

const (
	someACL  = `"acl":[{"scheme":"world","id":"anyone","perms":"cdrw"}]`
	address  = `"address":"10.0.0.1","port":80`
	instance = "/services/x/instances/i"
	receive  = "+POST /queues/x/receive"
	leaf     = `{"op":"create","path":"/x/n-","sequence":true}`
)

var (
	nothing = scene{}
	noNode  = scene{upserts: true}.changedBy("PUT /nodes/x theirs")
	node    = after("PUT /nodes/x old").about("/nodes/x").changedBy("PUT /nodes/x theirs")
	nodeACL = node.changedBy("PUT /nodes/x?acl {" + someACL + "}")
	quota   = node.then(`PUT /nodes/x?quota {"hard_count":7}`).about("/quotas")

	prefixQuota = after(`PUT /prefix-quotas/queues/x- {"hard_count":7}`).about("/quotas")

	// largeTree can't be deleted in one request.
	largeTree = node.then(
		`POST /txn {"ops":[`+strings.Repeat(leaf+",", 20)+leaf+`]}`,
		`PUT /cluster/limits {"changed_nodes":16,"txn_ops":16,"ephemerals":8}`)

	configuration = after(`PUT /config/x {"values":{"a":"1"}}`, `PUT /config/x {"values":{"a":"2"}}`).
			about("/config/x").changedBy(`PUT /config/x?merge {"values":{"b":"3"}}`)

	account  = after("PUT /accounts/x").about("/accounts")
	rule     = after(`PUT /rules/ {"acl":[{"scheme":"x509","id":"CN=ops","perms":"cdrwa"}]}`, "PUT /rules/x {"+someACL+"}").about("/rules")
	sessions = nothing.about("/sessions")
	number   = after("PUT /counters/x?value=1")
	latch    = after("PUT /latches/x?count=3")

	item     = after("POST /queues/x/items old")
	received = item.then(receive).changedBy("+POST /queues/x/items/$id/release?token=$token", receive)
	failed   = item.then("PUT /queues/x?max_attempts=1", receive, "+POST /queues/x/items/$id/fail?token=$token")

	locked     = held("+POST /locks/x", "+DELETE /locks/x")
	leading    = held("+POST /elections/x?candidate=a", "+DELETE /elections/x")
	joined     = held("+PUT /groups/x/members/m", "+DELETE /groups/x/members/m")
	registered = held("+PUT "+instance+" {"+address+"}", "+DELETE "+instance)
	entered    = held("+POST /barriers/x/enter?count=1", "+POST /barriers/x/leave")
	running    = held("+POST /once/x?every=1h", "+POST /once/x/fail")
)
