package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func eachCommand(c *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{c}
	for _, sub := range c.Commands() {
		all = append(all, eachCommand(sub)...)
	}
	return all
}

// TestGuessesLeadSomewhere: each guess applies to some command, and what it names exists there.
func TestGuessesLeadSomewhere(t *testing.T) {
	root := allCommands()
	all := eachCommand(root)
	for _, g := range guesses {
		for word := range strings.SplitSeq(g.typed, ", ") {
			applies := func(c *cobra.Command) bool {
				found, _ := findGuess(c, word)
				return found == g
			}

			i := slices.IndexFunc(all, applies)
			if i < 0 {
				t.Errorf("%q of %+v applies to no command", word, g)
				continue
			}
			checkAdvice(t, all[i], g.meant)
		}

		for path := range strings.SplitSeq(g.in, ", ") {
			if _, rest, _ := root.Find(strings.Fields(path)); len(rest) > 0 && path != top {
				t.Errorf("%+v is for %q, which is no command", g, path)
			}
		}
		for _, m := range regexp.MustCompile(`coord ([^|;,]+)`).FindAllStringSubmatch(g.note, -1) {
			checkAdvice(t, root, m[1])
		}
	}
}

// checkAdvice checks the command and the flags of words that follow the command c.
func checkAdvice(t *testing.T, c *cobra.Command, advice string) {
	t.Helper()
	l := readLine(c, strings.Fields(advice))
	if advice != "" && advice[0] != '-' && l.named == c {
		t.Errorf("%s has no command for %q", c.CommandPath(), advice)
	}

	for _, flag := range l.flags {
		if lookup(l.named, flag) == nil {
			t.Errorf("%s has no flag %s, which %q names", l.named.CommandPath(), flag, advice)
		}
	}
}

// TestEveryFlagReadsUnits: no flag has the library's own reader, which takes 010 for 8.
func TestEveryFlagReadsUnits(t *testing.T) {
	checked := 0
	for _, c := range eachCommand(allCommands()) {
		for _, name := range flagNames(c) {
			v := c.Flags().Lookup(name).Value
			texts, ok := map[string][2]string{
				"duration": {"60", "needs a unit"}, "size": {"16MB", "write 16MiB"},
				"int": {"1,000", "write 1000"}, "uint": {"1,000", "write 1000"},
			}[strings.TrimRight(v.Type(), "2346")]
			if !ok {
				continue
			}

			checked++
			if err := v.Set(texts[0]); err == nil || !strings.Contains(err.Error(), texts[1]) {
				t.Errorf("%s --%s %s: got the error %v, want %q", c.CommandPath(), name, texts[0], err, texts[1])
			}
		}
	}
	if checked < 100 {
		t.Errorf("only %d flags were checked", checked)
	}
}

// FuzzLine: any line can be read, because that happens before each command.
func FuzzLine(f *testing.F) {
	for _, line := range []string{"-é --=x - lock -xn 5 a -- b", "watch * -ex=1", "-e", "kv get -recurse --"} {
		f.Add(line)
	}

	root := allCommands()
	f.Fuzz(func(t *testing.T, text string) {
		l := readLine(root, strings.Split(text, " "))
		_ = l.checkDashes() // it must not panic
		for _, hint := range slices.Concat(l.flagHints(l.named, ""), l.argumentHint(l.named)) {
			if hint == "" {
				t.Errorf("%q gets an empty hint", text)
			}
		}
	})
}
