package guards

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/spec"
)

// sample is a write without guards, as text.
type sample struct {
	text string
	scene
}

var routes = map[*spec.Info]sample{
	spec.PutNode.Info:     {"PUT /nodes/x new", node},
	spec.PutACL.Info:      {"PUT /nodes/x?acl {" + someACL + "}", nodeACL},
	spec.PutQuota.Info:    {`PUT /nodes/x?quota {"hard_count":9}`, quota},
	spec.DeleteQuota.Info: {"DELETE /nodes/x?quota", quota},

	spec.PutPrefixQuota.Info:    {`PUT /prefix-quotas/queues/x- {"hard_count":9}`, prefixQuota},
	spec.DeletePrefixQuota.Info: {"DELETE /prefix-quotas/queues/x-", prefixQuota},
	spec.CreateSequence.Info:    {"POST /nodes/x?sequence=n-", node},
	spec.DeleteNode.Info:        {"DELETE /nodes/x", node},

	spec.PutConfig.Info:      {`PUT /config/x {"values":{"a":"new"}}`, configuration},
	spec.RollBackConfig.Info: {`POST /config/x/rollback {"version":1}`, configuration},
	spec.AddToCounter.Info:   {"POST /counters/x?add=1", number},
	spec.SetCounter.Info:     {"PUT /counters/x?value=5", number},
	spec.DeleteCounter.Info:  {"DELETE /counters/x", number},

	spec.CloseBarrier.Info: {"PUT /barriers/x", nothing},
	spec.LiftBarrier.Info:  {"DELETE /barriers/x", after("PUT /barriers/x")},
	spec.EnterBarrier.Info: {"POST /barriers/x/enter?count=1", nothing},
	spec.LeaveBarrier.Info: {"+POST /barriers/x/leave", entered},
	spec.SetLatch.Info:     {"PUT /latches/x?count=2", nothing},
	spec.CountDown.Info:    {"POST /latches/x", latch},
	spec.DeleteLatch.Info:  {"DELETE /latches/x", latch},
	spec.DeleteShards.Info: {"DELETE /shards/x", after(`PUT /nodes/shards/x?parents {"recipe":"shards","count":2}`)},

	spec.AcquireLock.Info:   {"POST /locks/x", nothing},
	spec.ReleaseLock.Info:   {"+DELETE /locks/x", locked},
	spec.BreakLock.Info:     {"DELETE /locks/x?force", locked},
	spec.StartCampaign.Info: {"POST /elections/x?candidate=a", nothing},
	spec.Resign.Info:        {"+DELETE /elections/x", leading},
	spec.BeginOnce.Info:     {"POST /once/x?every=1h", nothing},
	spec.EndOnce.Info:       {"+POST /once/x/end", running},
	spec.FailOnce.Info:      {"+POST /once/x/fail", running},

	spec.JoinGroup.Info:          {"PUT /groups/x/members/m", nothing},
	spec.LeaveGroup.Info:         {"+DELETE /groups/x/members/m", joined},
	spec.RegisterInstance.Info:   {"PUT " + instance + ` {"ttl":"1h","secret":"` + secret + `",` + address + "}", nothing},
	spec.UpdateInstance.Info:     {"+PATCH " + instance + ` {"status":"warning"}`, registered},
	spec.DeregisterInstance.Info: {"+DELETE " + instance, registered},

	spec.ConfigureQueue.Info:   {"PUT /queues/x?max_items=5", item},
	spec.DeleteQueue.Info:      {"DELETE /queues/x", item},
	spec.PushItem.Info:         {"POST /queues/x/items new", nothing},
	spec.ReceiveItem.Info:      {"POST /queues/x/receive", item},
	spec.SetItemAside.Info:     {"POST /queues/x/items/$id/set-aside", received},
	spec.CancelItem.Info:       {"POST /queues/x/items/$id/cancel", item},
	spec.AckItem.Info:          {"+DELETE /queues/x/items/$id?token=$token", received},
	spec.ReturnItem.Info:       {"+POST /queues/x/items/$id/return?token=$token", received},
	spec.ReleaseItem.Info:      {"+POST /queues/x/items/$id/release?token=$token", received},
	spec.FailItem.Info:         {"+POST /queues/x/items/$id/fail?token=$token", received},
	spec.DropFailedItem.Info:   {"DELETE /queues/x/failed/$id", failed},
	spec.ReturnFailedItem.Info: {"POST /queues/x/failed/$id/return", failed},

	spec.OfSessions.Open.Info:   {`POST /sessions {"ttl":"1h","secret":"` + secret + `"}`, sessions},
	spec.OfSessions.Update.Info: {`+PATCH /sessions/$session {"ttl":"1h"}`, sessions.then(`+PATCH /sessions/$session {"ttl":"2h"}`)},
	spec.OfSessions.Close.Info:  {"DELETE /sessions/$session", sessions},
	spec.OfLeases.Open.Info:     {`POST /leases {"ttl":"1h","secret":"` + secret + `"}`, sessions},
	spec.OfLeases.Update.Info:   {`+PATCH /leases/$session {"ttl":"1h"}`, sessions.then(`+PATCH /leases/$session {"ttl":"2h"}`)},
	spec.OfLeases.Close.Info:    {"DELETE /leases/$session", sessions},

	spec.PutAccount.Info:       {"PUT /accounts/y", account},
	spec.LimitAccount.Info:     {"PATCH /accounts/x?sessions=5", account},
	spec.DeleteAccount.Info:    {"DELETE /accounts/x", account},
	spec.PutToken.Info:         {`PUT /accounts/x/tokens/t {"token":"` + spec.NewToken() + `"}`, account},
	spec.DeleteToken.Info:      {"DELETE /accounts/x/tokens/t", account.then("PUT /accounts/x/tokens/t")},
	spec.PutRule.Info:          {"PUT /rules/x {" + someACL + "}", rule.then("DELETE /rules/x")},
	spec.DeleteRule.Info:       {"DELETE /rules/x", rule},
	spec.DeletePrefixRule.Info: {"DELETE /rules/locks/x-?prefix", rule.then("PUT /rules/locks/x-?prefix {" + someACL + "}")},
	spec.SetLimits.Info:        {`PUT /cluster/limits {"changed_nodes":60000}`, nothing.about("/cluster/limits")},
}

var otherRoutes = []*spec.Info{
	// See operationWrites.
	spec.RunTxn.Info,

	// These only check their token.
	spec.RenewLock.Info, spec.RenewTerm.Info, spec.PassFence.Info,
	spec.OfSessions.KeepAlive.Info, spec.OfLeases.KeepAlive.Info,

	// These take only a key, and need more members, a journal or a waiting client. Package api has
	// their tests: TestEachHeaderOfEachRoute and TestForceWithKey.
	spec.PutMember.Info, spec.DeleteMember.Info, spec.ClearHistory.Info, spec.TransferElection.Info,
}

// guardNames has the names of guards: of headers in package spec, of parameters, and of flags.
var guardNames = map[string]kind{
	"fencingToken": fence, "--fence": fence,
	"token": grant, "term": grant, "--token": grant, "--term": grant,
	"ifTag": etag, "if_match": etag, "--if-match": etag,
	"version": version, "--if-version": version, "--if-aversion": version,
	"idempotencyKey": key, "--idempotency-key": key,
	"ttl": ttl, "--ttl": ttl,
}

// guardsAmong returns the guards among some names, and the name of each.
func guardsAmong(names []string) (kinds []kind, nameOf map[kind]string) {
	nameOf = map[kind]string{}
	for _, name := range names {
		if k, ok := guardNames[name]; ok {
			kinds, nameOf[k] = append(kinds, k), name
		}
	}
	return kinds, nameOf
}

func routeWrites(t *testing.T) (all []write) {
	for _, r := range spec.All() {
		names := slices.Clone(r.Headers.Request)
		for _, f := range r.In {
			if f.InQuery() || f.Name == "ttl" {
				names = append(names, f.Name)
			}
		}
		kinds, nameOf := guardsAmong(names)
		if r.Method == http.MethodGet || len(kinds) == 0 || slices.Contains(otherRoutes, r) {
			continue
		}

		name := strings.TrimSpace(r.Method + " " + r.Path + " " + r.Switch)
		s, ok := routes[r]
		if !ok {
			t.Errorf("%s has no row in routes", name)
			continue
		}

		send := func(c *writer, g guard) error { return c.request(s.text, nameOf[g.kind], g) }
		x := write{name: name, kinds: kinds, scene: s.scene, send: send}
		if r == spec.RegisterInstance.Info {
			// Its key stands for the lease. A retry completes the registration in that lease.
			x.except = []string{"key repeated", "key raced"}
		}
		if r == spec.PutNode.Info {
			all = append(all, x.asUpsert()...)
		} else {
			all = append(all, x)
		}
	}
	return all
}

// Some programs send every header, also those that they don't use.
func TestEmptyETagBesideCondition(t *testing.T) {
	inWorld(t, write{}, func(w *world) {
		w.check(errOf(w.first.http("PUT /nodes/x", http.Header{"If-Match": {""}, "If-None-Match": {"*"}})))
		w.check(errOf(w.first.http("PUT /nodes/x?version=0", http.Header{"If-Match": {""}})))
	})
}

// asUpsert returns a row for an existing node, and one for a new node.
func (x write) asUpsert() []write {
	without := func(kinds ...kind) []kind {
		return slices.DeleteFunc(slices.Clone(x.kinds), func(k kind) bool { return slices.Contains(kinds, k) })
	}

	set, create := x, x
	set.kinds = without(ttl)
	create.name += " of a new node"
	create.kinds, create.scene = without(etag, version), noNode
	return []write{set, create}
}

// request sends an HTTP request with a guard. param is its name, unless it is a header.
func (c *writer) request(line, param string, g guard) error {
	h := http.Header{}
	switch {
	case g.kind == fence:
		h.Set("Coord-Fencing-Token", g.value)
	case g.kind == key:
		h.Set("Idempotency-Key", g.value)
	case g.kind == etag && g.value == "":
		h.Set("If-Match", "")
	case g.kind == etag:
		h.Set("If-Match", `"`+g.value+`"`)
	case strings.Contains(line, "$token"):
		line = strings.Replace(line, "$token", g.value, 1)
	case strings.Contains(line, `"ttl":"1h"`):
		line = strings.Replace(line, "1h", g.value, 1)
	default:
		words := strings.SplitN(line, " ", 3)
		path, query, _ := strings.Cut(words[1], "?")
		words[1] = fmt.Sprintf("%s?%s&%s=%s", path, query, param, g.value)
		line = strings.Join(words, " ")
	}

	_, err := c.http(line, h)
	return err
}
