package e2e

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/test/testenv"
)

// TestBlockedLog: a member whose standard error is a full pipe serves, also audited writes, reports the condition, and stops.
func TestBlockedLog(t *testing.T) {
	testenv.Long(t)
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
	testenv.Long(t)
	t.Parallel()
	c := startZooKeeperPorts(t)
	last := c.leader()
	zk := last.connectZK(t, withoutPings)
	for _, p := range c.others(last) {
		p.terminate()
	}
	zk.Send(jute.OpCreate, zkCreate("/z", jute.Persistent))
	zk.Flush()
	status := make(chan int)
	go func() {
		code, _, _ := last.do(context.Background(), "PUT", "/v1/nodes/a", "x", nil)
		status <- code
	}()
	pollUntil(t, "two pending writes", func() bool {
		_, body, _ := last.do(t.Context(), "GET", "/metrics", "", nil)
		return regexp.MustCompile(`\ncoord_raft_proposals_pending [2-9]`).MatchString(body)
	})
	if code := last.terminate(); code != 0 || <-status == http.StatusCreated {
		t.Errorf("exit code %d, or the write has succeeded", code)
	}
	if log := last.log.String(); !strings.Contains(log, "reaches no majority") || !strings.Contains(log, "this member is stopping") {
		t.Error("it has waited for a write")
	}
}
