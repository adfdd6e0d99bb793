package router

import (
	"cmp"
	"net/url"
	"strings"

	"github.com/coord-kv/coord/op"
)

const configURL = "/v1/config"

// recipeHints are the hints of errors that have another solution for one route or resource than the general hint of their code.
// {id} is the name in the path of the request.
var recipeHints = map[string]map[op.Code]string{
	"/v1/locks": {
		op.NoLock:         "GET /v1/locks lists the locks in use. POST /v1/locks/{id} acquires a lock; it needn't exist before.",
		op.LockHeld:       "Wait for it with ?wait=30s, or try again later. GET /v1/locks/{id} shows the holder and the waiters.",
		op.NotHolder:      "GET /v1/locks/{id} shows the holder. POST /v1/locks/{id} acquires the lock.",
		op.SessionExpired: "Its locks are released. Acquire the lock again with POST /v1/locks/{id}, without Coord-Session or in a new session.",
		op.MixedDialect:   "Use another name, or the mode in which the lock is used: exclusive, ?shared, or ?limit. GET /v1/locks/{id} shows it.",
	},
	"/v1/elections": {
		op.NoLock:             "GET /v1/elections lists the elections in use. POST /v1/elections/{id} adds a candidate.",
		op.LockHeld:           "Wait for the election with ?wait=30s, or try again later. GET /v1/elections/{id} shows the leader and the candidates.",
		op.NotHolder:          "GET /v1/elections/{id} shows the leader. POST /v1/elections/{id} adds a candidate.",
		op.NotLeaderCandidate: "GET /v1/elections/{id} lists the candidates. POST /v1/elections/{id} adds one.",
		op.SessionExpired:     "It no longer leads. Become a candidate again with POST /v1/elections/{id}, without Coord-Session or in a new session.",
	},
	"/v1/fence": {
		op.NoNode: "The first POST /v1/fence/{id}?token=N creates the register.",
	},
	"/v1/counters": {
		op.NoNode:             "GET /v1/counters lists the counters. POST /v1/counters/{id}?add=1 creates one.",
		op.PreconditionFailed: "Try again after the counter has changed, or with another range. GET /v1/counters/{id} shows its value, and can wait for a change.",
	},
	"/v1/barriers/{id}/enter": {
		op.Timeout: "Enter again with a longer ?wait. GET /v1/barriers/{id}/round shows how many have entered.",
	},
	"/v1/barriers/{id}/leave": {
		op.StillClosed: "Send the request again to wait longer. GET /v1/barriers/{id}/round shows how many are still in it.",
	},
	"/v1/barriers": {
		op.SessionExpired: "Enter again with POST /v1/barriers/{id}/enter, without Coord-Session or in a new session.",
	},
	"/v1/latches": {
		op.NoNode:     "GET /v1/latches lists the latches. PUT /v1/latches/{id}?count=N creates one.",
		op.NodeExists: "Use the existing latch, or delete it with DELETE /v1/latches/{id} and create it again.",
	},
	"/v1/queues": {
		op.NoNode:         "GET /v1/queues lists the queues. POST /v1/queues/{id}/items pushes an item, and creates the queue.",
		op.NotHolder:      "Stop processing the item: another consumer gets it. POST /v1/queues/{id}/receive returns the next item.",
		op.SessionExpired: "Its items go to other consumers. Receive an item with POST /v1/queues/{id}/receive, without Coord-Session or in a new session.",
	},
	"/v1/groups": {
		op.NoNode:         "GET /v1/groups/{id} lists the members. PUT /v1/groups/{id}/members/NAME adds one.",
		op.NodeExists:     "Join with another id, or replace the existing member with ?replace.",
		op.NotHolder:      "A member can leave only in its own session, which GET /v1/groups/{id} shows.",
		op.SessionExpired: "Its members have left the group. Join again with PUT, without Coord-Session or in a new session.",
	},
	"/v1/shards": {
		op.NoNode:   "GET /v1/shards lists the sets of shards. The first worker creates a set.",
		op.NotEmpty: "Stop all its workers first. GET /v1/shards/{id} shows them.",
	},
	"/v1/once": {
		op.NotHolder:      "GET /v1/once/{id} shows the current and the last run. POST /v1/once/{id}?every=24h requests the next one.",
		op.SessionExpired: "Stop the job, because another client may run it now. POST /v1/once/{id} requests the next run.",
	},
	"/v1/services": {
		op.NoNode:         "GET /v1/services/{id} lists the instances. PUT registers one.",
		op.NodeExists:     "Register it with another id, or replace the existing instance with ?replace.",
		op.NotHolder:      "Only the session that registered the instance can change it; GET /v1/services/{id} shows the session.",
		op.SessionExpired: "Its instances are deregistered. Register again with PUT, without Coord-Session or in a new session.",
	},
	configURL: {
		op.NoNode:     "GET /v1/config/{id}/history lists the stored versions.",
		op.NodeExists: "Omit If-None-Match to replace the configuration, or send its ETag as If-Match to change the version that you have read.",
		op.BadVersion: "Read GET /v1/config/{id} again, and send the new ETag, which is in current, as If-Match.",
	},
	"/v1/accounts": {
		op.NoNode:        "GET /v1/accounts lists the accounts and their tokens. PUT /v1/accounts/{id} creates an account.",
		op.NodeExists:    "Choose another name for the token. GET /v1/accounts/{id} lists the existing ones.",
		op.QuotaExceeded: "Remove accounts or tokens that are no longer used.",
	},
	"/v1/rules": {
		op.NoNode:             "GET /v1/rules lists the rules.",
		op.PreconditionFailed: "GET /v1/rules lists the rules, and GET /v1/accounts the accounts and their tokens.",
		op.InvalidACL:         `Write entries such as {"scheme":"user","id":"shop","perms":"cdrw"}. GET /v1/accounts lists the accounts.`,
		op.QuotaExceeded:      "Remove rules that are no longer used.",
	},
	"/v1/leases": {
		op.NoSession:      "GET /v1/leases lists the leases. POST /v1/leases opens one.",
		op.SessionExpired: "Open a new lease with POST /v1/leases, and create its nodes again.",
	},
}

// Hint returns the special hint for an error code on this route, or "". args are the variables that Find has returned.
// rt may be nil.
func (rt *Route) Hint(code op.Code, args string) string {
	if rt == nil {
		return ""
	}
	resource, _ := splitResource(rt.Path)
	hint := cmp.Or(recipeHints[rt.Path][code], recipeHints[resource][code])
	id, _, _ := strings.Cut(args, "/")
	id = cmp.Or(id, args)
	if id == "" || len(id) > maxEcho {
		return hint
	}
	return strings.ReplaceAll(hint, "{id}", url.PathEscape(id))
}
