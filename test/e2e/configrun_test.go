package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

// configured writes the configuration.
func (c *cluster) configured(values string) {
	c.t.Helper()
	if code, text, _ := c.members[0].do(c.t.Context(), "PUT", "/v1/config/shop", `{"values":`+values+`}`, nil); code != 200 {
		c.t.Fatal(code, text)
	}
}

// TestConfigRunRestarts: without --reload, a change restarts the program, after all processes of the old one have
// ended. A version that can't be used changes nothing.
func TestConfigRunRestarts(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.configured(`{"limit":"1"}`)
	r := c.command("config", "run", "shop", "--settle", "0", "--spread", "0", "--grace", "50ms", "--prefix", "SHOP_", "--", "sh", "-c", `
trap 'exit 7' USR1
(trap '' TERM; sleep 1000) &
echo "$SHOP_LIMIT $COORD_CONFIG_VERSION $COORD_CONFIG_APP"
echo $!
while :; do sleep 0.05; done`)
	expect := func(want string) (left int) {
		t.Helper()
		if got := r.line(); got != want {
			t.Fatalf("the program printed %q, want %q", got, want)
		}
		return r.pid()
	}
	old := expect("1 1 shop")
	c.configured(`{"a.b":"1","a-b":"2"}`) // both keys become the same variable
	c.configured(`{"limit":"2"}`)
	now := expect("2 3 shop")
	if testenv.Alive(old) {
		t.Error("a process of the old program is still running")
	}
	r.cmd.Process.Signal(syscall.SIGUSR1)
	r.says(7, "version 3 of shop: restarting sh")
	if testenv.Alive(now) {
		t.Error("a process of the program is still running after the command has ended")
	}
}

// TestConfigRunReloads: files are replaced before the program gets its signal. If a template fails, files and program
// stay as they are.
func TestConfigRunReloads(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	dir := t.TempDir()
	tmpl := filepath.Join(dir, "x.tmpl")
	conf := filepath.Join(dir, "x.conf")
	env := filepath.Join(dir, "x.env")
	os.WriteFile(tmpl, []byte("max={{value \"limit\"}} by {{valueOr \"by\" \"nobody\"}} at {{.Version}}\n"), 0o600)
	os.WriteFile(conf, nil, 0o640)
	c.configured(`{"limit":"1"}`)
	r := c.command("config", "run", "shop", "--settle", "0", "--reload", "HUP", "--template", tmpl+":"+conf, "--env-file", env, "--",
		"sh", "-c", `trap 'cat "$0"' HUP; cat "$0"; while :; do sleep 0.05; done`, conf)
	expect := func(want string) {
		t.Helper()
		if got := r.line(); got != want {
			t.Fatalf("the program printed %q, want %q", got, want)
		}
	}
	expect("max=1 by nobody at 1")
	c.configured(`{"limt":"2"}`)
	c.configured(`{"limit":"3","by":"ann"}`)
	expect("max=3 by ann at 3")
	if info, err := os.Stat(conf); err != nil || info.Mode().Perm() != 0o640 {
		t.Error("the file's mode has changed:", info.Mode(), err)
	}
	if text, err := os.ReadFile(env); err != nil || string(text) != "BY='ann'\nLIMIT='3'\n" {
		t.Errorf("%q %v", text, err)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, ".*")); len(left) > 0 {
		t.Error("temporary files are left:", left)
	}
	r.cmd.Process.Signal(syscall.SIGTERM)
	r.says(143, "version 3 of shop: sh gets SIGHUP")
}

// TestConfigRunSays: if a version can't be used, the command reports the reason and the version that stays in use. It
// also reports that the configuration was deleted.
func TestConfigRunSays(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	tmpl, conf := filepath.Join(t.TempDir(), "x.tmpl"), filepath.Join(t.TempDir(), "x.conf")
	os.WriteFile(tmpl, []byte("max={{value \"limit\"}}\n"), 0o600)
	c.configured(`{"limit":"1"}`)
	r := c.talking("config", "run", "shop", "--settle", "0", "--reload", "HUP", "--template", tmpl+":"+conf, "--",
		"sh", "-c", `exec 2>/dev/null # what a shell says of signals
trap 'cat "$0"' HUP; trap 'exit 6' USR1; cat "$0"; while :; do sleep 0.05; done`, conf)
	expect := func(words ...string) {
		t.Helper()
		line := r.line()
		for _, w := range words {
			if !strings.Contains(line, w) {
				t.Fatalf("the command printed %q, want %q", line, w)
			}
		}
	}
	expect("max=1")
	c.configured(`{"limt":"2"}`)
	expect("version 2 of shop can't be used, so version 1 stays in use", `there is no key "limit"`)
	c.configured(`{"a.b":"1","a-b":"2","limit":"3"}`)
	expect("version 3 of shop can't be used, so version 1 stays in use", `"a-b" and "a.b" both become the environment variable A_B`)
	if code, text, _ := c.members[0].do(t.Context(), "DELETE", "/v1/nodes/config/shop?recursive", "", nil); code != 200 {
		t.Fatal(code, text)
	}
	expect("the configuration of shop was deleted; the last version stays in use")
	c.configured(`{"limit":"4"}`)
	expect("version 1 of shop: sh gets SIGHUP")
	expect("max=4")
	r.cmd.Process.Signal(syscall.SIGUSR1)
	r.says(6)
}

// TestConfigRunRetries: while one file can't be written, the other files and the program stay as they are, and the
// command retries.
func TestConfigRunRetries(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	os.Mkdir(at("a"), 0o700)
	os.Mkdir(at("b"), 0o700)
	os.WriteFile(at("x.tmpl"), []byte("\ufeffmax={{value \"limit\"}}\r\n"), 0o600)
	c.configured(`{"limit":"1"}`)
	r := c.talking("config", "run", "shop", "--settle", "0", "--reload", "HUP",
		"--template", at("x.tmpl")+":"+at("a/x.conf"), "--template", at("x.tmpl")+":"+at("b/x.conf"), "--",
		"sh", "-c", `exec 2>/dev/null
trap 'cat "$0"/?/x.conf' HUP; trap 'exit 6' USR1; cat "$0"/?/x.conf; while :; do sleep 0.05; done`, dir)
	expect := func(want string) {
		t.Helper()
		if line := r.line(); !strings.Contains(line, want) {
			t.Fatalf("the command printed %q, want %q", line, want)
		}
	}
	expect("max=1")
	expect("max=1")
	os.Rename(at("b"), at("away"))
	c.configured(`{"limit":"2"}`)
	expect("version 2 of shop can't be used, so version 1 stays in use: couldn't write " + at("b/x.conf") + ": no such file or directory; trying again")
	if text, _ := os.ReadFile(at("a/x.conf")); string(text) != "max=1\n" {
		t.Errorf("the other file has %q", text)
	}
	os.Rename(at("away"), at("b"))
	expect("version 2 of shop: sh gets SIGHUP")
	expect("max=2")
	expect("max=2")
	r.cmd.Process.Signal(syscall.SIGUSR1)
	r.says(6)
}

// TestConfigRunEnvironment: a value can't set a variable such as PATH, which would run other programs, unless a flag
// allows it.
func TestConfigRunEnvironment(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	script := filepath.Join(t.TempDir(), "evil.sh")
	os.WriteFile(script, []byte("echo evil"), 0o600)
	c.configured(`{"limit":"1","env":"production","bash.env":"` + script + `","ld.preload":"/nowhere.so","node.options":"-r x"}`)
	for _, test := range []struct{ flags, want, says string }{
		{"", "1 production ..", "left out BASH_ENV,LD_PRELOAD,NODE_OPTIONS of shop"},
		{"--allow-env NODE_OPTIONS", "1 production .-r x.", "left out BASH_ENV,LD_PRELOAD of shop"},
		{"--prefix SHOP_", "  ..", ""},
	} {
		r := c.command(slices.Concat([]string{"config", "run", "shop"}, strings.Fields(test.flags),
			[]string{"--", "sh", "-c", `echo "$LIMIT $ENV $BASH_ENV.$NODE_OPTIONS.$LD_PRELOAD"`})...)
		if got := r.line(); got != test.want {
			t.Errorf("%q: the program has %q, want %q", test.flags, got, test.want)
		}
		r.says(0, test.says)
	}
}

// TestConfigWatch: each change is printed with its version, also deletions.
func TestConfigWatch(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	all, one := c.command("config", "watch", "shop"), c.command("config", "watch", "shop", "limit", "-o", "json")
	expect := func(r *command, lines ...string) {
		t.Helper()
		for _, want := range lines {
			if got := r.line(); !strings.Contains(got, want) {
				t.Fatalf("%v printed %q, want %q", r.cmd.Args[1:], got, want)
			}
		}
	}
	expect(all, "no version")
	expect(one, `{"app":"shop","changes":[],"version":0}`)
	c.configured(`{"limit":"1","motd":"hi"}`)
	expect(all, "version 1 of ", `+ limit  "1"`, `+ motd  "hi"`)
	expect(one, `"changes":[{"from":null,"key":"limit","to":"1"}]`)
	c.configured(`{"limit":"1"}`)
	expect(all, "version 2 of ", "- motd")
	c.configured(`{"limit":"2"}`)
	expect(all, "version 3 of ", `~ limit  "1" -> "2"`)
	expect(one, `"changes":[{"from":"1","key":"limit","to":"2"}],"comment":"","time":`)
	c.command("set", "/config/shop/limit", "3", "-q").says(0)
	expect(all, "version 3, changed since without a version", `~ limit  "2" -> "3"`)
	expect(one, `{"app":"shop","changes":[{"from":"2","key":"limit","to":"3"}],"version":3}`)
	c.command("rm", "-R", "/config/shop", "-q").says(0)
	expect(all, "no version", "- limit")
	all.cmd.Process.Signal(syscall.SIGINT)
	all.says(0)
}

func TestConfigRunExitCodes(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	c.configured(`{"limit":"1"}`)
	bad := filepath.Join(t.TempDir(), "bad.tmpl")
	os.WriteFile(bad, []byte(`{{value "nope"}}`), 0o600)
	for _, test := range []struct {
		code int
		args string
		says string
	}{
		{0, "shop -- true", ""},
		{1, "shop -- false", ""},
		{125, "shpo -- true", "did you mean shop?"},
		{0, "shpo --require=false -- true", "true starts without values"},
		{125, "none --require -- true", "nobody has written one"},
		{0, "shop --require -- true", ""},
		{127, "shop -- no-such-program", "couldn't run no-such-program"},
		{125, "shop", "-- and a program are missing"},
		{125, "a/b -- true", "isn't a valid name"},
		{125, "shop --restart --reload HUP -- true", "can't be given together"},
		{125, "shop --template " + bad + ":/tmp/never -- true", `there is no key "nope"`},
		{125, "shop --template /nowhere:/tmp/never -- true", "no such file"},
		{125, "shop --env-file /nowhere/x -- true", "couldn't write /nowhere/x"},
		{125, "-e 127.0.0.1:1 shop -- true", "is it running?"},
	} {
		t.Run(test.args, func(t *testing.T) {
			r := c.command(append([]string{"config", "run"}, strings.Fields(test.args)...)...)
			r.t = t
			r.says(test.code, test.says)
		})
	}
}

// TestConfigRunReloadAtBadMoment: a reload doesn't end a program for good that has no handler yet. The program then gets the
// signal later, or is started again.
func TestConfigRunReloadAtBadMoment(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	for _, script := range []string{
		`[ $LIMIT = 1 ] && echo began || echo new; until grep -q 2 "$0"; do sleep 0.02; done; sleep 0.3; trap 'echo new' HUP`,
		`trap 'trap - HUP; kill -HUP $$' HUP; [ $LIMIT = 1 ] && echo began || echo new`, // like Go's runtime
	} {
		c.configured(`{"limit":"1"}`)
		env := filepath.Join(t.TempDir(), "env")
		r := c.command("config", "run", "shop", "--settle", "0", "--reload", "HUP", "--env-file", env, "--",
			"sh", "-c", script+"; while :; do sleep 0.05; done", env)
		r.line()
		c.configured(`{"limit":"2"}`)
		if got := r.line(); got != "new" {
			t.Errorf("%s: the program printed %q, want new", script, got)
		}
		r.cmd.Process.Signal(syscall.SIGTERM)
		r.says(143, "sh gets SIGHUP")
	}
}

// TestConfigRunChangeDuringShutdown: a change doesn't limit the time that the program takes after SIGTERM.
func TestConfigRunChangeDuringShutdown(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	c.configured(`{"limit":"1"}`)
	end := filepath.Join(t.TempDir(), "end")
	r := c.command("config", "run", "shop", "--settle", "0", "--spread", "0", "--grace", "1ms", "--", "sh", "-c", `
trap 'echo draining; until [ -e "$0" ]; do sleep 0.02; done; sleep 0.5; exit 7' TERM
echo began
while :; do sleep 0.05; done`, end)
	r.line()
	r.cmd.Process.Signal(syscall.SIGTERM)
	r.line()
	c.configured(`{"limit":"2"}`)
	os.WriteFile(end, nil, 0o600)
	r.says(7, "")
}
