package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

// emptyDirectory takes all files from a running member at once, and waits until a write has stalled it.
func (p *process) emptyDirectory(t *testing.T) {
	socket := filepath.Join(p.dir, "admin.sock")
	if err := errors.Join(os.Rename(p.dir, p.dir+"-old"), os.Mkdir(p.dir, 0o700), os.Rename(filepath.Join(p.dir+"-old", "admin.sock"), socket)); err != nil {
		t.Fatal(err)
	}
	pollUntil(t, "the member to stall", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		p.do(ctx, "PUT", "/v1/nodes/later", "x", nil)
		_, text, _ := p.do(t.Context(), "GET", "/readyz", "", nil)
		return strings.Contains(text, "serving: this member can't write")
	})
}

// The memory of the only member has the last copy of the data.
func TestBackupAfterEmptiedDirectory(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	p, file := startCluster(t, 1).members[0], filepath.Join(t.TempDir(), "b")
	p.must(t, "PUT", "/v1/nodes/kept", "x", nil)
	p.emptyDirectory(t)
	expectOutput(t, 1, "can't write to its data directory", nil, binary, "check", "--member", "-e", p.http)
	p.admin(t, "backup", file)
	expectOutput(t, 0, "/kept", nil, binary, "backup", "show", file, "/kept")
}

func TestEmptiedDirectoryOfAnotherMember(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 3)
	n1 := c.members[0]
	c.members[2].emptyDirectory(t)
	pollUntil(t, "n1 to count n3 as down, and to know why", func() bool {
		_, body, _ := n1.do(t.Context(), "GET", "/v1/cluster/health", "", nil)
		return strings.Contains(body, `"kind":"down"`) && strings.Contains(body, `"kind":"data-dir"`)
	})
}

func TestCheckConfigOfRunningMember(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 2)
	n1, file := c.members[0], filepath.Join(t.TempDir(), "coord.yaml")
	for _, x := range []struct {
		options string
		code    int
		want    string
	}{
		{"data-dir: " + n1.dir + "\nname: other", 0, "ok"}, // a flag overrides the name
		{"data-dir: " + n1.dir + "\nzk-listen: " + c.members[1].http, 1, "already in use"},
		{"data-dir: " + n1.dir + "-typo", 0, "has no log"},
	} {
		if err := os.WriteFile(file, []byte(x.options+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		expectOutput(t, x.code, x.want, nil, binary, "check-config", file)
	}
}

// Without a journal, the commands that need a history say how to get one.
func TestHistoryTurnedOff(t *testing.T) {
	t.Parallel()
	p := (&cluster{t: t, env: []string{"COORD_JOURNAL_SIZE=0"}}).startMembers(t, 1).members[0]
	p.must(t, "PUT", "/v1/nodes/a", "x", nil)
	for _, args := range [][]string{{"history", "/a"}, {"get", "/a", "--at", "1"}, {"export", "/a", "--at", "1"}, {"undo", "/a", "--to", "1"}} {
		expectOutput(t, 1, "set its option journal-size", nil, append([]string{binary, "-e", p.http}, args...)...)
	}
}
