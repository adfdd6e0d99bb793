package cli

import (
	"path/filepath"
	"strings"
	"testing"
)

// A worker that can't run its program fails before it connects. Otherwise each restart would cost an item an attempt.
func TestWorkerWithoutProgram(t *testing.T) {
	dir := t.TempDir()
	r := execute(t.Context(), "", "queues", "pop", "jobs", "--keep", "-e", "unix:"+filepath.Join(dir, "s"), "--timeout", "100ms",
		"--", filepath.Join(dir, "work.sh"))
	if r.code != 127 || !strings.Contains(r.err, "couldn't run") {
		t.Errorf("exit code %d: %s", r.code, r.err)
	}
}
