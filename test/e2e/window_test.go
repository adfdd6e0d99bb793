package e2e

import (
	"errors"
	"flag"
	"strings"
	"testing"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/support"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// Each release costs a build of the whole program, so the tests would take ever longer with all of them.
var olderReleases = flag.Bool("older-releases", false, "let TestOlderReleases run each release before the support window, not only the newest")

func TestWindowBeginsAtLastRelease(t *testing.T) {
	last := releases[len(releases)-1]
	if last.version != testenv.LastRelease {
		t.Errorf("the list of releases ends with %s, want %s", last.version, testenv.LastRelease)
	}
	if last.version != support.OldestRelease || last.stateVersion != support.OldestVersion {
		t.Errorf("the last release is %s with state version %d, but package support has %s and %d",
			last.version, last.stateVersion, support.OldestRelease, support.OldestVersion)
	}
}

// TestOlderReleases runs a cluster of each release before the support window. New clients and a new
// member say that it is too old. All members are then killed under load, one of them far behind.
// They start with this release, and rise to the floor with every acknowledged write.
func TestOlderReleases(t *testing.T) {
	testenv.Long(t)
	older := releases[:len(releases)-1]
	if !*olderReleases {
		older = older[len(older)-1:]
	}
	for _, r := range older {
		t.Run(r.version, func(t *testing.T) {
			c := startRelease(t, r, r.build(t))
			n := c.members
			expectClientsRefuse(t, n[0])

			n[0].terminate()
			expectOutput(t, 1, "a member runs, but its release is too old", nil, binary, "status", "-e", n[0].http+","+n[1].http)
			n[0].program = binary
			c.start(n[0])
			pollUntil(t, "the new member to report the old ones", func() bool {
				return strings.Contains(n[0].log.String(), "it runs a release before "+support.OldestRelease)
			})
			expectOutput(t, 3, "if the old members are the majority, stop them all first", nil, binary, "status", "-e", n[0].http)
			pollUntil(t, "a write to the old majority", func() bool {
				code, _, _ := n[1].do(t.Context(), "PUT", "/v1/nodes/kept", "yes", nil)
				return code/100 == 2
			})

			load := startLoad(&cluster{t: t, members: n[1:]})
			load.await(100)
			for _, p := range n {
				p.kill()
				p.program = binary
			}
			for _, p := range n {
				c.start(p)
			}
			for _, p := range n {
				c.waitReady(p)
			}
			load.await(100)
			load.stop()
			load.check(n[0])
			c.sameState(support.OldestVersion)
			expectOutput(t, 0, "yes", nil, binary, "get", "/kept", "-e", n[0].http)
			expectCommandsWork(t, binary, n[0])
			expectOutput(t, 0, "release "+support.OldestRelease+" can start again", nil, binary, "status", "-e", n[0].http)
			expectOutput(t, 0, "the state has version", nil, binary, "upgrade", "-e", n[0].http)
			pollUntil(t, "the new state version", func() bool { return n[2].status(t).StateLevel == int(fsm.MaxLevel) })
		})
	}
}

// TestOlderReleasesState: for a day after their upgrade, members of the last release have the state
// version of the one before. The first new member makes them raise it, while clients write.
func TestOlderReleasesState(t *testing.T) {
	testenv.Long(t)
	before, last := releases[len(releases)-2], releases[len(releases)-1]
	oldest := before.build(t)
	c := startRelease(t, before, oldest)
	program := last.build(t)
	for _, p := range c.members {
		c.replace(p, program)
	}
	c.sameState(before.stateVersion)

	p, newest := c.members[0], c.members[1]
	load := startLoad(c)
	load.await(10)
	c.replace(newest, binary)
	c.sameState(last.stateVersion)
	load.stop()
	load.check(newest)
	expectCommandsWork(t, binary, p)
	expectCommandsWork(t, program, newest)

	c.replace(newest, program) // the way back is open
	c.sameState(last.stateVersion)
	if before.stateVersion < last.stateVersion {
		c.expectStateTooNew(newest, oldest)
	}
}

// startRelease starts three members at the state version of their release. TestOldData has a state with every kind of node.
func startRelease(t *testing.T, r release, program string) *cluster {
	c := &cluster{t: t, env: steady, program: program}
	c.startMembers(t, 3)
	for _, p := range c.members {
		pollUntil(t, "the state version", func() bool { return p.status(t).StateLevel == r.stateVersion })
	}
	return c
}

func expectClientsRefuse(t *testing.T, p *process) {
	t.Helper()
	want := "runs a release before " + support.OldestRelease + ", which is too old for this client: " + support.WayToUpgrade
	for _, args := range []string{"get /", "export /", "status", "doctor", "members", "members may-stop", "queues pop jobs", "watch /"} {
		expectOutput(t, 1, want, []string{"COORD_ENDPOINTS=" + p.http}, append([]string{binary}, strings.Fields(args)...)...)
	}
	expectOutput(t, 0, want, nil, binary, "set", "/written", "x", "-e", p.http)
	_, err := coord.Dial(t.Context(), coord.WithEndpoints(p.http))
	if !errors.Is(err, &op.Error{Code: op.Unsupported}) || !strings.Contains(err.Error(), want) {
		t.Errorf("Dial: %v; want unsupported, with %q", err, want)
	}
}

// expectCommandsWork runs commands that use HTTP, and others that use the binary protocol.
func expectCommandsWork(t *testing.T, program string, p *process) {
	t.Helper()
	// A member that has just become ready counts as down until the others have had its next tick.
	expectOutput(t, 0, "healthy", nil, binary, "status", "--wait", "healthy", "-e", p.http)
	for _, c := range []struct{ args, want string }{
		{"set /command works", ""},
		{"get /command", "works"},
		{"status", "n3"},
		{"lock x -- echo held", "held"},
		{"queues push jobs first", ""},
		{"queues pop jobs", "first"},
		{"export /queues", "jobs/items"},
	} {
		expectOutput(t, 0, c.want, []string{"COORD_ENDPOINTS=" + p.http}, append([]string{program}, strings.Fields(c.args)...)...)
	}
}
