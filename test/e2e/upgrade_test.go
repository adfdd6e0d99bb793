package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/test/testenv"
)

// release is an earlier release, with what the tests need to know about its formats.
type release struct {
	version      string
	stateVersion int  // the highest one that it supports
	recordKinds  int  // in a checkpoint, with the digest at its end
	backups      bool // it can write backups
}

var releases = []release{
	{"0.1", 1, 9, false},
	{"0.2", 2, 12, true},
	{"0.3", 3, 12, true},
	{"0.4", 4, 12, true},
	{"0.5", 5, 12, true},
	{"0.6", 6, 12, true},
	{"0.7", 7, 12, true},
	{"0.8", 8, 12, true},
	{"0.9", 9, 12, true},
	{"0.10", 10, 12, true},
	{"0.11", 11, 12, true},
}

// TestUpgrade upgrades a cluster of the last release one member at a time while clients write, goes back with one member, and
// finishes the upgrade. No acknowledged write is lost, and all members always have the same state.
func TestUpgrade(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	r := releases[len(releases)-1]
	old, newer := r.build(t), r.stateVersion < int(fsm.MaxLevel)
	c := &cluster{t: t, env: steady, program: old}
	c.startMembers(t, 3)
	n := c.members
	prepareOldState(t, r, n[0])

	expectCommandsWork(t, binary, n[0])

	load := startLoad(c)
	for _, p := range n {
		expectOutput(t, 0, p.name+" may stop", nil, binary, "members", "may-stop", "--timeout", slowest.String(), "-e", "unix:"+p.dir+"/admin.sock")
		c.replace(p, binary)
	}
	c.sameState(r.stateVersion)
	c.replace(n[0], old) // go back to the old release
	// The command ignores a member that is down, and one that has just become ready may still count as such.
	expectOutput(t, 0, "healthy", nil, binary, "status", "--wait", "healthy", "-e", n[1].http)
	if out, err := c.upgradeAt(n[1]); newer && (err == nil || !strings.Contains(out, "n1")) {
		t.Errorf("coord upgrade with an old member: %v\n%s", err, out)
	}
	expectSharedRecipes(t, old, n[0], n[1])
	c.sameState(r.stateVersion)
	c.replace(n[0], binary)
	if out, err := c.upgradeAt(n[2]); err != nil {
		t.Errorf("coord upgrade: %v\n%s", err, out)
	}
	c.sameState(int(fsm.MaxLevel))
	load.stop()
	load.check(n[1])
	c.sameState(int(fsm.MaxLevel))
	expectCommandsWork(t, old, n[0])

	if newer {
		c.expectStateTooNew(n[0], old)
		return
	}
	// Without a new state version, nothing ends the way back.
	c.replace(n[0], old)
	load.check(n[0])
	c.sameState(r.stateVersion)
}

// expectSharedRecipes checks that commands of both releases exclude each other from a lock and
// from a periodic job, at members of both releases.
func expectSharedRecipes(t *testing.T, old string, members ...*process) {
	t.Helper()
	for i, programs := range [][2]string{{old, binary}, {binary, old}} {
		first, second := programs[0], programs[1]
		here, there := members[i].http, members[1-i].http
		name := fmt.Sprint("shared-", i)

		// Without its environment, the inner command stands for one on another machine.
		expectOutput(t, 9, "is held by", nil, first, "lock", name, "-e", here, "--", "env", "-i", second, "lock", name, "-e", there, "--try", "-E", "9", "--", second)

		job := func(program, member string, command ...string) []string {
			return append([]string{program, "once", name, "--every", "23h", "-e", member, "--"}, command...)
		}
		expectOutput(t, 0, "it is already run by", nil, job(first, here, job(second, there, "false")...)...)
		expectOutput(t, 0, "it was run by", nil, job(second, there, "false")...)
		expectOutput(t, 0, "deleted", nil, second, "rm", "/once/"+name+"/period", "-e", there)
		expectOutput(t, 0, "again", nil, job(second, there, "echo", "again")...)
		expectOutput(t, 0, "it was run by", nil, job(first, here, "false")...)
	}
}

// expectStateTooNew restarts a member with a release that lacks the version of its state.
func (c *cluster) expectStateTooNew(p *process, program string) {
	c.t.Helper()
	p.terminate()
	p.program = program
	c.start(p)
	if err := p.cmd.Wait(); err == nil || !strings.Contains(p.log.String(), "newer") {
		c.t.Errorf("the old release starts on a state that it doesn't support, or gives no reason: %v", err)
	}
}

// build builds the release, if the checkout has its commit.
func (r release) build(t *testing.T) string {
	program := filepath.Join(t.TempDir(), "coord-old")
	if err := testenv.BuildRelease(t.Context(), "../..", r.version, program); errors.Is(err, testenv.ErrNoCommit) {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	return program
}

// replace stops a member and starts it with another program.
func (c *cluster) replace(p *process, program string) {
	c.t.Helper()
	if code := p.terminate(); code != 0 {
		c.t.Errorf("%s ended with %d", p.name, code)
	}
	p.program = program
	c.start(p)
	c.waitReady(p)
}

func (c *cluster) upgradeAt(p *process) (string, error) {
	out, err := exec.Command(binary, "upgrade", "--timeout", slowest.String(), "-e", p.http).CombinedOutput()
	return string(out), err
}

// memberStatus is the part of GET /v1/cluster that is compared.
type memberStatus struct {
	StateLevel      int    `json:"state_level"`
	Applied         uint64 `json:"applied"`
	Digest          string `json:"digest"`
	CheckpointIndex uint64 `json:"checkpoint_index"`
}

func (p *process) status(t *testing.T) (s memberStatus) {
	t.Helper()
	text, _ := p.must(t, "GET", "/v1/cluster", "", nil)
	if err := json.Unmarshal([]byte(text), &s); err != nil {
		t.Fatal(err)
	}
	return s
}

// sameState waits until each member was seen with the same state as another one at the same log entry, and with this
// state version. It also checks that the members themselves have found no difference.
func (c *cluster) sameState(version int) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), slowest)
	defer cancel()
	seen := map[uint64]string{} // digests by log entry
	met := map[string]bool{}
	for len(met) < len(c.members) {
		if ctx.Err() != nil {
			c.t.Fatalf("only %v were seen with version %d, at the same entry as another member", met, version)
		}
		for _, p := range c.members {
			s := p.status(c.t)
			if s.StateLevel > version {
				c.t.Fatalf("%s is at version %d, not %d", p.name, s.StateLevel, version)
			}
			if s.StateLevel < version {
				continue // a follower applies an upgrade after a majority has it, so perhaps after the command has ended
			}
			name, digest, _ := strings.Cut(seen[s.Applied], " ")
			switch {
			case digest == "":
				seen[s.Applied] = p.name + " " + s.Digest
			case digest != s.Digest:
				c.t.Fatalf("%s and %s differ at entry %d", p.name, name, s.Applied)
			case name != p.name:
				met[p.name], met[name] = true, true
			}
		}
	}
	for _, p := range c.members {
		if strings.Contains(p.log.String(), "the state of another member is different") {
			c.t.Errorf("%s reports a difference between the states", p.name)
		}
	}
}

// load is a number of clients that write until they are stopped.
type load struct {
	c       *cluster
	cancel  context.CancelFunc
	clients sync.WaitGroup
	mu      sync.Mutex
	written []string // acknowledged paths
}

func startLoad(c *cluster) *load {
	ctx, cancel := context.WithCancel(c.t.Context())
	l := &load{c: c, cancel: cancel}
	for client := range 3 {
		l.clients.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				path := fmt.Sprintf("/load-%d-%d", client, i)
				l.write(ctx, path, i)
				time.Sleep(5 * time.Millisecond) // with more writes, two members are rarely seen at the same log entry
			}
		})
	}
	c.t.Cleanup(l.stop)
	return l
}

// write creates a node on any member that answers.
func (l *load) write(ctx context.Context, path string, at int) {
	for ; ctx.Err() == nil; at++ {
		p := l.c.members[at%len(l.c.members)]
		code, _, _ := p.do(ctx, "PUT", "/v1/nodes"+path, "x", map[string]string{"Idempotency-Key": path})
		if code == 201 {
			l.mu.Lock()
			l.written = append(l.written, path)
			l.mu.Unlock()
			return
		}
	}
}

// await waits until this number of further writes is acknowledged.
func (l *load) await(more int) {
	count := func() int {
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(l.written)
	}
	want := count() + more
	pollUntil(l.c.t, "more writes", func() bool { return count() >= want })
}

func (l *load) stop() {
	l.cancel()
	l.clients.Wait()
}

func (l *load) check(p *process) {
	text, _ := p.must(l.c.t, "GET", "/v1/nodes/?children", "", nil)
	for _, path := range l.written {
		if !strings.Contains(text, `"`+path[1:]+`"`) {
			l.c.t.Errorf("the acknowledged write %s is lost", path)
		}
	}
	l.c.t.Logf("%d writes", len(l.written))
}
