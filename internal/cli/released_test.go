package cli

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/op"
)

var writeBaseline = flag.String("write-baseline", "", "`file` into which TestReleased writes today's commands")

// TestReleased: scripts written for any release keep working. Its commands, aliases, flags and exit codes still exist, though old
// names may be hidden. The names of flags are also those of environment variables and of keys in the configuration file.
func TestReleased(t *testing.T) {
	if *writeBaseline != "" {
		if err := os.WriteFile(*writeBaseline, []byte(commandLine(allCommands())), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	baselines, _ := filepath.Glob("../../.ci/baseline/*/commands.txt")
	if len(baselines) == 0 {
		t.Fatal("there is no baseline")
	}
	for _, file := range baselines {
		t.Run(filepath.Base(filepath.Dir(file)), func(t *testing.T) { checkReleased(t, file) })
	}
}

func checkReleased(t *testing.T, baseline string) {
	root := allCommands()
	text, err := os.ReadFile(baseline)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if name, exit, ok := strings.Cut(strings.TrimSpace(line), ": exit code "); ok {
			if code, _ := op.CodeOf(name); fmt.Sprint(errcode.Of(code).Exit) != exit {
				t.Errorf("%s had the exit code %s", name, exit)
			}
			continue
		}
		end := slices.IndexFunc(append(words, "-"), func(word string) bool { return word[0] == '-' })
		for name := range strings.SplitSeq(words[end-1], "|") {
			checkCommand(t, root, append(slices.Clone(words[:end-1]), name), words[end:])
		}
	}
}

func checkCommand(t *testing.T, root *cobra.Command, path, flags []string) {
	c, rest, err := root.Find(path[1:])
	if err != nil || len(rest) > 0 {
		t.Errorf("%s was a command", strings.Join(path, " "))
		return
	}
	for _, f := range flags {
		name, letter := strings.TrimPrefix(f, "--"), ""
		if l, long, ok := strings.Cut(name, "="); ok {
			name, letter = long, l[1:]
		}
		if now := c.Flag(name); now == nil || (letter != "" && now.Shorthand != letter) {
			t.Errorf("%s had the flag %s: keep it, if need be hidden", c.CommandPath(), f)
		}
	}
}

// commandLine lists commands with their aliases and flags, and error codes with their exit codes.
func commandLine(root *cobra.Command) string {
	var b strings.Builder
	var list func(c *cobra.Command)
	list = func(c *cobra.Command) {
		b.WriteString(strings.Join(append([]string{c.CommandPath()}, c.Aliases...), "|"))
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if c != root && root.LocalFlags().Lookup(f.Name) != nil && f.Shorthand == root.LocalFlags().Lookup(f.Name).Shorthand {
				return // every command has those
			}
			if f.Shorthand != "" {
				fmt.Fprintf(&b, " -%s=%s", f.Shorthand, f.Name)
			} else {
				b.WriteString(" --" + f.Name)
			}
		})
		b.WriteByte('\n')
		for _, sub := range c.Commands() {
			list(sub)
		}
	}
	list(root)
	for _, code := range op.Codes() {
		fmt.Fprintf(&b, "%s: exit code %d\n", code, errcode.Of(code).Exit)
	}
	return b.String()
}
