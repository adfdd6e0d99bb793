package command

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/test/testenv"
)

// prepared returns the flags of a command line, in a small tree of commands.
func prepared(t *testing.T, line ...string) *Globals {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	root, add := &cobra.Command{Use: "coord", TraverseChildren: true}, &cobra.Command{Use: "add"}
	g := NewGlobals(Stdio{}, func() *cobra.Command { return root })
	add.Flags().String("token-file", "", "")
	rm := &cobra.Command{Use: "rm", RunE: func(c *cobra.Command, _ []string) error { return g.Prepare(c) }}
	root.AddCommand(g.WithFlags(rm), g.WithFlags(add), &cobra.Command{Use: "dev"})

	g.WithFlags(root).SetArgs(append([]string{"rm"}, line...))
	if err := root.Execute(); err != nil {
		t.Fatal(err)
	}
	return g
}

func TestAdviseError(t *testing.T) {
	g := prepared(t, "-e", "a")
	for next, want := range map[string]string{
		"coord rm /x":                          "coord rm /x --endpoints a",
		"coord rm '/x --endpoints b'":          "coord rm '/x --endpoints b' --endpoints a",
		`coord rm 'x'\'' -- y'`:                `coord rm 'x'\'' -- y' --endpoints a`,
		"coord rm -- -x":                       "coord --endpoints a rm -- -x",
		"coord rm /x --endpoints b":            "coord rm /x --endpoints b",
		"coord add x":                          "coord add x --endpoints a",
		"coord rm --help":                      "coord rm --help",
		"coord dev":                            "coord dev",
		"or else: coord rm /x":                 "or else: coord rm /x --endpoints a",
		"run coord rm /x, or coord add and go": "run coord rm --endpoints a /x, or coord add --endpoints a and go",
		`coord can't, and "coord rm" is taken`: `coord can't, and "coord rm" is taken`,
	} {
		e := &Error{Next: next}
		g.AdviseError(e)
		if e.Next != want {
			t.Errorf("%s became\n%s, want\n%s", next, e.Next, want)
		}
	}
}

// A command with a --token-file of its own would store the caller's token.
func TestAdviseKeepsMeaningOfTokenFile(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("t", []byte(spec.NewToken()), 0o600); err != nil {
		t.Fatal(err)
	}

	const advice, want = "coord add x", "coord --token-file t add x"
	g := prepared(t, "--token-file", "t")
	for _, got := range []string{g.AdviseLine(advice), g.AdviseIn(advice)} {
		if got != want {
			t.Errorf("%s became %s, want %s", advice, got, want)
		}
	}
}

func TestPasteableInShells(t *testing.T) {
	testenv.Long(t)
	words := []string{
		"", "plain", "a b", `a\'; echo rest; #`, `\\`, `end\`, "it's", `"$HOME"`, "=ls", "%self", "~", "*", "{a,b}", "(ls)", "!!",
		"ü", "a\u00a0b", "-a\tb", "two\nlines", "50%\r'\\n", "\x1b[0m", "\u202eabc1",
	}
	line := `printf '%s\000'`
	for _, word := range words {
		line += " " + Pasteable(word)
	}

	for _, shell := range []string{"sh", "bash", "zsh", "fish"} {
		t.Run(shell, func(t *testing.T) {
			testenv.NeedPrograms(t, shell)
			t.Setenv("HOME", t.TempDir())
			out, err := exec.Command(shell, "-c", line).Output()
			if want := strings.Join(words, "\x00") + "\x00"; err != nil || string(out) != want {
				t.Errorf("%s: %v, printed\n%q, want\n%q", line, err, out, want)
			}
		})
	}
}
