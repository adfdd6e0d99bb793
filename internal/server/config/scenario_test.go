package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/test/scenariofile"
)

// TestScenarios runs testdata/scenarios. Commands:
//
//	file    parses the input, or with the argument "quoted" the Go string in it, as a file. Prints its options, or
//	        the problems in it.
//	load    starts a member with the flags and variables in the input, and the last file. Prints its options and
//	        where each was set, or the problems.
func TestScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata/scenarios", func(t *testing.T, path string) {
		p := &player{t: t, file: filepath.Join(t.TempDir(), "coord.yaml"), home: t.TempDir()}
		t.Setenv("HOME", p.home)
		scenariofile.Run(t, path, func(t *testing.T, d *datadriven.TestData) string {
			play := map[string]func(*datadriven.TestData) string{"file": p.playFile, "load": p.playLoad}[d.Cmd]
			if play == nil {
				t.Fatalf("%s: no such command %q", d.Pos, d.Cmd)
			}
			return strings.NewReplacer(p.file, "coord.yaml", p.home, "HOME").Replace(play(d))
		})
	})
}

type player struct {
	t          *testing.T
	file, home string
}

func (p *player) playFile(d *datadriven.TestData) string {
	text := d.Input
	if d.HasArg("quoted") {
		var err error
		if text, err = strconv.Unquote(text); err != nil {
			p.t.Fatal(err)
		}
	}
	if err := os.WriteFile(p.file, []byte(text), 0o600); err != nil {
		p.t.Fatal(err)
	}
	checked, err := CheckFile(p.file)
	if err != nil {
		return err.Error()
	}
	c := New()
	f, _ := readFile(p.file)
	c.apply(f)
	return c.show() + fmt.Sprintln("missing", checked.Missing())
}

func (p *player) playLoad(d *datadriven.TestData) string {
	var args []string
	env := map[string]string{}
	for line := range strings.Lines(d.Input) {
		line = strings.Replace(strings.TrimSpace(line), "FILE", p.file, 1)
		if name, v, _ := strings.Cut(line, "="); strings.HasPrefix(name, "COORD_") {
			env[name] = v
		} else {
			args = append(args, line)
		}
	}
	c, flags := New(), pflag.NewFlagSet("serve", pflag.ContinueOnError)
	c.Register(flags)
	if err := flags.Parse(args); err != nil {
		return err.Error()
	}
	lookup := func(name string) (string, bool) { v, ok := env[name]; return v, ok }
	if err := c.Load(flags, lookup); err != nil {
		return err.Error()
	}
	return c.show()
}

// show formats the options that were set.
func (c *Config) show() string {
	var b strings.Builder
	for _, o := range c.Options() {
		if where := c.origins[o.Name]; where != "" && !o.FlagOnly {
			fmt.Fprintf(&b, "%s = %s (%s)\n", o.Name, o.Value, where)
		}
	}
	return b.String()
}

func TestUnreadableFiles(t *testing.T) {
	dir := t.TempDir()
	huge := filepath.Join(dir, "huge")
	if err := os.WriteFile(huge, make([]byte, maxFile+1), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		filepath.Join(dir, "none"): "no such file", dir: "not a regular file", "/dev/zero": "not a regular file", huge: "more than 1MiB",
	} {
		if _, err := CheckFile(name); err == nil || !strings.Contains(err.Error(), name+": ") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", name, err, want)
		}
	}
}

// Every option has a help text, a group, a valid default and a unique name.
func TestTable(t *testing.T) {
	var names []string
	for _, o := range New().Options() {
		if o.Help == "" || o.Group == "" {
			t.Errorf("%s: help %q, group %q; want both", o.Name, o.Help, o.Group)
		}
		if v := o.Value.String(); v != "" {
			if err := o.Value.Set(v); err != nil || o.Value.String() != v {
				t.Errorf("%s: the default %q: %v, %q", o.Name, v, err, o.Value)
			}
		}
		names = append(names, o.Name)
	}
	slices.Sort(names)
	if len(slices.Compact(names)) != len(New().Options()) {
		t.Error("two options have one name")
	}
	if err := New().check(); err != nil {
		t.Error(err)
	}
}

// Effective returns all options with their origin, and without secrets.
func TestEffective(t *testing.T) {
	c, flags := New(), pflag.NewFlagSet("serve", pflag.ContinueOnError)
	c.Register(flags)
	file := filepath.Join(t.TempDir(), "c.yaml")
	if err := os.WriteFile(file, []byte("name: n1\ndata-dir: d\ntick: 100ms\nevent-history-size: 1GiB\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{"--config", file, "--election-timeout", "1s", "--max-subscriptions", "5",
		"--super", "ann:SAEdK8CfyBKmtXOPXS0bJdKRlaU="}
	err := flags.Parse(args)
	if err == nil {
		err = c.Load(flags, func(name string) (string, bool) { return map[string]string{"COORD_TICK": "20ms"}[name], true })
	}
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, s := range c.Effective() {
		if s.From != "default" {
			got = append(got, s.Name+"="+s.Value+" "+strings.TrimPrefix(s.From, file))
		}
	}
	want := []string{
		"config=" + file + " --config", "name=n1 :1", "data-dir=d :2", "super=ann:… --super", "event-history-size=1GiB :4", "tick=20ms COORD_TICK",
		"election-timeout=1s --election-timeout", "max-subscriptions=5 --max-subscriptions",
	}
	if !slices.Equal(got, want) || len(c.Effective()) != len(c.Options()) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestWarnings(t *testing.T) {
	c := New()
	if w := c.Warnings(4_000_000_000); len(w) > 0 {
		t.Errorf("the defaults: %q", w)
	}
	c.Listen = ":7070"
	c.PeerListen = "10.0.0.1:7071"
	c.ElectionTimeout = 2 * second
	if err := (members{&c.Cluster}).Set("a=h:1,b=h:2,c=h:3"); err != nil {
		t.Fatal(err)
	}
	got := strings.Join(c.Warnings(4*second), "\n")
	for _, want := range []string{"clients connect to :7070", "members connect to 10.0.0.1:7071", "below 16s"} {
		if !strings.Contains(got, want) {
			t.Errorf("there is no %q in\n%s", want, got)
		}
	}
}
