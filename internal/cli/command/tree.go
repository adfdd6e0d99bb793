package command

import (
	"fmt"

	"github.com/spf13/cobra"
)

// Makers has the function that makes each command of the root, by the name of that command.
type Makers map[string]func(*Globals) *cobra.Command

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

const parentAnnotation = "parent"

// Parent makes c a command that only has subcommands. Without one it shows its help, and an unknown one is an error.
func Parent(c *cobra.Command) *cobra.Command {
	c.Args, c.Annotations = cobra.ArbitraryArgs, map[string]string{parentAnnotation: ""}
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return c.Help()
		}
		return NoCommand(c, args)
	}
	return c
}

// UnknownCommand is the cause of an Error if the first of Words is no subcommand of Parent.
type UnknownCommand struct {
	Parent *cobra.Command
	Words  []string
}

func (u *UnknownCommand) Error() string {
	return fmt.Sprintf("%s has no command %q", u.Parent.CommandPath(), u.Words[0])
}

// NoCommand returns the error for words that begin with an unknown subcommand of c.
func NoCommand(c *cobra.Command, words []string) error {
	return UsageError(c, &UnknownCommand{c, words})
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
			return NoCommand(c, args)
		}
		return ls.RunE(c, nil)
	}
	return g.WithFlags(c)
}
