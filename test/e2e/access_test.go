package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"golang.org/x/sync/errgroup"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/test/testenv"
)

// admin runs a command on the member's administration socket, which it finds by COORD_DATA_DIR.
func (p *process) admin(t *testing.T, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.Command(binary, args...)
	cmd.Env, cmd.Stderr = []string{"COORD_DATA_DIR=" + p.dir, "COORD_TIMEOUT=" + slowest.String()}, &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("coord %s: %v\n%s", args, err, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// startClosed starts one member with these variables. ops is its administrator, and shop may write /shop.
func startClosed(t *testing.T, env ...string) (c *cluster, p *process, ops, shop string) {
	c = (&cluster{t: t, env: append(env, smallSegments)}).startMembers(t, 1)
	p = c.members[0]
	ops, shop = p.admin(t, "accounts", "add", "ops"), p.admin(t, "accounts", "add", "shop")
	p.admin(t, "rules", "set", "/", "ops=admin")
	p.admin(t, "rules", "set", "/shop", "shop=write")
	return c, p, ops, shop
}

func bearer(token string) map[string]string {
	return map[string]string{"Authorization": "Bearer " + token}
}

// TestLockedOut: the socket works without any token, after a crash, and while all connections are taken.
func TestLockedOut(t *testing.T) {
	t.Parallel()
	c, p, ops, _ := startClosed(t, "COORD_MAX_CONNECTIONS=4")
	p.must(t, "DELETE", "/v1/accounts/ops/tokens/first", "", bearer(ops))
	p.kill()
	c.start(p)
	c.waitReady(p)
	if code, text, _ := p.do(t.Context(), "GET", "/v1/rules", "", bearer(ops)); code != 401 {
		t.Errorf("the removed token gets %d %s", code, text)
	}
	for range 10 {
		if conn, err := net.Dial("tcp", p.http); err == nil {
			defer conn.Close()
		}
	}
	token := p.admin(t, "accounts", "token", "add", "ops")
	p.must(t, "GET", "/v1/rules", "", bearer(token)) // on the connection from before
	if out := p.admin(t, "lock", "a", "--", "/bin/echo", "held"); out != "held" {
		t.Errorf("a lock over the socket: %s", out)
	}
	socket := filepath.Join(p.dir, "admin.sock")
	if info, err := os.Stat(socket); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the socket: %v, %v", info, err)
	}
}

// TestGoClientWithToken: writes above the rate wait and take effect once, and a removed token ends the client.
func TestGoClientWithToken(t *testing.T) {
	t.Parallel()
	_, p, _, shop := startClosed(t)
	p.admin(t, "accounts", "set", "shop", "--rate", "20")
	client, err := coord.Dial(t.Context(), coord.WithEndpoints(p.http), coord.WithToken(shop+"\n"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	session, err := client.Session(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var g errgroup.Group
	for i := range 20 {
		g.Go(func() error {
			_, err := session.Create(t.Context(), fmt.Sprint("/shop/s", i), nil, coord.Parents())
			return err
		})
		g.Go(func() error {
			_, err := client.Create(t.Context(), fmt.Sprint("/shop/c", i), nil, coord.Parents())
			return err
		})
	}
	if err := g.Wait(); err != nil {
		t.Error(err)
	}
	if _, err := client.Sync(t.Context()); err != nil {
		t.Errorf("Sync needs no right: %v", err)
	}
	p.admin(t, "accounts", "token", "remove", "shop", "first")
	for err == nil {
		_, err = client.Get(t.Context(), "/shop")
	}
	if !errors.Is(err, coord.ErrUnauthenticated) {
		t.Error(err)
	}
}

// TestRulesHideOldEventsAndDNS: a restarted member applies its rules to the history. DNS answers only what anyone may read.
func TestRulesHideOldEventsAndDNS(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	addr := testenv.FreeAddr(t)
	c, p, ops, shop := startClosed(t, "COORD_DNS_LISTEN="+addr)
	p.admin(t, "rules", "set", "/services/public", "anyone=read")
	for _, name := range []string{"public", "private"} {
		p.must(t, "PUT", "/v1/services/"+name+"/instances/a", `{"ttl":"2m","address":"10.0.0.1","port":80}`, bearer(ops))
	}
	p.terminate()
	c.start(p)
	c.waitReady(p)
	if events, _ := p.must(t, "GET", "/v1/watch/?recursive&since=0", "", bearer(shop)); strings.Contains(events, "private") || !strings.Contains(events, "public") {
		t.Error(events)
	}
	for name, want := range map[string]int{"public": dns.RcodeSuccess, "private": dns.RcodeRefused, "missing": dns.RcodeRefused} {
		m, _, err := (&dns.Client{Net: "tcp", Timeout: slowest}).Exchange(new(dns.Msg).SetQuestion(name+".service.coord.", dns.TypeA), addr)
		if err != nil || m.Rcode != want || (len(m.Answer) > 0) != (name == "public") {
			t.Errorf("%s: %v, %v", name, m, err)
		}
	}
}
