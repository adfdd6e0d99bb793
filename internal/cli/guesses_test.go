package cli

import (
	"bytes"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/cli/command"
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

// TestUnreadInput: a command that ignores its input says so, and leaves the input to others.
func TestUnreadInput(t *testing.T) {
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	t.Chdir(t.TempDir())
	if err := os.WriteFile("job.json", []byte("job"), 0o600); err != nil {
		t.Fatal(err)
	}

	open := func(name string) *os.File {
		f, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	pipe := func(data string, ended bool) *os.File {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { w.Close() })
		w.WriteString(data)
		if ended {
			w.Close()
		}
		return r
	}

	inLoop := open("job.json")
	inLoop.Read(make([]byte, 1))

	type trial struct {
		line    string
		in      *os.File
		warning string
		left    string
	}
	trials := []trial{
		{"queues push q -q", pipe("job", true), "the item is empty", "job"},
		{"queues push q -q", pipe("", false), "the item is empty", ""}, // the producer is slow
		{"queues push q -q", open("job.json"), "the item is empty", "job"},
		{"queues push q ''", pipe("job", true), "", "job"},
		{"queues push q", open(os.DevNull), "", ""},
		{"create /a", open("job.json"), "the value is empty", "job"},
		{"queues push q", inLoop, "", "ob"},
		{"create /b", pipe("", false), "", ""}, // as under ssh
		{"set /a @job.json", open(os.DevNull), "give - < job.json", ""},
		{"set /a @everyone", open(os.DevNull), "", ""},
	}
	if runtime.GOOS == "linux" { // other systems tell less about a pipe
		trials = append(trials, trial{"queues push q", pipe("", true), "", ""}, // as under cron
			trial{"create /c", pipe("job", true), "the value is empty", "job"})
	}

	for _, tc := range trials {
		var out, errs bytes.Buffer
		code := Run(t.Context(), words(tc.line), command.Stdio{In: tc.in, Out: &out, Err: &errs})
		if code != 0 || (errs.Len() > 0) != (tc.warning != "") || !strings.Contains(errs.String(), tc.warning) {
			t.Errorf("%s < %s: exit %d and %q, want the warning %q", tc.line, tc.in.Name(), code, &errs, tc.warning)
		}

		if left := make([]byte, len(tc.left)); tc.left != "" {
			tc.in.Read(left)
			if string(left) != tc.left {
				t.Errorf("%s < %s has read its input", tc.line, tc.in.Name())
			}
		}
		tc.in.Close()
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
		for _, hint := range slices.Concat(l.misread(), l.flagHints(l.named, ""), l.argumentHint(l.named)) {
			if hint == "" {
				t.Errorf("%q gets an empty hint", text)
			}
		}
	})
}
