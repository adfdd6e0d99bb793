package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

// TestEphemeralGoesWithItsSession creates an ephemeral node in a session without keep-alives, and waits until another
// member no longer has the node. The node of a second session, which does send keep-alives, stays.
func TestEphemeralGoesWithItsSession(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 3)
	dying, living := openSession(c, c.members[0], "15s"), openSession(c, c.members[1], "2m")
	createEphemeral(c, c.members[0], "/v1/nodes/dying", dying)
	createEphemeral(c, c.members[1], "/v1/nodes/living", living)

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go keepAlive(ctx, c.members[1], living)
	page := struct{ Next string }{dying.Zxid}
	for end, text := time.Now().Add(slowest), ""; !strings.Contains(text, `"deleted"`); {
		if time.Now().After(end) {
			t.Fatalf("the node of the expired session wasn't deleted: %s", text)
		}
		text, _ = c.members[2].must(t, "GET", "/v1/watch/dying?since="+page.Next+"&wait=10s", "", nil)
		if err := json.Unmarshal([]byte(text), &page); err != nil {
			t.Fatalf("%v: %s", err, text)
		}
	}
	c.members[2].must(t, "GET", "/v1/nodes/living", "", nil)
}

type session struct{ ID, Secret, Zxid string }

func (s session) header() map[string]string {
	return map[string]string{"Coord-Session": s.ID, "Coord-Session-Secret": s.Secret}
}

func openSession(c *cluster, p *process, ttl string) (s session) {
	c.t.Helper()
	text, _ := p.must(c.t, "POST", "/v1/sessions", `{"ttl":"`+ttl+`"}`, nil)
	if err := json.Unmarshal([]byte(text), &s); err != nil {
		c.t.Fatalf("%v: %s", err, text)
	}
	return s
}

func createEphemeral(c *cluster, p *process, path string, s session) {
	c.t.Helper()
	p.must(c.t, "PUT", path+"?ephemeral", "me", s.header())
}

func keepAlive(ctx context.Context, p *process, s session) {
	for ctx.Err() == nil {
		p.do(ctx, "PUT", "/v1/sessions/"+s.ID+"/keepalive", "", s.header())
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

// TestTerminateLeaderFailsNothing stops the leader with SIGTERM while clients of the other members write. It hands over
// its leadership first, so every request succeeds.
func TestTerminateLeaderFailsNothing(t *testing.T) {
	t.Parallel()
	c := startSteadyCluster(t, 3)
	leader := c.leader()
	ctx, stop := context.WithCancel(t.Context())
	var wrote atomic.Int64
	failed := make(chan string, 100)
	done := make(chan struct{})
	for _, p := range c.members {
		if p == leader {
			continue
		}
		go func() {
			defer func() { done <- struct{}{} }()
			for ctx.Err() == nil {
				code, text, _ := p.do(context.WithoutCancel(ctx), "PUT", "/v1/nodes/"+p.name, "x", nil)
				if code != 200 && code != 201 {
					failed <- text
					return
				}
				wrote.Add(1)
			}
		}()
	}
	for wrote.Load() < 20 {
		time.Sleep(time.Millisecond) // wait for some writes before the stop
	}
	if code := leader.terminate(); code != 0 {
		t.Errorf("the leader ended with exit code %d", code)
	}
	for before := wrote.Load(); wrote.Load() < before+20 && len(failed) == 0; {
		time.Sleep(time.Millisecond) // wait for some writes after it
	}
	stop()
	<-done
	<-done
	select {
	case text := <-failed:
		t.Errorf("a request failed: %s", text)
	default:
	}
}

// TestRefusedDirectories starts members with the wrong data directory. Each says what to do, and
// ends with exit code 65 only if waiting can't help.
func TestRefusedDirectories(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	used := c.members[0]
	foreign := t.TempDir()
	os.Chmod(foreign, 0o700)
	os.WriteFile(filepath.Join(foreign, "thesis.doc"), []byte("precious"), 0o600)
	wide, mountPoint := t.TempDir(), t.TempDir()
	os.Chmod(wide, 0o755)
	os.Mkdir(filepath.Join(wide, "lost+found"), 0o700)
	os.Chmod(mountPoint, 0o755)
	for _, test := range []struct {
		what, name, dir, want string
		code                  int
	}{
		{"in use", used.name, used.dir, "another process", 1},
		{"foreign files", "n1", foreign, "thesis.doc", 65},
		{"mode", "n1", wide, "chmod 700", 65},
		{"not mounted yet", "n1", mountPoint, "chmod 700", 1},
	} {
		t.Run(test.what, func(t *testing.T) {
			if test.dir == used.dir { // the member first waits for the other process to end
				testenv.Long(t)
			}

			out, code := serveAlone(t, test.name, test.dir)
			if code != test.code || !strings.Contains(out, test.want) {
				t.Errorf("exit code %d, output:\n%s\nwant %d and %q", code, out, test.code, test.want)
			}
		})
	}
	used.terminate()
	if out, code := serveAlone(t, "other", used.dir); code != 65 || !strings.Contains(out, `"n1"`) {
		t.Errorf("another member's directory: exit code %d, output:\n%s", code, out)
	}
}

func serveAlone(t *testing.T, name, dir string) (string, int) {
	ctx, cancel := context.WithTimeout(t.Context(), slowest)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, "serve", "--name", name, "--data-dir", dir, "--listen", testenv.FreeAddr(t))
	out, _ := cmd.CombinedOutput()
	return string(out), cmd.ProcessState.ExitCode()
}

// TestFastHTTP: the option decides which code serves a connection, and the responses are the same.
func TestFastHTTP(t *testing.T) {
	t.Parallel()
	for _, fast := range []bool{true, false} {
		p := (&cluster{t: t, env: []string{fmt.Sprint("COORD_FAST_HTTP=", fast)}}).startMembers(t, 1).members[0]
		p.must(t, "PUT", "/v1/nodes/a", "hello", nil)
		if got, _ := p.must(t, "GET", "/v1/nodes/a?raw", "", nil); got != "hello" {
			t.Errorf("fast-http=%t: read %q", fast, got)
		}
		if stacks, _ := p.must(t, "GET", "/debug/pprof/goroutine?debug=1", "", nil); strings.Contains(stacks, "/fastpath.") != fast {
			t.Errorf("fast-http=%t, but the goroutines are:\n%s", fast, stacks)
		}
	}
}
