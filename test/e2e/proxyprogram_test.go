package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

// proxyPrefix is the path below which the manual's proxies serve coord.
const proxyPrefix = "/coord"

// proxy is nginx or HAProxy with its configuration in the manual. Only addresses and the places of
// files differ from that.
type proxy struct {
	addr string
	cmd  *exec.Cmd
	log  liveLog
}

func needProxy(t *testing.T, program string) {
	testenv.NeedPrograms(t, program)
	if program == "nginx" {
		needNginx(t)
	}
}

// startPlainProxy starts a proxy in front of one member. changes has pairs of an old and a new text
// for its configuration.
func startPlainProxy(t *testing.T, program, member string, changes ...string) *proxy {
	p := startProxy(t, program, []string{member, member, member}, changes)
	p.awaitReady(t, nil)
	return p
}

// startTLSProxy starts a proxy with the manual's changes for TLS. certs is the directory of newCA.
func startTLSProxy(t *testing.T, program string, members []string, certs string) *proxy {
	read := func(name string) []byte { return orPanic(os.ReadFile(filepath.Join(certs, name))) }
	dir := t.TempDir()
	for name, content := range map[string][]byte{
		"ca.crt":    read("ca.crt"),
		"proxy.pem": slices.Concat(read("n1/tls.crt"), read("n1/tls.key")), // is valid for 127.0.0.1
	} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	diff := strings.ReplaceAll(string(fromDocs(t, "operate/proxies.md", "diff "+program)), "/etc/ssl/coord", dir)
	p := startProxy(t, program, members, changesOf(diff))
	p.awaitReady(t, httpsClient(fleetTLS(certs)))
	return p
}

// changesOf returns pairs of a line that a diff removes, and the lines that follow it there.
func changesOf(diff string) (changes []string) {
	for line := range strings.Lines(diff) {
		if old, removed := strings.CutPrefix(line, "-"); removed {
			changes = append(changes, old, "")
		} else {
			changes[len(changes)-1] += strings.TrimPrefix(line, "+")
		}
	}
	return changes
}

func startProxy(t *testing.T, program string, members, changes []string) *proxy {
	p := &proxy{addr: testenv.FreeAddr(t)}
	dir := t.TempDir()
	conf := filepath.Join(dir, "conf")

	command := []string{program, "-db", "-f", conf}
	if program == "nginx" {
		changes = append(changes, "listen 8080", "listen "+p.addr, "http {\n", localNginx(dir))
		global := "daemon off; pid " + filepath.Join(dir, "pid") + ";"
		if os.Getuid() == 0 {
			global += " user root;" // or the workers couldn't write to dir
		}
		command = []string{program, "-e", "stderr", "-c", conf, "-g", global}
	} else {
		changes = append(changes, "bind :8080", "bind "+p.addr)
	}

	text := string(fromDocs(t, "operate/proxies.md", program, changes...))
	for i, member := range members {
		text = strings.ReplaceAll(text, fmt.Sprintf("10.0.0.%d:7070", i+1), member)
	}
	if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	// HAProxy sizes its tables by the limit of files, which is a billion in some containers.
	const limitFiles = `ulimit -n 40000 2>/dev/null || ulimit -n "$(ulimit -Hn)"; exec "$@"`
	p.cmd = exec.Command("sh", append([]string{"-c", limitFiles, "sh"}, command...)...)
	p.cmd.Stdout, p.cmd.Stderr = &p.log, &p.log
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		p.stop()
		if err := os.WriteFile(filepath.Join(t.ArtifactDir(), program+".log"), []byte(p.log.String()), 0o644); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			t.Logf("the log of %s ends with:\n%s", program, tail(p.log.String(), 2000))
		}
	})
	return p
}

// awaitReady waits until the proxy reaches a member. https is nil without TLS.
func (p *proxy) awaitReady(t *testing.T, https *http.Client) {
	ctx, cancel := context.WithTimeout(t.Context(), slowest)
	defer cancel()

	front := &process{http: p.addr + proxyPrefix, https: https}
	for {
		code, text, _ := front.do(ctx, "GET", "/readyz", "", nil)
		if code == http.StatusOK {
			return
		}
		if ctx.Err() != nil || !testenv.Alive(p.cmd.Process.Pid) {
			t.Fatalf("/readyz at the proxy got %d %s; want 200", code, text)
		}
		time.Sleep(20 * time.Millisecond) // polls another process
	}
}

// stop may be called more than once. SIGKILL would leave nginx's workers behind.
func (p *proxy) stop() {
	if p.cmd.ProcessState == nil {
		p.cmd.Process.Signal(syscall.SIGTERM)
		p.cmd.Wait()
	}
}
