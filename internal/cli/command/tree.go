package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// suggestCommands returns the commands that a user may have meant by word.
func suggestCommands(c *cobra.Command, word string) (names []string) {
	for _, sub := range c.Commands() {
		if slices.Contains(sub.SuggestFor, word) {
			names = append(names, sub.Name())
		}
	}
	if len(names) > 0 {
		return names
	}

	// Two edits turn any short word into rm, so a name must share a letter with the word.
	c.SuggestionsMinimumDistance = 2
	return slices.DeleteFunc(c.SuggestionsFor(word), func(name string) bool {
		return !strings.ContainsAny(name, strings.ToLower(word))
	})
}

// Exclusive allows only one of the flags.
func Exclusive(c *cobra.Command, names ...string) {
	before := c.PreRunE
	c.PreRunE = func(c *cobra.Command, args []string) error {
		first := ""
		for _, name := range names {
			switch given := c.Flags().Changed(name); {
			case given && first != "":
				return UsageError(c, fmt.Errorf("--%s and --%s can't be given together", first, name))
			case given:
				first = name
			}
		}
		if before != nil {
			return before(c, args)
		}
		return nil
	}
}

// Parent makes c a command that only has subcommands. Without one it shows its help, and an unknown one is an error.
func Parent(c *cobra.Command) *cobra.Command {
	c.Args = cobra.ArbitraryArgs
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return c.Help()
		}
		return NoCommand(c, args[0])
	}
	return c
}

// NoCommand returns the error for an unknown subcommand of c.
func NoCommand(c *cobra.Command, word string) error {
	e := &Error{Code: ExitUsage, Why: "usage: " + c.UseLine(), Next: c.CommandPath() + " --help"}
	e.Err = fmt.Errorf("%s has no command %q", c.CommandPath(), word)
	if near := suggestCommands(c, word); len(near) > 0 {
		e.Why = "did you mean " + strings.Join(near, ", or ") + "?"
	}
	return e
}

// NoArgs allows no arguments.
func NoArgs(c *cobra.Command, args []string) error {
	if len(args) > 0 {
		return UsageError(c, fmt.Errorf("unexpected argument %q", args[0]))
	}
	return nil
}

// ListsAlone adds the command ls to the parent c, and returns c. Without a subcommand, c then runs ls instead of showing
// its help. Both get the global flags.
func (g *Globals) ListsAlone(c, ls *cobra.Command) *cobra.Command {
	c.AddCommand(g.WithFlags(ls))
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) > 0 {
			return NoCommand(c, args[0])
		}
		return ls.RunE(c, nil)
	}
	return g.WithFlags(c)
}
