package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/base/suggest"
	"github.com/coord-kv/coord/internal/cli/command"
)

// This file leads from an unknown command, flag or argument to the one that was meant: by the table
// of guesses, or else by its spelling. The library stops at the first mistake. But a line for
// another tool has several, so the error explains all of them.

const noPatterns = "there are no patterns, so * is part of the name"

// explain improves the error with which the command c has failed.
func (l line) explain(c *cobra.Command, e *command.Error) {
	if unknown, ok := errors.AsType[*command.UnknownCommand](e.Err); ok {
		l.explainCommand(unknown, e)
		return
	}
	if c != l.named && strings.HasPrefix(e.Why, "usage: ") {
		e.Why, e.Next = "usage: "+l.named.UseLine(), l.named.CommandPath()+" --help"
	}

	var hints []string
	flag, isUnknown := errors.AsType[*pflag.NotExistError](e.Err)
	_, isInvalid := errors.AsType[*pflag.InvalidValueError](e.Err)
	switch {
	case isUnknown:
		typed := l.typed(flag)
		e.Err = fmt.Errorf("unknown flag: %s", typed) // the library would show the value of -token=
		if !slices.Contains(l.flags, typed) {
			return // it is a program's, and the next step has the missing --
		}

		hints = l.flagHints(l.named, typed)
		mayBeValue := !strings.HasPrefix(e.Why, "usage: ") && (len(l.args) < 2 || isNumber(typed[1:]))
		if l.pointer(l.named, typed) == "" && !mayBeValue {
			hints = append(hints, ownFlags(l.named)...)
		}
	case errors.Is(e.Err, pflag.ErrHelp): // cobra has taken the next word for its value
		e.Err = errors.New("-h and --help take no value")
		hints = l.flagHints(l.named, "")
	case isInvalid:
		hints = l.flagHints(l.named, "")
	case strings.HasPrefix(e.Why, "usage: ") && (!l.dashes || !l.runsProgram()) && c.ValidateArgs(l.args) != nil:
		if strings.HasSuffix(e.Next, " --help") {
			hints = append(l.flagHints(c, ""), l.argumentHint(c)...)
		}
	case e.Code == command.ExitNotFound && l.hasPattern():
		hints = []string{e.Why, noPatterns}
	}

	if len(hints) == 0 {
		return
	}
	if l.lacksDashes() && len(l.args) > 1 && strings.HasSuffix(e.Next, " --help") {
		hints = append(hints, "put -- before the program")
	}
	e.Why = strings.Join(hints, "\n")
}

// typed returns the word with an unknown flag. The library reads -recurse letter by letter.
func (l line) typed(unknown *pflag.NotExistError) string {
	letters, _, _ := strings.Cut(unknown.GetSpecifiedShortnames(), "=")
	if letters == "" {
		return "--" + unknown.GetSpecifiedName()
	}

	for _, word := range l.flags {
		if word[1] != '-' && strings.HasSuffix(word, letters) {
			return word
		}
	}
	return "-" + letters
}

func (l line) explainCommand(u *command.UnknownCommand, e *command.Error) {
	g, ok := findGuess(u.Parent, strings.Join(u.Words[:min(2, len(u.Words))], " "))
	if !ok {
		g, ok = findGuess(u.Parent, u.Words[0])
	}
	if !ok {
		g.meant = nearestCommand(u.Parent, u.Words[0])
	}

	switch {
	case g.meant != "":
		meant := readLine(u.Parent, strings.Fields(g.meant)).named
		hints := append([]string{g.advice(u.Parent.CommandPath() + " ")}, l.flagHints(meant, "")...)
		e.Why, e.Next = strings.Join(hints, "\n"), meant.CommandPath()+" --help"
	case g.note != "":
		e.Why = g.note
	case !u.Parent.HasParent():
		e.Why = "coord manual coming-from translates the commands of other tools"
	case u.Parent.HasSubCommands() && u.Parent.Use == u.Parent.Name(): // else its usage says more
		var names []string
		for _, c := range u.Parent.Commands() {
			names = append(names, c.Name())
		}
		e.Why = "it has " + phrase.List(names, "and")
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

// flagHints returns a line for each flag that c lacks or reads otherwise than another tool. The
// error has already named the flag failed.
func (l line) flagHints(c *cobra.Command, failed string) (hints []string) {
	for _, typed := range l.flags {
		hint := l.pointer(c, typed)
		if hint != "" && (typed != failed || len(l.flags) > 1) {
			hint = typed + ": " + hint
		}
		if hint != "" && !slices.Contains(hints, hint) {
			hints = append(hints, hint)
		}
	}
	return hints
}

// pointer returns what to type instead of a flag, or "".
func (l line) pointer(c *cobra.Command, typed string) string {
	known, early := lookup(c, typed) != nil, slices.Contains(l.early, typed)
	g, found := findGuess(c, typed)
	global, _ := findGuess(c.Root(), typed)
	name := strings.TrimLeft(typed, "-")

	switch {
	case known && early && global.in == top:
		return global.advice("") + " The flag of " + c.CommandPath() + " belongs after that command"
	case known && early && lookup(c.Root(), typed) == nil:
		return "it is a flag of " + c.CommandPath() + ", so put it after that command"
	case known && !early && l.lacksDashes() && listed(g.typed, typed): // flock has no "--"
		return g.advice("")
	case known:
		return ""
	case g.in != "":
		return g.advice("")
	case global.in == top && early:
		return global.advice("")
	case slices.Contains(flagNames(c), name):
		return "did you mean --" + name + "?"
	case found:
		return g.advice("")
	}

	if meant := nearest(name, flagNames(c)); meant != "" {
		return "did you mean --" + meant + "?"
	}
	if len(typed) == len("-xn") && name == typed[1:] { // longer ones are more often words
		first, second := l.pointer(c, typed[:2]), l.pointer(c, "-"+name[1:])
		if lookup(c, typed[:2]) == nil || lookup(c, typed[:2]).NoOptDefVal != "" {
			return strings.Trim(first+"; "+second, "; ")
		}
	}
	return ""
}

func flagNames(c *cobra.Command) (names []string) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && f.Name != "help" {
			names = append(names, f.Name)
		}
	})
	return names
}

// ownFlags returns a line that lists the flags of c that aren't global, unless there are too many.
func ownFlags(c *cobra.Command) []string {
	var own []string
	for _, name := range flagNames(c) {
		if !command.IsGlobal(c.Flags().Lookup(name)) {
			own = append(own, "--"+name)
		}
	}

	const most = 15
	switch {
	case !c.HasParent() || len(own) > most:
		return nil
	case len(own) == 0:
		return []string{c.CommandPath() + " has no flags of its own"}
	}
	return []string{c.CommandPath() + " has " + phrase.List(own, "and")}
}

// argumentHint returns a line for arguments that c doesn't take, if there is a guess for them.
func (l line) argumentHint(c *cobra.Command) []string {
	args := l.args
	words := slices.Clone(args[min(2, len(args)):])
	if len(args) > 1 || (len(args) == 1 && c.ValidateArgs(nil) == nil) {
		words = append(words, anyArgument)
	} else if len(args) == 1 {
		words = append(words, noProgram)
	}

	for _, word := range words {
		if g, ok := findGuess(c, word); ok && g.in != "" {
			return []string{g.advice("")}
		}
	}
	return nil
}

// checkDashes refuses a long flag with one dash that would be accepted in another meaning, as
// -endpoints=A would be read as -e ndpoints=A.
func (l line) checkDashes() error {
	for _, typed := range l.flags {
		_, isGuess := findGuess(l.named, typed)
		if typed[1] == '-' || (!isGuess && !slices.Contains(flagNames(l.named), typed[1:])) {
			continue
		}

		for i := 1; i < len(typed)-1; i++ {
			f := lookup(l.named, "-"+typed[i:i+1])
			if f == nil {
				break // an error will follow
			}
			if f.NoOptDefVal == "" {
				return fmt.Errorf("%s would be read as %s %s; %s", typed, typed[:i+1], typed[i+1:], l.pointer(l.named, typed))
			}
		}
	}
	return nil
}
