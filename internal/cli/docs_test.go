package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/cli/command"
)

// TestManPages: every command has a page, the first one has the exit codes, and tables stay tables.
func TestManPages(t *testing.T) {
	dir := t.TempDir()
	if r := execute(t.Context(), "", "docs", "man", dir); r.code != 0 {
		t.Fatalf("%+v", r)
	}
	visit(newRoot(command.Stdio{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard}), func(c *cobra.Command) {
		name := strings.ReplaceAll(c.CommandPath(), " ", "-")
		page, err := os.ReadFile(filepath.Join(dir, name+".1"))
		switch {
		case c.IsAdditionalHelpTopicCommand():
		case err != nil:
			t.Error(err)
		case !strings.Contains(string(page), `.TH "`+strings.ToUpper(name)+`" "1"`):
			t.Errorf("the page of %s is another one's:\n%.200s", c.CommandPath(), page)
		}
		table := ".EX\nCOORD_LOCK            the name of the lock\nCOORD_FENCING_TOKEN   a number"
		if name == "coord-lock" && !strings.Contains(string(page), table) {
			t.Errorf("the table is none any more:\n%s", page)
		}
		if strings.Contains(string(page), "--cacert") != (name == "coord") {
			t.Errorf("%s: the global flags belong on the first page, and on no other", name)
		}
		if name == "coord" && !strings.Contains(string(page), "history gone: a watch can") {
			t.Errorf("there are no exit codes:\n%s", page)
		}
	})
}

// TestRepetitions: each paragraph that the reference replaces by a link is still in its help text.
func TestRepetitions(t *testing.T) {
	help := map[string]string{}
	visit(newRoot(command.Stdio{}), func(c *cobra.Command) { help[c.CommandPath()] = "\n\n" + c.Long })

	for path, r := range repetitions {
		if help[path] == "" {
			t.Errorf("there is no command %q", path)
		}
		for _, start := range r.paragraphs {
			if n := strings.Count(help[path], "\n\n"+start); n != 1 {
				t.Errorf("the help of %s has %d paragraphs that begin with %q; want 1", path, n, start)
			}
		}
	}
}
