package cli

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// typedLine is the command line as typed by the user, without the program's name. Proposed commands are made by
// changing its words, so that no other argument is lost.
type typedLine []string

type typedKey struct{}

// withTyped returns a context with the typed command line.
func withTyped(ctx context.Context, words []string) context.Context {
	return context.WithValue(ctx, typedKey{}, typedLine(words))
}

func typed(c *cobra.Command) typedLine {
	line, _ := c.Context().Value(typedKey{}).(typedLine)
	return line
}

// argument returns the position of c's argument n in the line, counted from 0, or -1 if there is none. It calls flag
// for each flag before it.
func (l typedLine) argument(c *cobra.Command, n int, flag func(*pflag.Flag, string)) int {
	path := []*cobra.Command{c}
	c.VisitParents(func(p *cobra.Command) { path = slices.Insert(path, 0, p) })
	rest := []string(l)
	for i := 0; ; i++ {
		flags := path[min(i, len(path)-1)].Flags() // after the subcommand, the same letter can be another flag
		flags.SetInterspersed(false)               // parse only up to the next argument
		err := flags.ParseAll(rest, func(f *pflag.Flag, value string) error { flag(f, value); return nil })
		flags.SetInterspersed(true)
		if err != nil || flags.NArg() == 0 {
			return -1
		}
		rest = slices.Clone(flags.Args())
		if i == len(path)-1+n {
			return len(l) - len(rest)
		}
		rest = rest[1:]
	}
}

func noFlag(*pflag.Flag, string) {}

// longestProposal is the maximum length of a proposed command in bytes. A longer one probably contains a large value.
const longestProposal = 1000

// command returns the words as a shell command, or "" if it would be too long.
func (l typedLine) command() string {
	line := "coord"
	for _, word := range l {
		line += " " + pasteable(word)
		if len(line) > longestProposal {
			return ""
		}
	}
	return line
}

// proposal returns a command with these names as arguments, quoted for a shell.
func proposal(command string, names ...string) string {
	line := "coord " + command
	if slices.ContainsFunc(names, func(s string) bool { return strings.HasPrefix(s, "-") }) {
		line += " --"
	}
	for _, name := range names {
		line += " " + pasteable(name)
	}
	return line
}

// again returns the line with a flag, which replaces the same flag if the line has it.
func (l typedLine) again(flag string, value ...string) string {
	end := slices.IndexFunc(l, func(s string) bool { return s == "--" || s == "--exec" || strings.HasPrefix(s, "--exec=") })
	if end < 0 {
		end = len(l)
	}
	var changed typedLine
	for i := 0; i < end; i++ {
		switch {
		case l[i] == "--"+flag:
			i += len(value)
		case !strings.HasPrefix(l[i], "--"+flag+"="):
			changed = append(changed, l[i])
		}
	}
	changed = append(append(changed, "--"+flag), value...)
	return append(changed, l[end:]...).command()
}

// withDashes returns the line with the missing -- before the program, or "" if there is no program.
func (l typedLine) withDashes(c *cobra.Command) string {
	at := l.argument(c, 1, noFlag)
	if at < 0 || slices.Contains(l[:at], "--") {
		return ""
	}
	return slices.Insert(slices.Clone(l), at, "--").command()
}

// with returns the line with another word as c's argument n, or "" if there is no such argument.
func (l typedLine) with(c *cobra.Command, n int, word string) string {
	at := l.argument(c, n, noFlag)
	if at < 0 {
		return ""
	}
	changed := slices.Clone(l)
	changed[at] = word
	return changed.command()
}

// sameService adds the flags for the endpoints and the user from this line to a proposed command.
func (l typedLine) sameService(c *cobra.Command, next string) string {
	said, next, ok := cutCommand(next)
	if !ok || strings.HasSuffix(next, " --help") {
		return said + next
	}
	l = separateExec(l)
	if at := slices.Index(l, "--"); at >= 0 {
		l = l[:at] // the rest belongs to a program
	}
	flags := ""
	l.argument(c, len(l), func(f *pflag.Flag, value string) {
		if f.Name == "endpoints" || f.Name == "context" || f.Name == "user" || isTLSFlag(f.Name) {
			flags += " --" + f.Name + " " + pasteable(value)
		}
	})
	if strings.Contains(next, " -- ") { // flags aren't possible after it
		return said + "coord" + flags + strings.TrimPrefix(next, "coord")
	}
	return said + next + flags
}

// cutCommand splits a hint into its text and the command at its end, if there is one.
func cutCommand(next string) (words, command string, ok bool) {
	if strings.HasPrefix(next, "coord ") {
		return "", next, true
	}
	words, command, ok = strings.Cut(next, ": coord ")
	if !ok {
		return next, "", false
	}
	return words + ": ", "coord " + command, true
}
