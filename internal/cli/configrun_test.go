package cli

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/test/testenv"
)

// TestConfigRunFiles: no file is written for two purposes, and no template is overwritten, whatever the names of the files.
func TestConfigRunFiles(t *testing.T) {
	testenv.NeedProcesses(t)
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

// TestConfigRunFirstVersion: a template leaves out a node without a port, and the file of
// --fallback must have a configuration too.
func TestConfigRunFirstVersion(t *testing.T) {
	testenv.NeedProcesses(t)
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	t.Chdir(t.TempDir())
	if err := os.WriteFile("tmpl", []byte(`{{range service "web"}}{{.HostPort}};{{end}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(line string) result { return execute(t.Context(), "", strings.Fields(line)...) }
	run(`set -p /services/web/a {"address":"10.0.0.1","status":"passing"}`)
	run(`set -p /services/web/b {"address":"10.0.0.2","status":"passing","port":80}`)
	r := run("config run shop --require=false --template tmpl:out --fallback saved -- true")
	if out, _ := os.ReadFile("out"); r.code != 0 || string(out) != "10.0.0.2:80;" {
		t.Errorf("the file has %q; exit code %d, %s", out, r.code, r.err)
	}
	r = run("config run shop --fallback saved --endpoints unix:nobody.sock -- true")
	if r.code != command.ExitWrapper || !strings.Contains(r.err, "saved has no configuration") {
		t.Errorf("exit code %d, %s", r.code, r.err)
	}
}

// TestConfigRunKeepsWhatIsGood: neither a refused file nor an empty cluster replaces the files of the last start.
func TestConfigRunKeepsWhatIsGood(t *testing.T) {
	testenv.NeedProcesses(t)
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	t.Chdir(t.TempDir())
	if err := os.WriteFile("tmpl", []byte(`{{value "a"}} {{range service "web"}}{{.Address}}{{end}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(line string) { execute(t.Context(), "", strings.Fields(line)...) }
	start := func(code int, file, note string, flags ...string) {
		t.Helper()
		args := append([]string{"config", "run", "shop", "--template", "tmpl:o ut", "--check", "! grep -H bad {} >&2"}, flags...)
		r := execute(t.Context(), "", append(args, "--", "true")...)
		if out, _ := os.ReadFile("o ut"); r.code != code || string(out) != file || !strings.Contains(r.err, note) {
			t.Errorf("the file has %q; exit code %d, %s", out, r.code, r.err)
		}
	}
	run("config set shop a=good")
	start(0, "good ", "", "--fallback=saved")
	run("config set shop a=bad")
	start(command.ExitWrapper, "good ", "o ut:bad")
	start(0, "good ", "starting from saved", "--fallback=saved")
	run("config set shop a=good")
	run(`set -p /services/web/a {"address":"bad","status":"passing","port":80}`)
	start(0, "good ", "exit code 1", "--fallback=saved")
	run("rm -R /services/web")
	run("rm -R /config/shop")
	for range 2 {
		start(0, "good ", "the cluster has no configuration of shop", "--fallback=saved")
	}
	if left, _ := os.ReadDir("."); len(left) != 3 {
		t.Errorf("the directory has %v", left)
	}

	// The same while the program runs. The check ends the program's wait after it has seen the bad file.
	run("config set shop a=first")
	wait := func(file string) string { return "until [ -e " + file + " ]; do sleep 0.02; done" }
	done := make(chan result)
	go func() {
		done <- execute(t.Context(), "", "config", "run", "shop", "--settle=0", "--reload=HUP", "--template", "tmpl:live",
			"--check", "grep -q bad {} && touch seen && echo too bad && exit 3; true", "--", "sh", "-c", "touch began; "+wait("seen"))
	}()
	exec.Command("sh", "-c", wait("began")).Run()
	run("config set shop a=bad")
	r := <-done
	if out, _ := os.ReadFile("live"); string(out) != "first " || !strings.Contains(r.err, "exit code 3; trying again\n  too bad") {
		t.Errorf("the file has %q; %s", out, r.err)
	}
}

// TestConfigRunLongValue: a value that no variable can hold is passed only in files. Without files, its version isn't used.
func TestConfigRunLongValue(t *testing.T) {
	testenv.NeedProcesses(t)
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	t.Chdir(t.TempDir())
	run := func(line string) result { return execute(t.Context(), "", strings.Fields(line)...) }
	const longest = 128<<10 - len("CA=") - 1
	run("config set shop ca=" + strings.Repeat("x", longest))
	if r := run("config run shop --fallback saved -- true"); r.code != 0 || r.err != "" {
		t.Errorf("with the longest value: exit code %d, %s", r.code, r.err)
	}
	run("config set shop ca=" + strings.Repeat("x", longest+1))
	for flags, want := range map[string]string{"--fallback saved": "starting from saved with version 1", "--env-file env": "CA of shop is too long for a variable"} {
		if r := run("config run shop " + flags + " -- true"); r.code != 0 || !strings.Contains(r.err, want) {
			t.Errorf("%s: exit code %d, %s; want 0 and %q", flags, r.code, r.err, want)
		}
	}
}

// TestConfigRunChecksVariables: at the start, a check without a template has the program's
// environment and no argument, and a version that it refuses doesn't replace the fallback.
func TestConfigRunChecksVariables(t *testing.T) {
	testenv.NeedProcesses(t)
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	t.Chdir(t.TempDir())
	start := func(code int, out, note string, flags ...string) {
		t.Helper()
		args := append([]string{"config", "run", "shop", "--check", `test "$COORD_CONFIG_APP $LIMIT" = "shop good"`}, flags...)
		r := execute(t.Context(), "", append(args, "--", "printenv", "LIMIT")...)
		if r.code != code || r.out != out || !strings.Contains(r.err, note) {
			t.Errorf("%q: exit code %d, %q, %s; want %d, %q and %q", flags, r.code, r.out, r.err, code, out, note)
		}
	}

	execute(t.Context(), "", "config", "set", "shop", "limit=good")
	start(0, "good\n", "", "--fallback=saved")
	start(command.ExitWrapper, "", "join commands with &&", "--check=true")

	execute(t.Context(), "", "config", "set", "shop", "limit=bad")
	start(command.ExitWrapper, "", "the check of the new variables failed with exit code 1")
	for range 2 {
		start(0, "good\n", "starting from saved with version 1", "--fallback=saved")
	}

	r := execute(t.Context(), "", "config", "run", "shop", "--check", "cat {}", "--", "true")
	if r.code != command.ExitWrapper || !strings.Contains(r.err, "{} stands for the file of a --template") {
		t.Errorf("with {}: exit code %d, %s", r.code, r.err)
	}
}

// TestConfigRunBadChange: a check keeps a bad value from the running program. Without a check, the
// command says which change has ended the program.
func TestConfigRunBadChange(t *testing.T) {
	testenv.NeedProcesses(t)
	const (
		version = "config set shop limit=bad"
		direct  = "set /config/shop/limit bad"
		check   = `--check=test "$LIMIT" = good || { touch seen; exit 3; }; true`
		program = `test "$LIMIT" = good || exit 7; touch began; until [ -e seen ]; do sleep 0.02; done`
	)
	for name, c := range map[string]struct {
		change string
		flags  []string
		code   int
		want   string
	}{
		"checked":            {version, []string{check}, 0, "version 2 of shop can't be used, so version 1 stays in use"},
		"checked, direct":    {direct, []string{check}, 0, "a direct write to shop can't be used"},
		"no check":           {version, nil, 7, "sh failed with exit code 7, right after version 2 of shop was applied"},
		"no check, direct":   {direct, nil, 7, "right after a direct write to shop was applied"},
		"template unchanged": {version, []string{"--template=tmpl:out", check}, 7, "version 2 of shop: restarting sh"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("COORD_ENDPOINTS", startMember(t))
			t.Chdir(t.TempDir())
			if err := os.WriteFile("tmpl", []byte("constant"), 0o600); err != nil {
				t.Fatal(err)
			}
			execute(t.Context(), "", "config", "set", "shop", "limit=good")

			done := make(chan result)
			go func() {
				args := append(strings.Fields("config run shop --settle=0 --spread=0"), c.flags...)
				done <- execute(t.Context(), "", append(args, "--", "sh", "-c", program)...)
			}()
			exec.Command("sh", "-c", "until [ -e began ]; do sleep 0.02; done").Run()
			execute(t.Context(), "", strings.Fields(c.change)...)

			if r := <-done; r.code != c.code || !strings.Contains(r.err, c.want) {
				t.Errorf("exit code %d, %s; want %d and %q", r.code, r.err, c.code, c.want)
			}
		})
	}
}

// TestConfigRunRollbackAdvice: the proposed rollback reaches the same cluster, keeps an earlier direct
// write, and works only once. If no version has the last good value, none is proposed.
func TestConfigRunRollbackAdvice(t *testing.T) {
	testenv.NeedProcesses(t)
	const program = `test "$LIMIT" != bad || exit 7; touch began; exec sleep 600`
	for name, c := range map[string]struct {
		hotFix, change string
		advises        bool
	}{
		"version":      {"db", "config set shop limit=bad", true},
		"direct write": {"db", "set /config/shop/limit bad", true},
		"overwritten":  {"limit", "config set shop limit=bad", false},
		"two versions": {"db", "config set shop tls=on limit=refused; config set shop limit=bad", false},
		"two kinds":    {"db", "config set shop tls=on limit=refused; set /config/shop/limit bad", false},
	} {
		t.Run(name, func(t *testing.T) {
			endpoint := startMember(t)
			t.Chdir(t.TempDir())
			run := func(line string, more ...string) result {
				return execute(t.Context(), "", append(strings.Fields(line+" --endpoints "+endpoint), more...)...)
			}
			run("config set shop limit=good db=old")
			run("set /config/shop/" + c.hotFix + " fixed")

			done := make(chan result)
			go func() {
				done <- run("config run shop --settle=0 --spread=0", "--check", "test $LIMIT != refused", "--", "sh", "-c", program)
			}()
			exec.Command("sh", "-c", "until [ -e began ]; do sleep 0.02; done").Run()
			for line := range strings.SplitSeq(c.change, ";") {
				run(line)
			}
			said := (<-done).err
			_, advice, advises := strings.Cut(said, "to roll back, run coord ")
			advice, _, _ = strings.Cut(advice, "\n")
			if advises != c.advises || !strings.Contains(said, "see: coord config diff shop 1 --endpoints") {
				t.Fatalf("the command says %s; want a diff, and a rollback: %t", said, c.advises)
			}
			if !advises {
				return
			}
			if !strings.HasSuffix(advice, " --endpoints "+endpoint) {
				t.Fatalf("%q lacks the endpoint", advice)
			}

			for _, limit := range []string{"good", "better"} {
				r := execute(t.Context(), "", strings.Fields(advice)...)
				if got := run("config get shop -o env").out; !strings.Contains(got, limit) || !strings.Contains(got, "fixed") {
					t.Errorf("after %s (%s), the values are %q; want %s and fixed", advice, r.err, got, limit)
				}
				run("config set shop limit=better")
			}
		})
	}
}

// TestConfigNamesKeyThatIsNotText: the other values are used, and a warning names the key.
func TestConfigNamesKeyThatIsNotText(t *testing.T) {
	testenv.NeedProcesses(t)
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	execute(t.Context(), "", "config", "set", "shop", "limit=1", "logo=text")
	execute(t.Context(), "\xff", "set", "/config/shop/logo", "-")

	for _, line := range []string{"config get shop", "config get shop -o json", "config run shop -- true"} {
		r := execute(t.Context(), "", strings.Fields(line)...)
		if r.code != 0 || !strings.Contains(r.err, "WARNING: /config/shop/logo is left out") {
			t.Errorf("%s: exit code %d and %q, want 0 and a warning", line, r.code, r.err)
		}
	}
}
