//go:build planted

package planted

import (
	"encoding/json"
	"flag"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

var (
	order  = flag.String("order", "", "shuffle the bugs; the same text, such as a commit, gives the same order")
	tests  = flag.String("tests", "", "packages whose tests must catch the bugs (default: those of the list, then test/sim)")
	budget = flag.Duration("budget", 0, "plant no further bug after this time (default: no limit)")
)

// TestCaught adds each bug and expects a test to fail.
func TestCaught(t *testing.T) {
	begin, done := time.Now(), 0
	for _, b := range shuffled(*order) {
		if *budget > 0 && time.Since(begin) > *budget {
			break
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
				out, err := gotool("test", overlay, "-vet=off", "-count=1", "-short", "-failfast", "./"+p)
				if strings.Contains(out, "[build failed]") || strings.Contains(out, "[setup failed]") {
					t.Fatalf("the tests don't build:\n%s", out)
				}
				if err != nil {
					t.Logf("caught by %s %s", p, failed.FindString(out))
					return
				}
			}
			t.Errorf("no test fails although %s\nrepeat: go test -tags planted ./test/planted -v -run TestCaught/%s", b.does, b.name)
		})
	}
	t.Logf("planted %d of %d bugs", done, len(bugs))
}

var failed = regexp.MustCompile(`Test\w+`)

// shuffled returns the bugs in an order that depends only on text. If text is empty, it is the order of the list.
func shuffled(text string) []bug {
	if text == "" {
		return bugs
	}
	h := fnv.New64a()
	h.Write([]byte(text))
	list := append([]bug(nil), bugs...)
	rand.New(rand.NewPCG(h.Sum64(), 0)).Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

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
	out, err := cmd.CombinedOutput()
	return string(out), err
}
