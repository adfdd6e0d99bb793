package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/op"
)

// TestDemandChangesNothing: a member that tries requests decides all later ones like a member that doesn't.
func TestDemandChangesNothing(t *testing.T) {
	seen := map[limits.Purpose]bool{}
	for seed := range uint64(20) {
		trying, plain := initial(), initial()
		g := newGenerator(seed)
		for range 100 {
			g.look(plain)
			b := g.batch(3)
			for _, r := range b.Requests {
				seen[trying.demand(r).Purpose] = true
			}
			got, want := trying.Apply(b), plain.Apply(b)
			if eventLines(got.Events) != eventLines(want.Events) || trying.Digest() != plain.Digest() || trying.Size() != plain.Size() {
				t.Fatalf("seed %d: after trials, a batch has the events\n%s\nand another state than without them:\n%s",
					seed, eventLines(got.Events), eventLines(want.Events))
			}
		}
		audit(t, trying)
	}
	if !seen[limits.Adds] || !seen[limits.Inspects] || !seen[limits.Connects] || !seen[limits.Frees] {
		t.Errorf("the random requests had only the purposes %v", seen)
	}
}

// play applies requests in the notation of a scenario, which must succeed.
func (s *scenario) play(lines ...string) {
	for _, line := range lines {
		r := s.parse(line)
		res := s.m.Apply(&op.Batch{Requests: []*op.Request{r}}).Results[0]
		if res.Err != nil {
			s.t.Fatalf("the request %q has failed: %v", line, res.Err)
		}
		s.remember(r.Op, &res)
	}
}

func newScenario(t *testing.T, lines ...string) *scenario {
	s := &scenario{t: t, m: initial(), zxids: map[string]uint64{}}
	s.play("set_level level=6", "open_session name=a")
	s.play(lines...)
	return s
}

func TestDemand(t *testing.T) {
	s := newScenario(t, "key=p/1 create /a 12345", "session=@a create /e kind=ephemeral", "create /q/items/n- sequence=1 parents=1")
	for line, want := range map[string]limits.Demand{
		"set /a 1234":                                   {Purpose: limits.Frees},
		"set /a 54321":                                  {Purpose: limits.Adds},
		"key=p/3 set /a 54321":                          {Purpose: limits.Adds, Grows: true},
		"set_acl /a acl=rwcda+digest:ann:h":             {Purpose: limits.Adds, Grows: true},
		"set /a 123456":                                 {Purpose: limits.Adds, Grows: true},
		"key=p/1 create /a 12345":                       {Purpose: limits.Frees},
		"txn then delete /a; create /b 12345":           {Purpose: limits.Frees},
		"txn then set_quota /a count=1":                 {Purpose: limits.Frees},
		"txn then":                                      {Purpose: limits.Inspects},
		"create /a":                                     {Purpose: limits.Inspects},
		"key=p/2 create /a":                             {Purpose: limits.Inspects, Grows: true},
		"create /a big=9000":                            {Purpose: limits.Adds, Grows: true},
		"create /none/b big=9000":                       {Purpose: limits.Inspects},
		"txn then delete /e; create /b note":            {Purpose: limits.Finishes, Grows: true},
		"txn then delete /a; create /b 123456":          {Purpose: limits.Adds, Grows: true},
		"txn if check /a then delete /a else create /b": {Purpose: limits.Frees},
		"txn if check /b then delete /a else create /b": {Purpose: limits.Adds, Grows: true},
		"session=@a create /q/taken/n-0000000000 kind=ephemeral parents=1": {Purpose: limits.Receives, Grows: true},
	} {
		if got := s.m.demand(s.parse(line)); got != want {
			t.Errorf("%s: demand = %+v, want %+v", line, got, want)
		}
	}
}

// TestRecordsAreBounded: a holder can't use the records of its lock to exceed a quota without end.
func TestRecordsAreBounded(t *testing.T) {
	s := newScenario(t, "session=@a create /locks/l/lock- kind=ephemeral sequence=1 parents=1", "set_quota / count=1")
	const record = "create /history/locks/l/t- kind=ttl ttl=1h sequence=1 parents=1"
	for range maxRecords {
		s.play(record)
	}
	if res := s.m.Apply(&op.Batch{Requests: []*op.Request{s.parse(record)}}).Results[0]; res.Err == nil {
		t.Errorf("record %d of a lock was accepted above the quota", maxRecords+1)
	}
}

func TestLargest(t *testing.T) {
	for _, test := range []struct {
		lines []string
		want  string
	}{
		{[]string{"create /app/cache/a big=200000 parents=1", "create /app/cache/b big=200000"}, "The largest part (0.4 MiB) is /app/cache: " +
			"if it is a backlog, start its consumers; otherwise list it with coord ls /app/cache, and delete what is no longer needed"},
		{[]string{"create /queues/q/items/99-1 big=200000 parents=1", "session=@a create /queues/q/claims/99-1 kind=ephemeral parents=1"},
			"The largest part (0.2 MiB) is the backlog of the queue q: start its workers, which can still receive items"},
		{[]string{"create /queues/q/items/99-1 big=200000 parents=1", "create /queues/q/claims/due-1 kind=ttl ttl=1h parents=1"},
			"The largest part (0.2 MiB) is the delayed items of the queue q: workers get them only when they are due; have the limit raised, " +
				"or list them with coord queues show q, and delete some with coord queues cancel q ID"},
		{[]string{"create /config/shop/.history/1 big=200000 parents=1"}, "The largest part (0.2 MiB) is the versions of the configuration shop: " +
			"unless you need a rollback, coord rm -R /config/shop/.history deletes them, and keeps the values"},
		{[]string{"session=@a create /services/web/1 big=200000 kind=ephemeral parents=1"}, "The largest part (0.2 MiB) is the ephemeral nodes " +
			"in /services/web: they end with their sessions; " + limits.EndSessions},
		{[]string{"create /secret big=200000 acl=r+digest:ann:h"}, limits.Use{Path: op.Root}.String()},
		{[]string{"create /$(x) big=200000"}, limits.Use{Path: op.Root}.String()},
	} {
		if got := fmt.Sprint(newScenario(t, test.lines...).m.View().Largest(nil)); got != test.want {
			t.Errorf("after %q:\ngot  %s\nwant %s", test.lines, got, test.want)
		}
	}
}

// TestLargestForTeam: a team learns the name of its own queue, although it can't list the directories above it.
func TestLargestForTeam(t *testing.T) {
	s := newScenario(t, "create /queues/invoices/items/99-1 big=200000 parents=1", "create /secret acl=c+world:anyone",
		"as=super set_rule / acl=rwcda+x509:ops", "as=super set_rule /queues/invoices acl=rwcd+x509:billing",
		"as=super set_rule /secret acl=rwcd+x509:shop")
	largest := func(team string) string { return s.m.View().Largest([]op.Identity{{Scheme: "x509", ID: team}}).Path }
	if billing, shop := largest("billing"), largest("shop"); billing != "/queues/invoices" || shop != op.Root {
		t.Errorf("the queue's team learns %q, and another team %q; want the queue and the root", billing, shop)
	}
	s.play("as=super create /secret/plan big=900000")
	if got := largest("shop"); got != op.Root {
		t.Errorf("a team learns %q, although an ACL keeps it from listing the parent", got)
	}
}

// TestQuotaAdviceSuitsCaller: the advice names no command that the caller may not run.
func TestQuotaAdviceSuitsCaller(t *testing.T) {
	s := newScenario(t, "session=@a create /shop/1 big=200 kind=ephemeral parents=1",
		"as=super set_rule / acl=rwcda+x509:ops", "as=super set_rule /shop acl=rwcd+x509:shop")
	for caller, want := range map[string]string{"ops": limits.EndSessions, "shop": limits.StopPrograms} {
		got := s.m.View().LargestIn("/shop", false, []op.Identity{{Scheme: "x509", ID: caller}}).String()
		if !strings.HasSuffix(got, want) {
			t.Errorf("%s gets the advice %q; want %q", caller, got, want)
		}
	}

	s.play("as=super create /shop/hidden big=9000 acl=c+world:anyone")
	if got := s.m.View().LargestIn("/shop/hidden", false, []op.Identity{{Scheme: "x509", ID: "shop"}}).String(); strings.Contains(got, "coord ") {
		t.Errorf("for a node that it may not list, a team gets the advice %q; want no command", got)
	}
}
