package clients

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
	"github.com/coord-kv/coord/test/zookeeper/servers"
)

// TestJavaGuide runs the blocks of docs/clients/java.md, on an open cluster, as a team with TLS,
// and through an outage.
func TestJavaGuide(t *testing.T) {
	if *on != "coord" {
		t.Skip("ZooKeeper has none of coord's commands")
	}

	classes := t.TempDir()
	source := write(t, classes, "Page.java", strings.Join(guideBlocks(t, "java"), "\n"))
	compiler := []string{"com.sun.tools.javac.Main", "-proc:none", "-d", classes}
	run(t, slices.Concat(java(classes), compiler, []string{source, "testdata/guide/Guide.java"})...)

	tests := map[string]func(*testing.T){
		"outage": func(t *testing.T) { (&guide{t: t, classes: classes}).outage() },
	}
	for name, cluster := range map[string]func(*guide){"open": (*guide).open, "team": (*guide).team} {
		tests[name] = func(t *testing.T) {
			g := &guide{t: t, classes: classes}
			cluster(g)

			a, b := g.jvm(), g.jvm()
			g.lock(a, b)
			g.election(a, b)
			g.queue(a)
		}
	}
	together(t, tests)
}

// guideBlocks returns the page's blocks in a language.
func guideBlocks(t *testing.T, language string) (all []string) {
	page, err := os.ReadFile("../../../docs/clients/java.md")
	must(t, err)

	block := regexp.MustCompile("(?ms)^```" + language + `\b[^\n]*\n(.*?)^` + "```")
	for _, m := range block.FindAllStringSubmatch(string(page), -1) {
		all = append(all, m[1])
	}
	return all
}

// guide is a member, and the shell of the page's reader.
type guide struct {
	t       *testing.T
	classes string
	member  *servers.Member
	connect string // for Curator
	exports string // precedes each script
}

func (g *guide) open() {
	g.member = servers.Coord(g.t, servers.Options{}).Members[0]
	g.connect = g.member.Addr
	g.exports = fmt.Sprintf("export COORD_ENDPOINTS=http://%s\n", g.member.HTTP)
}

func (g *guide) team() {
	dir := g.t.TempDir()
	g.connect = testenv.FreeAddr(g.t)
	g.run("coord tls init " + dir + " --member coord1=127.0.0.1")

	flags := []string{
		"--tls-dir", dir + "/coord1", "--zk-tls-listen", g.connect, "--zk-tls-client-auth", "want",
	}
	g.member = servers.Coord(g.t, servers.Options{Flags: flags, Stopped: true}).Members[0]
	g.member.Start() // Cluster.Start would ask without TLS

	admin := "COORD_ENDPOINTS=unix:" + g.member.Dir + "/admin.sock coord "
	g.until(admin + "accounts add ops")
	g.run(admin + "rules set / ops=admin")
	g.until(admin + "teams add shop >> " + dir + "/shop.token") // once the state version has risen

	g.exports = fmt.Sprintf(`export COORD_ENDPOINTS=https://%s COORD_TOKEN_FILE=%[2]s/shop.token
export COORD_CACERT=%[2]s/ca.crt CURL_CA_BUNDLE=%[2]s/ca.crt
%s`, g.member.HTTP, dir, g.shown("export JDK_JAVA_OPTIONS"))
}

// shown returns the page's script, or its first command after a prompt, that has this beginning.
func (g *guide) shown(beginning string) string {
	scripts := guideBlocks(g.t, "sh")
	for _, block := range guideBlocks(g.t, "console") {
		line, _, _ := strings.Cut(block, "\n")
		scripts = append(scripts, strings.TrimPrefix(line, "$ "))
	}

	i := slices.IndexFunc(scripts, func(s string) bool { return strings.HasPrefix(s, beginning) })
	if i < 0 {
		g.t.Fatalf("no block of the page begins with %q", beginning)
	}
	return scripts[i]
}

// shell returns the command that runs a script, with the binary under test as coord.
func (g *guide) shell(script string) []string {
	bin := g.t.TempDir()
	must(g.t, os.Symlink(servers.Binary(g.t), filepath.Join(bin, "coord")))
	return []string{"sh", "-c", "PATH=" + bin + ":$PATH\n" + g.exports + script}
}

func (g *guide) run(script string) string {
	g.t.Helper()
	return run(g.t, g.shell(script)...)
}

func (g *guide) until(script string) {
	g.t.Helper()
	args := g.shell(script)
	servers.Until(g.t, script+" succeeds", func() bool { return command(g.t.Context(), args...).Run() == nil })
}

// jvm starts an instance of the reader's service. Guide.java describes its commands.
func (g *guide) jvm() *process {
	return spawn(g.t, slices.Concat(g.shell(`exec "$@"`), []string{"sh"}, java(g.classes), []string{"Guide", g.connect})...)
}

// token waits until work begins, and returns its token, which must be above the last one.
func (g *guide) token(p *process, last uint64) uint64 {
	g.t.Helper()
	line := receive(g.t, p.lines)
	token, err := strconv.ParseUint(line, 10, 64)
	if err != nil || token <= last {
		g.t.Fatalf("got %q, want a token above %d\n%s", line, last, p.messages())
	}
	return token
}

// awaitNodes waits until a lock has n holders and waiters.
func (g *guide) awaitNodes(path string, n int) {
	g.t.Helper()
	g.until(fmt.Sprintf(`test "$(coord ls %s | grep -c __WRIT__)" = %d`, path, n))
}

// fenced checks the status of a write with a token of the lock shop-report.
func (g *guide) fenced(token uint64, want string) {
	g.t.Helper()
	got := g.run(fmt.Sprintf(`curl -sS -o /dev/null -w '%%{http_code}' -X PUT "$COORD_ENDPOINTS/v1/nodes/shop/report?parents" \
		${COORD_TOKEN_FILE:+--oauth2-bearer $(cat "$COORD_TOKEN_FILE")} -H 'Coord-Fencing-Token: shop-report=%d'`, token))
	if got != want {
		g.t.Fatalf("a write with the token %d got %s, want %s", token, got, want)
	}
}

func (g *guide) lock(a, b *process) {
	const path = "/locks/shop-report"
	first := g.token(a.send("lock", path), 0)
	g.fenced(first, "201")

	// After a break, both work, and only the token tells them apart.
	b.send("lock", path)
	g.awaitNodes(path, 2)
	g.run(fmt.Sprint("coord locks break shop-report -y --token ", first))
	second := g.token(b, first)
	g.fenced(first, "412")
	g.fenced(second, "200")
	a.send("throw").expect("IllegalStateException")

	// The page's command waits for Curator, whose lock is free after an error too.
	shown := g.shown("coord lock")
	waiter := spawn(g.t, g.shell("exec "+shown)...)
	waiter.expectNothing(func() { g.awaitNodes(path, 2) })
	b.send("throw").expect("IllegalStateException")
	waiter.expect("no JVM holds the lock now")

	// Curator waits for the command.
	flags, _, _ := strings.Cut(shown, " -- ")
	holder := spawn(g.t, g.shell("exec "+flags+" -- sh -c 'echo $COORD_FENCING_TOKEN; read line'")...)
	third := g.token(holder, second)
	a.send("lock", path).expectNothing(func() { g.awaitNodes(path, 2) })
	holder.send()
	g.token(a, third)
	a.send("return").expect("returned")

	// Curator doesn't wait for these holders, so the work must not begin.
	for i, x := range []struct{ flag, want string }{
		{"--limit 2", "BadArgumentsException"},
		{"--scheme kazoo", "IllegalStateException"},
	} {
		name := fmt.Sprint("shop-other-", i)
		other := spawn(g.t, g.shell("exec coord lock "+name+" "+x.flag+" -- sh -c 'echo held; read line'")...)
		other.expect("held")
		a.send("lock", "/locks/"+name).expect(x.want)
		other.send()
	}
}

func (g *guide) election(a, b *process) {
	const path = "/locks/shop-leader"
	token := g.token(a.send("lead", path), 0)

	// A lost connection interrupts the leader, which leads again afterwards.
	g.member.Kill()
	a.expect("interrupted")
	g.member.Start()
	token = g.token(a, token)

	// A leader that fails makes way, and is a candidate again.
	b.send("lead", path).expectNothing(func() { g.awaitNodes(path, 2) })
	a.send("throw")
	token = g.token(b, token)
	g.awaitNodes(path, 2)

	// A leader that is stopped makes way for good.
	b.send("interrupt").expect("interrupted")
	b.expect("InterruptedException")
	g.token(a, token)
	a.send("interrupt").expect("interrupted")
	a.expect("InterruptedException")
	g.awaitNodes(path, 0)
}

// outage lasts until Curator gives up the session of a waiting candidate. The member comes back with
// that session and its node, which will expire unnoticed, so the candidate must not lead with it.
func (g *guide) outage() {
	const path = "/locks/shop-leader"
	const printToken = " -- sh -c 'echo $COORD_FENCING_TOKEN; read line'"
	g.open()
	g.token(spawn(g.t, g.shell("exec coord lock shop-leader --ttl 10m"+printToken)...), 0)

	candidate := g.jvm().send("watch").send("lead", path)
	g.awaitNodes(path, 2)
	aboveOldNode := g.token(spawn(g.t, g.shell("exec coord lock other --ttl 10m"+printToken)...), 0)

	g.member.Kill()
	candidate.expect("lost")
	g.member.Start()
	g.until("coord locks break shop-leader -y")
	g.token(candidate, aboveOldNode)
}

func (g *guide) queue(service *process) {
	port := strconv.Itoa(testenv.FreePort(g.t))
	service.send("serve", port).expect("returned")

	for range 2 {
		g.run(g.shown("coord once"))
	}
	g.run("coord queues show shop-jobs | grep -c invoices | grep -x 1")
	spawn(g.t, g.shell("exec "+strings.ReplaceAll(g.shown("coord queues pop"), "8080", port))...)

	// An exception fails the attempt, and a return acknowledges the item.
	service.expect("invoices")
	first := g.token(service, 0)
	service.send("throw").expect("invoices")
	g.token(service, first)
	service.send("return")
	g.until(`items=$(coord queues show shop-jobs && coord queues failed shop-jobs) && ! echo "$items" | grep invoices`)
}
