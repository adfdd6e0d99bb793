package cli

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	changelog "github.com/coord-kv/coord"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/compat"
	"github.com/coord-kv/coord/test/testenv"
)

var writeBaseline = flag.String("write-baseline", "", "`file` into which TestReleased writes today's commands")

// TestReleased: the commands, aliases, flags and exit codes of the last release still exist, unless
// a step in the changelog names them. The names of flags are also those of environment variables
// and of keys in the configuration file.
func TestReleased(t *testing.T) {
	baseline, err := os.ReadFile("../../.ci/baseline/commands.txt")
	if err != nil {
		t.Fatal(err)
	}
	if err := compat.Check(changelog.Text, testenv.LastRelease, breaksSince(string(baseline))); err != nil {
		t.Fatal(err)
	}
	if *writeBaseline != "" {
		if err := os.WriteFile(*writeBaseline, []byte(commandLine(allCommands())), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func TestBreaksSince(t *testing.T) {
	const baseline = `coord --timeout --gone
coord locks|lost
coord gone --flag
coord rm -R=recursive -x=yes --gone
no_node: exit code 3
no_node: exit code 99
`
	var got []string
	for _, b := range breaksSince(baseline) {
		got = append(got, strings.Join(b.Names, ","))
	}
	want := []string{"--gone", "lost", "gone", "rm,-x", "rm,--gone", "no_node"}
	if !slices.Equal(got, want) {
		t.Errorf("the breaks have the names %q, want %q", got, want)
	}
}

// breaksSince compares today's commands with a result of [commandLine].
func breaksSince(baseline string) []compat.Break {
	var breaks []compat.Break
	add := func(change string, names ...string) {
		names = slices.DeleteFunc(names, func(name string) bool { return name == "" }) // the root's
		breaks = append(breaks, compat.Break{Change: change, Names: names})
	}
	root := allCommands()
	for line := range strings.Lines(baseline) {
		if name, exit, ok := strings.Cut(strings.TrimSpace(line), ": exit code "); ok {
			if code, _ := op.CodeOf(name); fmt.Sprint(errcode.Of(code).Exit) != exit {
				add(name+" had the exit code "+exit, name)
			}
			continue
		}
		words := strings.Fields(line)
		end := slices.IndexFunc(append(words, "-"), func(word string) bool { return word[0] == '-' })
		for i, spelling := range strings.Split(words[end-1], "|") {
			path := append(slices.Clone(words[:end-1]), spelling)[1:]
			name := strings.Join(path, " ")
			c, rest, err := root.Find(path)
			switch {
			case err != nil || len(rest) > 0:
				add("coord "+name+" was a command", name)
			case i == 0: // its aliases have the same flags
				for _, f := range missingFlags(c, words[end:]) {
					add(c.CommandPath()+" had the flag "+f, name, f)
				}
			}
		}
	}
	return breaks
}

// missingFlags takes flags as --NAME or -LETTER=NAME, and returns the spellings that c lacks.
func missingFlags(c *cobra.Command, flags []string) []string {
	var missing []string
	for _, f := range flags {
		short, name, hasShort := strings.Cut(f, "=")
		if !hasShort {
			name = strings.TrimPrefix(f, "--")
		}
		switch now := c.Flag(name); {
		case now == nil:
			missing = append(missing, "--"+name)
		case hasShort && "-"+now.Shorthand != short:
			missing = append(missing, short)
		}
	}
	return missing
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
