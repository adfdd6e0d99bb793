package e2e

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

// TestBlockedLog: a member whose standard error is a full pipe serves, also audited writes, reports the condition, and stops.
func TestBlockedLog(t *testing.T) {
	testenv.NeedLinux(t, "a named pipe that is open in both directions")
	t.Parallel()
	pipe := filepath.Join(t.TempDir(), "log")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	fd, err := syscall.Open(pipe, os.O_RDWR|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(fd)
	for err == nil {
		_, err = syscall.Write(fd, []byte{'\n'})
	}
	c := &cluster{t: t, env: []string{"COORD_AUDIT=writes"}, under: []string{"sh", "-c", `exec "$@" 2>"$0"`, pipe}}
	p := c.startMembers(t, 1).members[0]
	p.must(t, "PUT", "/v1/nodes/a", "x", nil)
	pollUntil(t, "the condition", func() bool {
		_, body, _ := p.do(t.Context(), "GET", "/v1/cluster", "", nil)
		return strings.Contains(body, "its reader has stopped")
	})
	if code := p.terminate(); code != 0 {
		t.Errorf("exit code %d", code)
	}
	p.flags = []string{"--name", "other", "--cluster", "other=" + p.peers} // its error message can't be written either
	c.start(p)
	if p.cmd.Wait() == nil {
		t.Error("it has started with the directory of another member")
	}
}

// TestLastMemberStops: a member without a majority doesn't wait for a write that can't commit.
func TestLastMemberStops(t *testing.T) {
	t.Parallel()
	c := startSteadyCluster(t, 3)
	last := c.leader()
	for _, p := range c.members {
		if p != last {
			p.terminate()
		}
	}
	status := make(chan int)
	go func() {
		code, _, _ := last.do(context.Background(), "PUT", "/v1/nodes/a", "x", nil)
		status <- code
	}()
	pollUntil(t, "a pending write", func() bool {
		_, body, _ := last.do(t.Context(), "GET", "/metrics", "", nil)
		return !strings.Contains(body, "\ncoord_raft_proposals_pending 0\n")
	})
	if code := last.terminate(); code != 0 || <-status == http.StatusCreated {
		t.Errorf("exit code %d, or the write has succeeded", code)
	}
	if !strings.Contains(last.log.String(), "this member reaches no majority") {
		t.Error("it has waited for the write")
	}
}
