package e2e

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/test/testenv"
)

// teams is a member at which shop and bank have the prefixes of their names.
type teams struct {
	*process
	t      *testing.T
	tokens map[string]string
}

// expect runs a command as a team.
func (m *teams) expect(team string, code int, output, command string) {
	m.t.Helper()
	env := []string{"COORD_TOKEN=" + m.tokens[team], "COORD_ENDPOINTS=" + m.http}
	expectOutput(m.t, code, output, env, append([]string{binary}, strings.Fields(command)...)...)
}

// seesOnlyItsOwn checks what shop gets from each URL.
func (m *teams) seesOnlyItsOwn(urls ...string) {
	m.t.Helper()
	for _, url := range urls {
		body, _ := m.must(m.t, "GET", url, "", bearer(m.tokens["shop"]))
		if !strings.Contains(body, "shop-") || strings.Contains(body, "bank-") {
			m.t.Errorf("GET %s as shop = %s, want its own names and none of bank", url, body)
		}
	}
}

// TestPrefixRules: two teams create what they need, and stay apart on every port, in the past,
// and after a restore. TestRights in package api has each route.
func TestPrefixRules(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dnsAddr := testenv.FreeAddr(t)
	env := []string{"COORD_DNS_LISTEN=" + dnsAddr, "COORD_JOURNAL_SIZE=64MiB", smallSegments}
	c := (&cluster{t: t, env: env, prepare: withZooKeeperPort(t)}).startMembers(t, 1)
	m := &teams{c.members[0], t, map[string]string{}}
	m.admin(t, "accounts", "add", "ops")
	m.admin(t, "rules", "set", "/", "ops=admin")

	for _, team := range []string{"shop", "bank"} {
		m.tokens[team] = m.admin(t, "accounts", "add", team)
		for _, dir := range []string{"/queues/", "/locks/", "/config/", "/services/", "/groups/"} {
			m.admin(t, "rules", "set", dir+team+"-", "--prefix", team+"=write")
		}

		token := bearer(m.tokens[team])
		m.expect(team, 0, "held", "lock "+team+"-cron -- echo held")
		m.must(t, "POST", "/v1/locks/"+team+"-db?ttl=1h", "", token)
		m.must(t, "POST", "/v1/queues/"+team+"-jobs/items", "job", token)
		m.must(t, "PUT", "/v1/config/"+team+"-web", `{"values":{"k":"first"}}`, token)
		m.must(t, "PUT", "/v1/services/"+team+"-web/instances/a", `{"ttl":"1h","address":"10.0.0.1","port":80}`, token)
	}

	m.expect("shop", 125, "denied", "lock bank-cron -- true")
	m.expect("shop", 125, "denied", "lock shopping -- true")
	m.seesOnlyItsOwn("/v1/queues", "/v1/locks", "/v1/config", "/v1/services", "/v1/quotas",
		"/v1/watch/?recursive&since=0", "/v1/watch/queues?recursive&since=0", "/v1/watch/history?recursive&since=0")
	m.checkZooKeeperPort()
	m.checkDNS(dnsAddr)
	m.checkHistory()

	file := filepath.Join(t.TempDir(), "backup")
	rules := m.admin(t, "rules", "ls")
	m.admin(t, "backup", file)
	m.terminate()
	if record := `"path":"/queues/shop-","detail":"prefix user:shop=cdrw"`; !strings.Contains(m.log.String(), record) {
		t.Errorf("the audit log lacks %s", record)
	}

	m.restoreFrom(t, file)
	c.start(m.process)
	c.waitReady(m.process)
	if got := m.admin(t, "rules", "ls"); got != rules {
		t.Errorf("the rules after the restore:\n%s\nwant:\n%s", got, rules)
	}
	m.seesOnlyItsOwn("/v1/queues", "/v1/config")
}

func (m *teams) checkZooKeeperPort() {
	t := m.t
	zk := m.connectZK(t, withoutPings)
	callZK(t, zk, jute.OpAuth, jute.AppendString(jute.AppendString(jute.AppendInt(nil, 0), "digest"), "shop:"+m.tokens["shop"]))

	// Libraries ask for each ancestor first. This one doesn't exist yet.
	callZK(t, zk, jute.OpExists, zkRead("/groups", false))
	callZK(t, zk, jute.OpCreate, zkCreate("/groups/shop-zk", jute.Persistent))
	for _, path := range []string{"/config/bank-web", "/config/bank-missing", "/config"} {
		if reply, _, err := zk.Call(jute.OpGetData, zkRead(path, false)); err != nil || reply.Code != jute.NoAuth {
			t.Errorf("getData(%s) as shop = code %d, %v; want NoAuth", path, reply.Code, err)
		}
	}

	const recursive = 1
	callZK(t, zk, jute.OpAddWatch, jute.AppendInt(zkPath("/groups"), recursive))
	m.expect("bank", 0, "", "create /groups/bank-new")
	m.expect("shop", 0, "", "create /groups/shop-new")
	_, events := callZK(t, zk, jute.OpExists, zkRead("/groups/shop-new", false))
	if want := []string{zkEvent(jute.NodeCreated, "/groups/shop-new")}; !slices.Equal(events, want) {
		t.Errorf("a recursive watch of shop got %q, want %q", events, want)
	}
}

func (m *teams) checkDNS(addr string) {
	expect := func(service string, want int) {
		client := &dns.Client{Net: "tcp", Timeout: slowest}
		got, _, err := client.Exchange(new(dns.Msg).SetQuestion(service+".service.coord.", dns.TypeA), addr)
		if err != nil || got.Rcode != want || (len(got.Answer) > 0) != (want == dns.RcodeSuccess) {
			m.t.Errorf("looking up %s = %v, %v; want %s", service, got, err, dns.RcodeToString[want])
		}
	}

	expect("shop-web", dns.RcodeRefused)
	m.admin(m.t, "rules", "set", "/services/shop-", "--prefix", "shop=write", "anyone=read")
	expect("shop-web", dns.RcodeSuccess)
	expect("SHOP-Web", dns.RcodeSuccess)
	expect("shop-missing", dns.RcodeNameError)
	expect("bank-web", dns.RcodeRefused)
}

func (m *teams) checkHistory() {
	_, header := m.must(m.t, "GET", "/v1/config/shop-web", "", bearer(m.tokens["shop"]))
	before := header.Get("Coord-Zxid")
	m.expect("shop", 0, "", "rm -R /config/shop-web")

	m.expect("shop", 6, "denied", "history /config/shop-web")
	for team := range m.tokens {
		m.admin(m.t, "rules", "set", "/config/"+team+"-", "--prefix", team+"=admin")
	}
	m.expect("bank", 6, "denied", "history /config/shop-web")
	m.expect("bank", 6, "denied", "undo /config/shop-web --yes --to "+before)
	m.expect("shop", 0, "deleted", "history /config/shop-web")
	m.expect("shop", 0, "", "undo /config/shop-web --yes --to "+before)
	m.expect("shop", 0, "first", "config get shop-web k")
}
