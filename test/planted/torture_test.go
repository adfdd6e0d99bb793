//go:build planted

package planted

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// TestControls shows that the torture test can fail: it must find a violation with disks that ignore flushes, and with each of three
// planted bugs. The reports stay in test/torture/out.
func TestControls(t *testing.T) {
	dir, torture := filepath.Join(root, "test/torture"), filepath.Join(t.TempDir(), "torture")
	if out, err := exec.Command("go", "build", "-C", dir, "-o", torture, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for name, args := range map[string][]string{
		"lying-disks":          {"-faults=power-all", "-lying-disks"},
		"speed-direct-no-sync": {"-faults=power-all"},
		"read-lease":           {"-faults=isolate"},
		"lock-second":          {"-faults=kill"},
	} {
		t.Run(name, func(t *testing.T) {
			if i := slices.IndexFunc(bugs, func(b bug) bool { return b.name == name }); i >= 0 {
				program := filepath.Join(t.TempDir(), "coord")
				if out, err := gotool("build", bugs[i].overlay(t), "-o", program, "./cmd/coord"); err != nil {
					t.Fatalf("%v\n%s", err, out)
				}
				args = append(args, "-coord", program)
			}
			cmd := exec.Command(torture, append(args, "-duration=2m", "-patience=30s", "-out=out/"+name)...)
			cmd.Dir = dir
			out, err := cmd.CombinedOutput()
			found := regexp.MustCompile(`(?m)^VIOLATION.*`).FindAll(out, -1)
			if cmd.ProcessState.ExitCode() == 77 {
				t.Skipf("%s", out)
			} else if len(found) == 0 {
				t.Errorf("no violation was found: %v\n%s", err, out)
			}
			for _, line := range found {
				t.Logf("%s", line)
			}
		})
	}
}
