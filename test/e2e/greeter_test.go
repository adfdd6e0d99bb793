package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

// greeter starts instances of the example in docs/examples/service.
type greeter struct {
	t           *testing.T
	dir, binary string
	env         []string
}

func newGreeter(t *testing.T, env ...string) *greeter {
	dir := t.TempDir()
	g := &greeter{t, dir, filepath.Join(dir, "service"), env}
	if err := testenv.Build("docs/examples/service", g.binary); err != nil {
		t.Fatal(err)
	}
	return g
}

// start starts an instance with a long TTL, unless the flags say otherwise.
func (g *greeter) start(flags ...string) *program {
	common := []string{
		"-fallback", filepath.Join(g.dir, "fallback"), "-database", filepath.Join(g.dir, "reports"), "-wait", slowest.String(), "-ttl", "5m",
	}
	return run(g.t, g.env, g.binary, append(common, flags...)...)
}

func addressOf(instance *program) string {
	_, addr, _ := strings.Cut(instance.says("listening"), "address=")
	return addr
}

// TestServiceExample: the example serves during an outage that is longer than its session, and a second instance starts then.
// Afterwards both are registered and follow the configuration, and one leads.
func TestServiceExample(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	member := c.members[0]
	g := newGreeter(t, "COORD_ENDPOINTS=http://"+member.http)
	greet := func(text string) {
		member.must(t, "PUT", "/v1/config/greeter", `{"values":{"greeting":"`+text+`"}}`, nil)
	}
	greet("before")
	a := g.start("-ttl", "4s")
	atA := addressOf(a)
	a.says("is registered")

	member.kill()
	a.says("not registered", "session_expired")
	serves(t, atA, "/", "before")
	b := g.start("-wait", "10ms")
	b.says("started from the local file", "version 1")
	atB := addressOf(b)
	serves(t, atB, "/", "before")

	c.start(member)
	a.says("is registered")
	b.says("is registered")
	serves(t, member.http, "/v1/services/greeter", `"`+atA+`"`, `"`+atB+`"`)
	greet("after")
	serves(t, atA, "/", "after")
	serves(t, atB, "/", "after")
	g.reports(filepath.Join(g.dir, "reports"), "")
}

// reports waits until the database has a line that ends with the text.
func (g *greeter) reports(database, text string) {
	g.t.Helper()
	pollUntil(g.t, "a report with "+text, func() bool {
		all, _ := os.ReadFile(database)
		return strings.Contains(string(all), text+"\n")
	})
}

// shutdownWait is how long the Go client waits for the member after its context has ended. A stalled machine can take longer.
const shutdownWait = 500 * time.Millisecond

// closeSessions closes all sessions.
func (p *process) closeSessions(t *testing.T, token string) {
	t.Helper()
	text, _ := p.must(t, "GET", "/v1/sessions", "", bearer(token))
	var list struct{ Sessions []struct{ ID string } }
	if err := json.Unmarshal([]byte(text), &list); err != nil {
		t.Fatal(err)
	}
	for _, s := range list.Sessions {
		p.insist(t.Context(), "DELETE", "/v1/sessions/"+s.ID, "", bearer(token)) // it may have ended meanwhile
	}
}

// TestServiceRollout: with a token and TLS from the environment, the example survives a failing database, a rollout, a rollback
// and a crash. No step waits for a session to expire, which would take longer than the test allows.
func TestServiceRollout(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	ca := newCA(t)
	member := (&cluster{t: t, env: steady, prepare: func(p *process) {
		p.flags, p.https = []string{"--tls-dir", filepath.Join(ca, p.name)}, httpsClient(clientConfig(ca))
	}}).startMembers(t, 1).members[0]
	token := member.admin(t, "accounts", "add", "greeter")
	member.admin(t, "rules", "set", "/", "greeter=admin")
	g := newGreeter(t, "COORD_ENDPOINTS="+member.http, "COORD_CACERT="+filepath.Join(ca, "ca.crt"), "COORD_TOKEN="+token)
	volume := filepath.Join(g.dir, "volume")
	database := filepath.Join(volume, "reports")
	flags := []string{"-database", database, "-retry", "100ms"}

	a := g.start(flags...)
	atA := addressOf(a)
	a.says("not a candidate", "couldn't write a report")
	serves(t, atA, "/", "hello")
	if err := os.Mkdir(volume, 0o755); err != nil {
		t.Fatal(err)
	}
	g.reports(database, "hello")

	member.admin(t, "config", "set", "greeter", "greeting=hi", "key-of-a-newer-program=1")
	atB := testenv.FreeAddr(t) // reserved, so that no other test takes it after the crash
	flags = append(flags, "-listen", atB)
	b := g.start(flags...)
	b.says("is registered") // "services show" fails without an instance
	serves(t, atB, "/", "hi")
	began := time.Now()
	a.signal(syscall.SIGTERM)
	a.cmd.Process.Wait()
	if took := time.Since(began); took >= shutdownWait {
		t.Logf("the old instance has needed %v to stop, so it may have left its sessions to expire", took)
		member.closeSessions(t, token)
		b.says("is registered")
	}
	g.reports(database, "hi")
	registered := func() string { return member.admin(t, "services", "show", "greeter", "-o", "raw") }
	pollUntil(t, "the old instance to leave", func() bool { return registered() == atB })

	b.signal(syscall.SIGKILL)
	b.cmd.Process.Wait() // its port is free afterwards
	g.start(flags...).says("is registered")
}
