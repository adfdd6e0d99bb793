// Package planted tests the tests: it adds known bugs to the code, one at a time, and expects a test to fail for each.
//
// Add a bug to the list in bugs_test.go for each new feature:
//
//	{"cas-older", "a compare-and-set succeeds with the previous version", []edit{
//		{"fsm/change.go", `c.Version != n.version`, `c.Version < n.version-1`},
//	}, "fsm"},
//
// An entry has a name, the effect, the edits (file, text that occurs exactly once there, replacement), and the packages whose tests
// should catch the bug. With a pattern, as in test/whole:TestWhole/storm, only those tests run. The simulator runs if they all pass.
// The bugs are never compiled into coord: the tests run on changed copies of the files.
//
// "go test ./test/planted" fails if an edit no longer fits the code.
package planted

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// root is the module's directory, to which the paths in the list are relative.
const root = "../.."

// sampled are the bugs that CI plants. They are spread over the parts of coord, and some are left to the simulator.
var sampled = []string{
	"cas-older", "watch-twice", "no-log-sync", "read-lease", "expiry-early-1", "lock-second", "backup-unchecked", "tls-claimed-name",
}

// plant returns the new content of the files that the bug changes, by absolute path.
func (b *bug) plant() (map[string]string, error) {
	files := map[string]string{}
	for _, e := range b.edits {
		path, err := filepath.Abs(filepath.Join(root, e.file))
		if err != nil {
			return nil, err
		}
		if _, ok := files[path]; !ok {
			text, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			files[path] = string(text)
		}
		if n := strings.Count(files[path], e.old); n != 1 {
			return nil, fmt.Errorf("%s contains this text %d times instead of once:\n\t%s", e.file, n, e.old)
		}
		files[path] = strings.Replace(files[path], e.old, e.new, 1)
	}
	return files, nil
}

// listedIn returns the file that has the bug's entry.
func (b bug) listedIn() string {
	files, _ := filepath.Glob("*_test.go")
	for _, file := range files {
		if text, _ := os.ReadFile(file); strings.Contains(string(text), `{"`+b.name+`",`) {
			return file
		}
	}
	return "*_test.go"
}

// All bugs in the list can be added to the current code.
func TestList(t *testing.T) {
	seen := map[string]bool{}
	for _, b := range bugs {
		if seen[b.name] {
			t.Errorf("two bugs are named %s", b.name)
		}
		seen[b.name] = true
		for p := range strings.FieldsSeq(b.tests) {
			p, _, _ = strings.Cut(p, ":")
			if tests, _ := filepath.Glob(filepath.Join(root, strings.TrimSuffix(p, "/..."), "*_test.go")); len(tests) == 0 {
				t.Errorf("%s should be caught in %s, which has no tests", b.name, p)
			}
		}
		if _, err := b.plant(); err != nil {
			t.Errorf("%s can't be planted any more: %v\n"+
				"If its code is gone, delete its entry in test/planted/%s. Otherwise change the entry so that it has this effect again: %s.\n"+
				"Then check that a test catches it: go test -tags planted ./test/planted -run TestCaught/%s", b.name, err, b.listedIn(), b.does, b.name)
		}
	}
	for _, name := range sampled {
		if !seen[name] {
			t.Errorf("the sample has %s, which isn't in the list", name)
		}
	}
}
