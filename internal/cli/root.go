package cli

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/server/config"
)

// stdio has the standard streams of a command: data goes to out, and everything else to err.
type stdio struct {
	in       io.Reader
	out, err io.Writer
}

func newRoot(io stdio) *cobra.Command {
	root := &cobra.Command{
		Use:   "coord",
		Short: "A coordination service: a replicated tree with sessions, watches and locks",
		Long: "coord keeps a small tree of nodes consistent on several machines, and notifies watchers of changes.\n" +
			"Start with `coord dev`, then talk to it with curl or with the other commands.",
		Version:       versionLine(),
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.SetIn(io.in)
	root.SetOut(io.out)
	root.SetErr(io.err)
	root.SetVersionTemplate("{{.Version}}\n")
	root.SetFlagErrorFunc(flagError)
	root.AddGroup(&cobra.Group{ID: "server", Title: "Run the service:"}, &cobra.Group{ID: "client", Title: "Use it:"},
		&cobra.Group{ID: "other", Title: "Other:"})
	root.SetHelpCommandGroupID("other")
	root.SetCompletionCommandGroupID("other")
	root.AddCommand(newDev(io), newLab(io), newServe(io), newCheckConfig(io), newRestore(io), newTLS(io), newVersion(io), newExitCodes())
	addClient(root, io)
	strictHelp(root)
	return root
}

// strictHelp makes invalid arguments usage errors, where cobra would show the help instead.
func strictHelp(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	for _, c := range root.Commands() {
		switch c.Name() {
		case "completion":
			parent(c)
		case "help":
			c.Run, c.RunE = nil, func(_ *cobra.Command, args []string) error {
				of, rest, err := root.Find(args)
				switch {
				case of == nil || err != nil:
					return noCommand(root, args[0])
				case len(rest) > 0:
					return noCommand(of, rest[0])
				}
				of.InitDefaultHelpFlag()
				return of.Help()
			}
		}
	}
}

func usageError(c *cobra.Command, err error) error {
	return &exitError{code: exitUsage, err: err, why: "usage: " + c.UseLine(), next: c.CommandPath() + " --help"}
}

// noArgs allows no arguments.
func noArgs(c *cobra.Command, args []string) error {
	if len(args) > 0 {
		return usageError(c, fmt.Errorf("unexpected argument %q", args[0]))
	}
	return nil
}

// fromEnvironment sets the flags that aren't on the command line from environment variables: COORD_ and the flag's name
// in capitals. It ignores empty variables.
func fromEnvironment(flags *pflag.FlagSet) error {
	var errs []error
	flags.VisitAll(func(f *pflag.Flag) {
		name := config.EnvName(f.Name)
		v := os.Getenv(name)
		if v == "" || f.Changed {
			return
		}
		if err := flags.Set(f.Name, v); err != nil {
			errs = append(errs, fmt.Errorf("%s=%q: %w", name, v, err))
		}
	})
	return errors.Join(errs...)
}

func newExitCodes() *cobra.Command {
	return &cobra.Command{
		Use:   "exit-codes",
		Short: "What the exit codes mean",
		Long: `Exit codes of commands that don't run another program:

  0   ok
  1   another error
  2   usage or configuration
  3   not found
  4   conflict: exists already, another version, not empty, a failed precondition
  5   unavailable: no connection, no leader, or a timeout
  6   denied
  7   history gone: a watch can't resume from so far back

status and check have other exit codes, which --help shows.

Commands that run a program (lock, elect, once, barrier, queue pop, group join, service register, config run, watch
--exec) end with the exit code of the program, or with:

  123  the lock (or leadership, item, membership) was lost, and the program was stopped
  124  it wasn't acquired in time; -E CODE sets another code
  125  coord itself failed
  126  the program can't be executed
  127  the program doesn't exist
  128  plus the number of the signal that ended the program

serve and dev also end with:

  65  the data directory is damaged, or belongs to another member, cluster or version
  74  a write to the data directory failed; the member stops, because the state of its disk is unknown`,
	}
}
