package e2e

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestVolumeOfKubernetes: with fsGroup, Kubernetes makes all files of a volume accessible to a group at each start of a
// pod. The member starts anyway, with a warning.
func TestVolumeOfKubernetes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	p := c.members[0]
	p.must(t, "PUT", "/v1/nodes/a", "1", nil)
	if code := p.terminate(); code != 0 {
		t.Fatalf("exit code %d", code)
	}
	err := filepath.WalkDir(p.dir, func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() {
			return os.Chmod(name, 0o770|os.ModeSetgid)
		}
		if err == nil {
			err = os.Chmod(name, 0o660)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	c.start(p)
	c.waitReady(p)
	if body, _ := p.must(t, "GET", "/v1/nodes/a?raw", "", nil); body != "1" {
		t.Errorf("the node holds %q", body)
	}
	if !strings.Contains(p.log.String(), "the group has permissions for the data directory") {
		t.Error("there is no warning")
	}
}

// TestEveryWriteIsSynced counts the system calls of the real process: each of several consecutive writes needs its own
// sync.
func TestEveryWriteIsSynced(t *testing.T) {
	t.Parallel()
	if exec.Command("strace", "-o", os.DevNull, "true").Run() != nil {
		t.Skip("strace isn't available; TestAnswersAreSynced in internal/cluster/member covers all but the system call")
	}
	trace := filepath.Join(t.TempDir(), "trace")
	c := &cluster{t: t, under: []string{"strace", "-D", "-f", "-e", "trace=fdatasync", "-e", "signal=none", "-o", trace}}
	p := c.startMembers(t, 1).members[0]
	syncs := func() int {
		b, err := os.ReadFile(trace)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Count(string(b), "fdatasync(")
	}
	before := syncs()
	const writes = 20
	for i := range writes {
		p.must(t, "PUT", fmt.Sprintf("/v1/nodes/n%d", i), "x", nil)
	}
	if n := syncs() - before; n < writes {
		t.Errorf("%d writes caused %d syncs", writes, n)
	}
}
