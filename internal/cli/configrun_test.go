package cli

import (
	"os"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/cli/command"
)

// TestConfigRunFiles: no file is written for two purposes, and no template is overwritten, whatever the names of the files.
func TestConfigRunFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{"a.tmpl": "a", "b.tmpl": "b"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("out", "link"); err != nil {
		t.Fatal(err)
	}
	for flags, want := range map[string]string{
		"--template a.tmpl:a.tmpl":                         "a.tmpl is a template",
		"--template a.tmpl:./b.tmpl --template b.tmpl:out": "b.tmpl is a template",
		"--template a.tmpl:out --env-file ./a.tmpl":        "a.tmpl is a template",
		"--template a.tmpl:out --template b.tmpl:./out":    "./out would be written twice",
		"--template a.tmpl:out --template b.tmpl:link":     "link would be written twice",
		"--env-file out --fallback link":                   "link would be written twice",
		"--template a.tmpl:out --fallback a.tmpl":          "a.tmpl is a template",
		"--template a.tmpl:out --env-file link":            "out would be written twice",
	} {
		r := execute(t.Context(), "", append(strings.Fields("config run shop "+flags), "--", "true")...)
		if r.code != command.ExitWrapper || !strings.Contains(r.err, want) {
			t.Errorf("%s: exit code %d, %s", flags, r.code, r.err)
		}
	}
}
