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

// TestConfigRunFirstVersion: a template leaves out a node without a port, and --require also applies to the file of --fallback.
func TestConfigRunFirstVersion(t *testing.T) {
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	t.Chdir(t.TempDir())
	if err := os.WriteFile("tmpl", []byte(`{{range service "web"}}{{.HostPort}};{{end}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(line string) result { return execute(t.Context(), "", strings.Fields(line)...) }
	run(`set -p /services/web/a {"address":"10.0.0.1","status":"passing"}`)
	run(`set -p /services/web/b {"address":"10.0.0.2","status":"passing","port":80}`)
	r := run("config run shop --template tmpl:out --fallback saved -- true")
	if out, _ := os.ReadFile("out"); r.code != 0 || string(out) != "10.0.0.2:80;" {
		t.Errorf("the file has %q; exit code %d, %s", out, r.code, r.err)
	}
	r = run("config run shop --require --fallback saved --endpoints unix:nobody.sock -- true")
	if r.code != command.ExitWrapper || !strings.Contains(r.err, "saved has no configuration") {
		t.Errorf("exit code %d, %s", r.code, r.err)
	}
}
