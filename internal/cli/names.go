package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/cli/command"
)

// One rule names the commands: a plural noun manages things with ls, show and rm, and lock, elect, once and barrier run
// a program. The field's own verbs stay, such as break and revoke. Help, messages and docs use only these names. The
// other spellings in this file work as well.

// verbAliases has the other spellings of a verb. A command also gets them if the verb is one of its aliases.
var verbAliases = map[string][]string{"ls": {"list"}, "rm": {"remove", "delete"}}

// managedBy has the noun that manages what a command holds while it runs a program.
var managedBy = map[string]string{"lock": "locks", "elect": "elections", "barrier": "barriers"}

// addAliases gives all commands below parent their other spellings.
func addAliases(parent *cobra.Command) {
	for _, c := range parent.Commands() {
		for _, verb := range append([]string{c.Name()}, c.Aliases...) {
			c.Aliases = append(c.Aliases, verbAliases[verb]...)
		}
		// "lock" can't stand for "locks": it is a command, for which "ls" is the name of a lock.
		if one := singular(c.Name()); subcommand(c, "ls") != nil && subcommand(parent, one) == nil {
			c.Aliases = append(c.Aliases, one)
		}
		addAliases(c)
	}
}

func singular(noun string) string {
	if strings.HasSuffix(noun, "ches") {
		return strings.TrimSuffix(noun, "es")
	}
	if stem, ok := strings.CutSuffix(noun, "ies"); ok {
		return stem + "y"
	}
	return strings.TrimSuffix(noun, "s")
}

// subcommand returns the subcommand of c with this name or alias, or nil.
func subcommand(c *cobra.Command, word string) *cobra.Command {
	i := slices.IndexFunc(c.Commands(), func(sub *cobra.Command) bool { return sub.Name() == word || sub.HasAlias(word) })
	if i < 0 {
		return nil
	}
	return c.Commands()[i]
}

// suggestNoun corrects the usage error of a line such as "coord lock break nightly", which has no "--" and so can't run
// a program. Without it, the error would propose to run a program called nightly.
func suggestNoun(c *cobra.Command, e *command.Error) {
	name, ok := managedBy[c.Name()]
	if !ok || c.Parent() != c.Root() {
		return
	}
	verb, line := command.Typed(c).AsSubcommand(c, name)
	if line == "" {
		return
	}

	if noun := subcommand(wholeTree(), name); subcommand(noun, verb) != nil {
		e.Err = fmt.Errorf("%s has no command %q, but %s has", c.CommandPath(), verb, noun.CommandPath())
		e.Why = fmt.Sprintf("to run a program, put -- between the name and the program: %s %s -- CMD", c.CommandPath(), verb)
		e.Next, e.Again = line, true
	}
}
