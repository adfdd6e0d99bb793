package cli

import (
	"os"
	"strings"
	"testing"
	"time"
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
		"--template a.tmpl:out --env-file link":            "out would be written twice",
	} {
		r := execute(t.Context(), "", append(strings.Fields("config run shop "+flags), "--", "true")...)
		if r.code != exitWrapper || !strings.Contains(r.err, want) {
			t.Errorf("%s: exit code %d, %s", flags, r.code, r.err)
		}
	}
}

// TestBurst: changes in quick succession are applied together, after one random delay.
func TestBurst(t *testing.T) {
	const settle, spread = time.Second, time.Minute
	begin := time.Unix(0, 0)
	b := burst{}
	if got := b.changed(begin, settle, 0); got != settle {
		t.Errorf("after one change: %s", got)
	}
	for n := range 20 {
		now := begin.Add(time.Duration(n) * settle)
		if want := max(0, min(settle, maxSettles*settle-now.Sub(begin))); max(0, b.changed(now, settle, 0)) != want {
			t.Errorf("after a change %s after the first: want %s", now.Sub(begin), want)
		}
	}
	b = burst{}
	first := b.changed(begin, settle, spread)
	if again := b.changed(begin, settle, spread); first < settle || first >= settle+spread || again != first {
		t.Errorf("with a random delay: %s, then %s", first, again)
	}
}
