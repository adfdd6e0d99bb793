package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/test/testenv"
	"github.com/coord-kv/coord/watch"
)

// secure gives the member at url the administrator ops, whose token commands then use.
func secure(t *testing.T, url string) {
	t.Setenv("COORD_ENDPOINTS", url)
	t.Setenv("COORD_TOKEN", outputOf(t, "accounts add ops"))
	outputOf(t, "rules set / ops=admin")
}

// as runs commands with another token.
func as(t *testing.T, token string, lines ...string) {
	t.Helper()
	defer t.Setenv("COORD_TOKEN", os.Getenv("COORD_TOKEN"))
	t.Setenv("COORD_TOKEN", token)
	for _, line := range lines {
		outputOf(t, line)
	}
}

func expectParts(t *testing.T, line string, code int, parts ...string) result {
	t.Helper()
	r := execute(t.Context(), "", words(line)...)
	for _, part := range parts {
		if r.code != code || !strings.Contains(r.out+r.err, part) {
			t.Errorf("coord %s: got\n%swant exit code %d and %q", line, r.show(), code, part)
		}
	}
	return r
}

// teamParts returns the rules, quotas, accounts and sessions, without what a failed command adds.
func teamParts(t *testing.T) string {
	var l spec.Accounts
	json.Unmarshal([]byte(outputOf(t, "accounts ls -o json")), &l)
	all := outputOf(t, "rules ls") + outputOf(t, "quotas ls") + outputOf(t, "sessions ls -o raw")
	for _, x := range l.Accounts {
		all += fmt.Sprintln(x.Name, x.Rate, x.Tokens)
		for _, g := range x.Limits.Gauges() {
			all += fmt.Sprintln(g.Name, g.Limit)
		}
	}
	return all
}

// interrupted runs a command that is cancelled at its write number n, which takes effect but gets
// no response. It reports whether the command had so many writes.
func interrupted(t *testing.T, line string, n int32) (result, bool) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	target, _ := url.Parse(os.Getenv("COORD_ENDPOINTS"))
	proxy := httputil.NewSingleHostReverseProxy(target)
	var writes atomic.Int32
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet || writes.Add(1) < n {
			proxy.ServeHTTP(w, r)
			return
		}
		proxy.ServeHTTP(httptest.NewRecorder(), r)
		cancel()
		w.WriteHeader(http.StatusBadGateway)
	}))
	defer front.Close()

	r := execute(ctx, "", append(words(line), "-e", front.URL)...)
	return r, writes.Load() >= n
}

// TestTeamsInterrupted: after an interruption at any write, a second run has the result of one
// whole run.
func TestTeamsInterrupted(t *testing.T) {
	secure(t, startMember(t))
	outputOf(t, "teams add bank")
	outputOf(t, "rules set /services bank=read")
	without := teamParts(t)
	outputOf(t, "teams add shop")
	with := teamParts(t)
	outputOf(t, "teams rm shop -y")

	stride := int32(1)
	if testenv.Sample(t) {
		stride = 10
	}
	for n, more := int32(1), true; more; n += stride {
		first, cutAdd := interrupted(t, "teams add shop", n)
		if cutAdd && (first.code == 0 || first.out != "" || !strings.Contains(first.err, "run the same command again")) {
			t.Fatalf("add, interrupted at write %d: got\n%swant no token, and the advice to run it again", n, first.show())
		}

		second := succeed(t, "", "teams", "add", "shop")
		token := strings.TrimSpace(first.out + second.out)
		if got := teamParts(t); got != with {
			t.Fatalf("add, interrupted at write %d and run again: got\n%s\nwant\n%s", n, got, with)
		}
		if token == "" { // only the response to the last write was lost
			if !cutAdd || !strings.Contains(second.err, "coord accounts token add shop") {
				t.Fatalf("add, interrupted at write %d and run again: got\n%swant a token, or the way to one", n, second.show())
			}
			token = outputOf(t, "accounts token add shop")
		}

		as(t, token, "queues push shop-jobs a", "set /shop/key value", "leases grant --ttl 1h")
		outputOf(t, "rules set /shop shop=write bank=write")
		for _, dir := range rulekey.RecipeDirs {
			outputOf(t, "rules set /"+dir+"/shop- --prefix shop=write bank=write")
		}
		outputOf(t, "rules set /queues/shop-jobs shop=write bank=write")
		_, cutRemoval := interrupted(t, "teams rm shop -y", n)
		execute(t.Context(), "", "teams", "rm", "shop", "-y") // it finds no team if the last write has arrived
		if got := teamParts(t) + outputOf(t, "ls -R /"); !strings.HasPrefix(got, without) || strings.Contains(got, "shop") {
			t.Fatalf("rm, interrupted at write %d and run again: got\n%s\nwant\n%s", n, got, without)
		}
		more = cutAdd || cutRemoval
	}
}

// TestTeamsSpareOthersData: a grant on a prefix doesn't make its account the owner of that name.
func TestTeamsSpareOthersData(t *testing.T) {
	secure(t, startMember(t))
	outputOf(t, "accounts add search")
	outputOf(t, "accounts add core")
	outputOf(t, "rules set /services/search- --prefix core=write search=read")
	outputOf(t, "set -p /search/secret x")

	expectParts(t, "teams add search", 4, "the name is in use")
	expectParts(t, "teams rm search -y", 3, "there is no such team")

	outputOf(t, "rules set /queues/search- --prefix core=write search=write")
	expectParts(t, "teams rm search -y", 3, "there is no such team")

	outputOf(t, "accounts add contractor")
	outputOf(t, "rules set /config/app- --prefix contractor=write")
	outputOf(t, "accounts rm contractor")
	expectParts(t, "teams rm app -y", 3, "there is no such team")

	outputOf(t, "rules set /core core=write")
	outputOf(t, "set -p /core/key x")
	expectParts(t, "teams rm core -y", 3, "there is no such team")

	outputOf(t, "config set search-db password=x")
	outputOf(t, "rules set /search core=write search=write")
	expectParts(t, "teams add search", 0, "has /config/search-db; check that this belongs to search")
}

func TestTeamsRemoveAllThatTheirRulesProtect(t *testing.T) {
	secure(t, startMember(t))
	token := outputOf(t, "teams add shop")
	outputOf(t, "accounts add shop-worker")
	outputOf(t, "rules set /queues/shop-worker- --prefix shop-worker=write")
	outputOf(t, "queues push shop-worker-jobs a")
	as(t, token, "config set shop-worker-prod password=x")

	expectParts(t, "teams rm shop -y", 0, "/config/shop-worker-prod")
	expectParts(t, "get /config/shop-worker-prod", 3, "/config/shop-worker-prod")
	expectParts(t, "queues ls", 0, "shop-worker-jobs")
	expectParts(t, "rules ls", 0, "/queues/shop-worker-")
}

// TestTeamsSpareTeamWithoutAccount: removing an account doesn't give its data to an outer team.
func TestTeamsSpareTeamWithoutAccount(t *testing.T) {
	secure(t, startMember(t))
	token := outputOf(t, "teams add shop")
	as(t, token, "queues push shop-jobs a")
	outputOf(t, "accounts add shop-eu")
	outputOf(t, "rules set /shop-eu shop-eu=write")
	outputOf(t, "rules set /queues/shop-eu- --prefix shop-eu=write")
	outputOf(t, "queues push shop-eu-jobs a")
	outputOf(t, "accounts rm shop-eu")

	expectParts(t, "teams rm shop -y", 0, "/queues/shop-jobs", "the names that begin with shop-eu- stay")
	expectParts(t, "queues ls", 0, "shop-eu-jobs")
	expectParts(t, "rules ls", 0, "/queues/shop-eu-")

	expectParts(t, "teams rm shop-eu -y", 0, "/queues/shop-eu-jobs")
}

// TestTeamsSpareRecipesOfOthers: the nearest rule of a whole recipe says whose it is, also if the
// team's account is gone.
func TestTeamsSpareRecipesOfOthers(t *testing.T) {
	for _, first := range []string{"whoami", "accounts rm shop"} {
		t.Run(first, func(t *testing.T) {
			secure(t, startMember(t))
			outputOf(t, "teams add shop")
			as(t, os.Getenv("COORD_TOKEN"),
				"accounts add bank",
				"rules set /queues/shop-refunds bank=write",
				"rules set /queues/shop- bank=write", // a recipe that has the prefix as its name
				"rules set /queues/shop-b- --prefix bank=write",
				"quotas set /queues/shop-b- --prefix --hard-count 99",
				"rules set /queues/shop-b-gone shop=write",
				"rules set /queues/shop-gone/items bank=read",
				"rules set /queues/shop-open-gone anyone=write",
				"rules set /shop/gone bank=write",
				"set -p /shop/gone x", "set -p /history/queues/shop-refunds x", "set -p /history/queues/shop-gone x",
				"queues push shop-refunds a", "queues push shop- a", "queues push shop-b-jobs a",
				"queues push shop-b-gone a", "queues push shop-gone a", "queues push shop-open-gone a",
				first)

			expectParts(t, "teams rm shop -y", 0, "/queues/shop-refunds stays, because its rule names only others: bank=write")
			expectParts(t, "ls -R /", 0, "/queues/shop-refunds/items/", "/queues/shop-/items/", "/queues/shop-b-jobs/items/", "/history/queues/shop-refunds")
			expectParts(t, "rules ls", 0, "/queues/shop-refunds", "/queues/shop-b-")
			expectParts(t, "quotas ls", 0, "/queues/shop-b-")
			if left := teamParts(t) + outputOf(t, "ls -R /"); strings.Contains(left, "gone") || strings.Contains(left, "/queues/shop- (prefix)") {
				t.Errorf("parts of the team are left:\n%s", left)
			}

			expectParts(t, "teams add shop", 4, "the name is in use")
		})
	}
}

// TestTeamsTargets: the rules decide between an error and an empty list, and the instances don't.
func TestTeamsTargets(t *testing.T) {
	secure(t, startMember(t))
	token := outputOf(t, "accounts add prometheus")
	for _, test := range []struct {
		rule, grant string
		want        int
	}{
		{"/app", "read", 403},
		{"/services/web", "cdw", 403},
		{"/services/web/one", "read", 403},
		{"/services/web", "read", 200},
		{"/services/shop- --prefix", "read", 200},
		{"/services", "read", 200},
	} {
		outputOf(t, "rules set "+test.rule+" prometheus="+test.grant)
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, os.Getenv("COORD_ENDPOINTS")+"/v1/targets", nil)
		req.Header.Set("Authorization", "Bearer "+token)
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
		if res.StatusCode != test.want {
			t.Errorf("with %s on %s, GET /v1/targets has the status %d; want %d", test.grant, test.rule, res.StatusCode, test.want)
		}
		outputOf(t, "rules rm "+test.rule)
	}
}

func TestTeamsRemoveFrozenTeam(t *testing.T) {
	secure(t, startMember(t))
	outputOf(t, "teams add shop")
	outputOf(t, "rules set /shop shop=read")
	for _, dir := range rulekey.RecipeDirs {
		outputOf(t, "rules set /"+dir+"/shop- --prefix shop=read")
	}
	expectParts(t, "teams rm shop -y", 0, "the team shop is removed")
}

func TestTeamsRemoveLargeData(t *testing.T) {
	secure(t, startMember(t))
	outputOf(t, "teams add shop")
	var ops []string
	create := func(path string) { ops = append(ops, `{"op":"create","path":"`+path+`","parents":true}`) }
	for i := range 1100 { // more than a page
		create(fmt.Sprintf("/counters/shop-%d", i))
	}
	for i := range 300 {
		create(fmt.Sprintf("/shop/big/%d", i))
	}
	for _, other := range []string{"shop", "shop+", "shop.", "shopping-1"} {
		create("/counters/" + other)
	}
	for ; len(ops) > 0; ops = ops[min(500, len(ops)):] {
		succeed(t, `{"ops":[`+strings.Join(ops[:min(500, len(ops))], ",")+`]}`, "txn", "-f", "-")
	}
	outputOf(t, "limits changed_nodes=100")

	expectParts(t, "teams rm shop -y", 0, "and 1090 more", "removed, with 1404 nodes")
	if got, want := outputOf(t, "ls /counters -o raw"), "shop\nshop+\nshop.\nshopping-1"; got != want {
		t.Errorf("the remaining counters are %q, want %q", got, want)
	}
}

// TestTeamsSpareRunningTeam: a second add sets nothing that would stop a team at once.
func TestTeamsSpareRunningTeam(t *testing.T) {
	secure(t, startMember(t))
	token := outputOf(t, "teams add shop")
	outputOf(t, "accounts set shop --rate 0 --sessions 0 --connections 0 --byte-rate 0")
	outputOf(t, "quotas rm /counters/shop- --prefix")
	outputOf(t, "quotas rm /queues/shop- --prefix")
	for _, name := range []string{"a", "b"} {
		succeed(t, strings.Repeat("x", 600_000), "set", "-p", "/counters/shop-"+name, "-")
	}

	client, err := coord.New(coord.WithToken(token))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	var leases errgroup.Group
	leases.SetLimit(16)
	for range 501 {
		leases.Go(func() error {
			_, _, err := coord.Ask(t.Context(), client, command.WithoutKey(spec.OfLeases.Open), &spec.OpenSession{TTL: time.Hour})
			return err
		})
	}
	if err := leases.Wait(); err != nil {
		t.Fatal(err)
	}

	expectParts(t, "teams add shop", 0, "added: 2 limits and 1 quota", "shop has no rate, and gets none",
		"gets no sessions limit, because it already uses 501; choose one: coord accounts set shop --sessions 1503",
		"already has 2 nodes with 1.1 MiB; choose one: coord quotas set /counters/shop- --prefix --hard-count 10000 --hard-bytes 3MiB")
	as(t, token, "counters add shop-new 1")
}

func TestTeamsWarnOfMaxData(t *testing.T) {
	url, _ := serveMember(t, watch.Limits{}, func(c *member.Config) { c.Replica.MaxData = 200 << 20 })
	secure(t, url)
	if r := succeed(t, "", "teams", "add", "shop", "-q"); r.err != "" {
		t.Errorf("the first team fits, but add says: %s", r.err)
	}
	expectParts(t, "teams add bank -q", 0, "the quotas of 2 teams allow about 237 MiB, but max-data is 200 MiB")
}

func TestTeamsCantBench(t *testing.T) {
	secure(t, startMember(t))
	t.Setenv("COORD_TOKEN", outputOf(t, "teams add shop"))
	expectParts(t, "bench write", 5, "measure a test cluster")
}

// TestTeamsKeepCaller: an address makes the team's token that of an administrator.
func TestTeamsKeepCaller(t *testing.T) {
	secure(t, startMember(t))
	token := outputOf(t, "teams add shop")
	outputOf(t, "rules set / ops=admin ip:127.0.0.1=admin")
	t.Setenv("COORD_TOKEN", token)
	expectParts(t, "teams rm shop -y", 4, "this command uses the team's own token")
}
