package e2e

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/test/testenv"
)

// members runs coord members on the administration socket of p.
func (p *process) members(t *testing.T, code int, want, args string) {
	t.Helper()
	command := []string{binary, "members", "--timeout", slowest.String(), "-e", "unix:" + filepath.Join(p.dir, "admin.sock")}
	expectOutput(t, code, want, nil, append(command, strings.Fields(args)...)...)
	if t.Failed() {
		t.FailNow()
	}
}

// shows waits until the response to a GET contains a text.
func (p *process) shows(t *testing.T, path, want string) {
	t.Helper()
	pollUntil(t, want, func() bool {
		_, text, _ := p.do(t.Context(), "GET", path, "", nil)
		return strings.Contains(text, want)
	})
}

func (p *process) loseDisk() {
	p.kill()
	orPanic(0, os.RemoveAll(p.dir))
}

func (p *process) exitsAsRemoved(t *testing.T) {
	t.Helper()
	pollUntil(t, "the end of "+p.name, func() bool {
		code, _, _ := p.do(t.Context(), "GET", "/livez", "", nil)
		return code == 0
	})
	p.cmd.Wait()
	if p.cmd.ProcessState.ExitCode() != 65 || !strings.Contains(p.log.String(), "empty this directory") {
		t.Fatalf("%s: %v", p.name, p.cmd.ProcessState)
	}
}

// startAnother starts a member whose list has itself and all earlier ones.
func (c *cluster) startAnother() *process {
	before := c.members[len(c.members)-1].list
	p := c.add(c.t)
	p.list = before + "," + p.list
	c.start(p)
	c.t.Cleanup(p.kill) // c.stop would run only after the removal of its directory
	return p
}

// A member that has lost its disk is replaced, at another address. A client that writes all the while sees no error.
func TestMembersReplace(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"plain", "tls"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			c, config := &cluster{t: t}, (*tls.Config)(nil)
			if mode == "tls" {
				dir := newCA(t)
				config = clientConfig(dir)
				c.prepare = func(p *process) {
					p.flags, p.https = []string{"--tls-dir", filepath.Join(dir, p.name)}, httpsClient(config)
				}
			}
			n := c.startMembers(t, 3).members
			w := startWriter(c, "/w", config)
			n[0].members(t, 0, "n2 leads", "lead n2")
			n[1].loseDisk()
			w.advance()
			n[0].members(t, 4, "with n2 down", "remove n3")

			addr := testenv.FreeAddr(t)
			n[1].list, n[1].peers = strings.Replace(n[1].list, n[1].peers, addr, 1), addr
			c.start(n[1])
			n[1].shows(t, "/readyz", "coord members replace n2")
			n[0].members(t, 0, "n2 is replaced\n3 voters, 3 up", "replace n2")
			n[0].members(t, 0, addr, "")
			n[2].kill() // from now on, each write needs the new member
			w.advance()
		})
	}
}

func TestMembersOneThreeOne(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	n1, alone := c.members[0], c.members[0].list
	expectOutput(t, 6, "admin.sock", nil, binary, "members", "add", "n2", "-e", n1.http)
	n1.members(t, 4, "first restart it", "add n2")
	w := startWriter(c, "/w", nil)
	w.stop()
	n2, n3 := c.startAnother(), c.startAnother()
	n1.list = n3.list
	c.replace(n1, binary)
	w = startWriter(c, "/x", nil)
	n1.members(t, 0, "use an odd number", "add n2")
	n1.members(t, 0, "--cluster "+n3.list, "add n3")
	n3.must(t, "GET", "/v1/nodes/w", "", nil)
	for i, p := range []*process{n3, n2} {
		n1.members(t, 0, fmt.Sprintf("is removed\n%d voter", 2-i), "remove "+p.name)
		p.exitsAsRemoved(t)
		w.advance()
	}
	w.stop()
	n1.members(t, 4, "last voter", "remove n1")
	n1.list = alone
	c.replace(n1, binary)
	n1.must(t, "PUT", "/v1/nodes/w/alone", "", nil)
}

// Two members join, one of them as a learner that serves. Then the leader and another initial member leave.
func TestMembersThreeFiveThree(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 3)
	n1 := c.members[0]
	n2 := c.members[1]
	n3 := c.members[2]
	w := startWriter(c, "/w", nil)
	n3.members(t, 0, "waiting for n4 to start on an empty directory", "add n4 --no-wait")
	n3.members(t, 5, "a change of n4 is in progress", "add n5")
	n4, n5 := c.startAnother(), c.startAnother()
	c.waitReady(n4)
	n4.members(t, 0, "n5 has joined\n4 voters", "add n5 --learner")
	n4.members(t, 4, "n5", "lead n5")

	c.waitReady(n5)
	client := orPanic(coord.New(coord.WithEndpoints(n5.http)))
	defer client.Close()
	orPanic(orPanic(client.Session(t.Context())).Create(t.Context(), "/at-learner", nil, coord.Ephemeral()))
	n5.must(t, "GET", "/v1/nodes/at-learner", "", nil)
	n5.shows(t, "/v1/watch/at-learner?since=0", `"created"`)
	n5.shows(t, "/v1/cluster", `"role":"learner"`)

	n3.members(t, 0, "n5 votes\n5 voters", "promote n5")
	n3.members(t, 0, "n1 leads", "lead n1")
	for _, p := range []*process{n1, n2} {
		n3.members(t, 0, "is removed", "remove "+p.name)
		p.exitsAsRemoved(t)
		w.advance()
	}
	w.stop()
	c.members = c.members[2:]
	c.sameState(int(fsm.MaxLevel))

	var replacing sync.WaitGroup
	defer replacing.Wait()
	replacing.Go(func() {
		expectOutput(t, 4, "cancelled", []string{"COORD_DATA_DIR=" + n3.dir}, binary, "members", "replace", "n4")
	})
	n3.shows(t, "/v1/cluster/members", "n4 to start")
	n3.members(t, 0, "n4 stays\n3 voters", "replace n4 --cancel")
}

func TestMembersAutoReplace(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := (&cluster{t: t, env: []string{"COORD_AUTO_REPLACE=true", "COORD_AUTO_REPLACE_AFTER=1s"}}).startMembers(t, 3)
	w := startWriter(c, "/w", nil)
	for _, p := range c.members { // in the end, no initial member is left
		p.loseDisk()
		c.start(p)
		c.waitReady(p)
		w.advance()
	}
}
