// Package scenariofile runs the files of github.com/cockroachdb/datadriven. Use it instead of
// datadriven.RunTest, which shows no difference for a short result, or within a long line.
package scenariofile

import (
	"flag"
	"regexp"
	"strings"
	"testing"

	"github.com/aymanbagabas/go-udiff"
	"github.com/cockroachdb/datadriven"
)

// Run compares the result of each command with the recorded one. With -rewrite, it records the
// results instead, so only one test may run a file in this way.
func Run(t *testing.T, path string, command func(*testing.T, *datadriven.TestData) string) {
	t.Helper()
	datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
		got := command(t, d)
		if got != "" && !strings.HasSuffix(got, "\n") {
			got += "\n"
		}

		if got != d.Expected && !d.Rewrite && !t.Failed() {
			t.Errorf("%s:\n%s%sIf the new result is right, record it with -rewrite.", d.Pos, d, Diff(d.Expected, got))
		}
		return got
	})
}

// Replay passes each command of a file to check, for a test that repeats another one's scenario in
// other circumstances. With -rewrite it skips the test, because the recorded results may still be
// the old ones.
func Replay(t *testing.T, path string, check func(*testing.T, *datadriven.TestData)) {
	t.Helper()
	if flag.Lookup("rewrite").Value.String() == "true" {
		t.Skip("the test reads the results that -rewrite replaces; run it again without that flag")
	}

	datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
		check(t, d)
		return d.Expected
	})
}

var (
	longLine = regexp.MustCompile(`.{121}`)

	// Breaks at fixed columns would make all the rest of a line differ after an insertion.
	breakPoint = regexp.MustCompile(`([,;])(.)`)
)

// Diff returns a unified difference. If that would have a long line, such as a response in JSON,
// it breaks all lines after their commas and semicolons, and begins each continuation with "…".
func Diff(want, got string) string {
	diff := udiff.Unified("want", "got", want, got)
	if !longLine.MatchString(diff) {
		return diff
	}

	broken := func(text string) string { return breakPoint.ReplaceAllString(text, "$1\n…$2") }
	return udiff.Unified("want", "got", broken(want), broken(got))
}
