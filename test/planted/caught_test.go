//go:build planted

package planted

import (
	"cmp"
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	sample = flag.Bool("sample", false, "plant only the bugs of CI's sample")
	tests  = flag.String("tests", "", "packages whose tests must catch the bugs (default: those of the list, then test/sim)")
)

// TestCaught adds each bug and expects a test to fail.
func TestCaught(t *testing.T) {
	done := 0
	for _, b := range bugs {
		if *sample && !slices.Contains(sampled, b.name) {
			continue
		}
		t.Run(b.name, func(t *testing.T) {
			done++
			overlay := b.overlay(t)
			for _, e := range b.edits {
				if out, err := gotool("build", overlay, "-o", os.DevNull, "./"+filepath.Dir(e.file)); err != nil {
					t.Fatalf("the code doesn't build with it: %v\n%s", err, out)
				}
			}
			packages := append(strings.Fields(b.tests), "test/sim")
			if *tests != "" {
				packages = strings.Fields(*tests)
			}
			for _, p := range packages {
				dir, run, aimed := strings.Cut(p, ":")
				args := []string{"-vet=off", "-count=1", "-run=" + cmp.Or(run, "."), "-failfast", "./" + dir}
				if dir == "test/sim" {
					args = append(args, "-seeds=20")
				}
				out, err := gotool("test", overlay, args...)
				if strings.Contains(out, "[build failed]") || strings.Contains(out, "[setup failed]") {
					t.Fatalf("the tests don't build:\n%s", out)
				}
				if err != nil {
					t.Logf("caught by %s %s", p, failed.FindString(out))
					if aimed {
						t.Logf("%.600s", out)
					}
					return
				}
			}
			t.Errorf("no test fails although %s\nrepeat: go test -tags planted ./test/planted -v -run TestCaught/%s", b.does, b.name)
		})
	}
	t.Logf("planted %d of %d bugs", done, len(bugs))
}

var failed = regexp.MustCompile(`Test\w+`)

// overlay writes the changed files, and the file that makes the go command use them.
func (b *bug) overlay(t *testing.T) string {
	files, err := b.plant()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	replace := map[string]string{}
	for path, text := range files {
		changed := filepath.Join(dir, strings.ReplaceAll(path, string(filepath.Separator), "+"))
		if err := os.WriteFile(changed, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		replace[path] = changed
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(name, list, 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func gotool(command, overlay string, args ...string) (string, error) {
	cmd := exec.Command("go", append([]string{command, "-overlay", overlay}, args...)...)
	cmd.Dir = root
	cmd.Env = append(cmd.Environ(), "RAPID_NOFAILFILE=true") // leave no files in the checkout
	out, err := cmd.CombinedOutput()
	return string(out), err
}
