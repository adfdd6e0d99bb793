package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/base/suggest"
	"github.com/coord-kv/coord/internal/cli/command"
)

// This file leads from an unknown command, flag or argument to the one that was meant: by the table
// of guesses, or else by its spelling.

// line is a typed command line, up to a "--".
type line struct {
	words []string
	named *cobra.Command // cobra stops before this command if an earlier flag is unknown
	flags []string       // the words that are flags, without their values
	early []string       // those of them before the name of the command
}

func readLine(root *cobra.Command, words []string) line {
	if end := slices.Index(words, "--"); end >= 0 {
		words = words[:end]
	}

	l := line{words: words, named: root}
	for i := 0; i < len(words); i++ {
		name, _, joined := strings.Cut(words[i], "=")
		if sub := subcommand(l.named, words[i]); sub != nil {
			l.named, l.early = sub, l.flags
		} else if len(name) > 1 && name[0] == '-' {
			l.flags = append(l.flags, name)
			if f := cmp.Or(lookup(l.named, name), lookup(root, name)); f != nil && f.NoOptDefVal == "" && !joined {
				i++
			}
		}
	}
	return l
}

// lookup returns the flag of c that is typed as "--name" or "-n", or nil.
func lookup(c *cobra.Command, typed string) *pflag.Flag {
	if name, long := strings.CutPrefix(typed, "--"); long {
		return c.Flags().Lookup(name)
	}
	if len(typed) == len("-n") {
		return c.Flags().ShorthandLookup(typed[1:])
	}
	return nil
}

// explain improves the usage error with which the command c has failed.
func (l line) explain(c *cobra.Command, e *command.Error) {
	flag, isFlag := errors.AsType[*pflag.NotExistError](e.Err)
	unknown, isCommand := errors.AsType[*command.UnknownCommand](e.Err)
	if c != l.named && !isCommand && strings.HasPrefix(e.Why, "usage: ") {
		e.Why, e.Next = "usage: "+l.named.UseLine(), l.named.CommandPath()+" --help"
	}

	switch {
	case errors.Is(e.Err, pflag.ErrHelp): // cobra has taken the next word for its value
		g, _ := findGuess(c, "-host")
		e.Err, e.Why = errors.New("-h and --help take no value"), g.advice("")
	case isCommand:
		explainCommand(unknown, e)
	case isFlag:
		l.explainFlag(c, flag, e)
	case strings.HasPrefix(e.Why, "usage: ") && c.ValidateArgs(c.Flags().Args()) != nil:
		words := slices.Concat(l.flags, c.Flags().Args()[min(2, c.Flags().NArg()):], []string{anyArgument})
		for _, word := range words {
			// A general guess doesn't apply, because these flags exist.
			if g, ok := findGuess(c, word); ok && g.in != "" {
				e.Why = g.advice("")
				break
			}
		}
	}
}

func explainCommand(u *command.UnknownCommand, e *command.Error) {
	g, ok := findGuess(u.Parent, strings.Join(u.Words[:min(2, len(u.Words))], " "))
	if !ok {
		g, ok = findGuess(u.Parent, u.Words[0])
	}
	if !ok {
		g.meant = nearestCommand(u.Parent, u.Words[0])
	}

	if g == (guess{}) {
		if !u.Parent.HasParent() {
			e.Why = fromOthers
		}
		return
	}
	e.Why = g.advice(u.Parent.CommandPath() + " ")
	if meant, _, _ := u.Parent.Find(strings.Fields(g.meant)); meant != nil {
		e.Next = meant.CommandPath() + " --help"
	}
}

func nearestCommand(parent *cobra.Command, word string) string {
	var names []string
	for _, c := range parent.Commands() {
		if !c.Hidden {
			names = slices.Concat(names, []string{c.Name()}, c.Aliases)
		}
	}

	if c := subcommand(parent, nearest(word, names)); c != nil {
		return c.Name()
	}
	return ""
}

// nearest returns the name of which word is a typo or the beginning, or "".
func nearest(word string, names []string) string {
	word = strings.ToLower(word)
	if name := suggest.Nearest(word, names); name != "" || len(word) < 3 {
		return name
	}

	if i := slices.IndexFunc(names, func(name string) bool { return strings.HasPrefix(name, word) }); i >= 0 {
		return names[i]
	}
	return ""
}

func (l line) explainFlag(c *cobra.Command, unknown *pflag.NotExistError, e *command.Error) {
	// The library reads -recurse letter by letter, and its message would show the value of -token=.
	typed := "--" + unknown.GetSpecifiedName()
	letters, _, _ := strings.Cut(unknown.GetSpecifiedShortnames(), "=")
	if letters != "" {
		typed = "-" + letters
		if i := slices.IndexFunc(l.flags, func(s string) bool { return s[1] != '-' && strings.HasSuffix(s, letters) }); i >= 0 {
			typed = l.flags[i]
		}
	}
	e.Err = fmt.Errorf("unknown flag: %s", typed)

	if strings.HasPrefix(e.Next, "coord ") && !strings.HasSuffix(e.Next, " --help") {
		return // it follows the name of a program, and the next step has the missing --
	}
	if slices.Contains(l.early, typed) && lookup(l.named, typed) != nil {
		e.Why = fmt.Sprintf("%s is a flag of %s, so put it after that command", typed, l.named.CommandPath())
		return
	}

	g, ok := meantFlag(l.named, typed)
	if name := nearest(strings.TrimLeft(typed, "-"), flagNames(l.named)); !ok && name != "" {
		g, ok = guess{meant: "--" + name}, true
	}
	if !ok && letters != "" && len(typed) <= len("-Rf") {
		g, ok = findGuess(l.named, "-"+letters[:1])
	}
	if ok {
		e.Why = g.advice("")
	}
}

func flagNames(c *cobra.Command) (names []string) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	return names
}

// meantFlag returns the guess for a flag of another tool, or for one of ours that lacks a dash.
func meantFlag(c *cobra.Command, typed string) (guess, bool) {
	if name := strings.TrimLeft(typed, "-"); slices.Contains(flagNames(c), name) {
		return guess{meant: "--" + name}, true
	}
	return findGuess(c, typed)
}

// misread returns a warning for each flag such as -endpoints=A, which the library reads as -e with
// the value "ndpoints=A". Scripts may rely on that reading, so it isn't an error.
func (l line) misread() (warnings []string) {
	for _, typed := range l.flags {
		g, ok := meantFlag(l.named, typed)
		if !ok || typed[1] == '-' {
			continue
		}

		for i := 1; i < len(typed)-1; i++ {
			f := lookup(l.named, "-"+typed[i:i+1])
			if f == nil {
				break // an error will follow
			}
			if f.NoOptDefVal == "" {
				warnings = append(warnings, fmt.Sprintf("%s is read as %s %s; %s", typed, typed[:i+1], typed[i+1:], g.advice("")))
				break
			}
		}
	}
	return warnings
}

// findGuess returns the first guess for a word that was typed after the command c.
func findGuess(c *cobra.Command, word string) (guess, bool) {
	word = strings.ToLower(strings.Replace(word, "--", "-", 1))
	path := strings.TrimPrefix(c.CommandPath(), top+" ")

	for _, g := range guesses {
		meant, _, _ := strings.Cut(g.meant, " ")
		has := meant == "" || subcommand(c, meant) != nil || slices.Contains(flagNames(c), strings.TrimPrefix(meant, "--"))
		if has && listed(g.typed, word) && (g.in == "" || listed(g.in, path)) {
			return g, true
		}
	}
	return guess{}, false
}

func listed(list, word string) bool { return slices.Contains(strings.Split(list, ", "), word) }

// advice words the guess. parent is what precedes the name of a command.
func (g guess) advice(parent string) string {
	switch {
	case g.meant == "":
		return g.note
	case g.note == "":
		return "did you mean " + parent + g.meant + "?"
	}
	return "did you mean " + parent + g.meant + "? (" + g.note + ")"
}
