package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/cli/command"
)

// wholeTree returns the tree of all commands, for looking them up.
func wholeTree() *cobra.Command {
	root, _ := newRoot(command.Stdio{}, nil)
	return root
}

// newRoot returns a tree of commands that can run the line with these words, and its global flags.
func newRoot(io command.Stdio, words []string) (*cobra.Command, *command.Globals) {
	g := command.NewGlobals(io, wholeTree)
	root := &cobra.Command{
		Use:   "coord",
		Short: "A coordination service: a replicated tree with sessions, watches and locks",
		Long: "coord keeps a small tree of nodes consistent on several machines, and notifies watchers of changes.\n" +
			"Start with `coord dev`, then talk to it with curl or with the other commands.\n" +
			"`coord manual` lists the tutorial and the guides.",
		Version:       command.VersionLine(),
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.SetIn(io.In)
	root.SetOut(io.Out)
	root.SetErr(io.Err)
	root.SetVersionTemplate("{{.Version}}\n")
	root.SetFlagErrorFunc(command.FlagError)
	root.SetUsageFunc(writeUsage)
	addCommands(root, io, g, words)
	strictHelp(root)
	return root, g
}

// strictHelp makes invalid arguments usage errors, where cobra would show the help instead.
func strictHelp(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	for _, c := range root.Commands() {
		switch c.Name() {
		case "completion":
			command.Parent(c)
		case "help":
			c.Run, c.RunE = nil, func(_ *cobra.Command, args []string) error {
				of, rest, err := root.Find(args)
				switch {
				case of == nil || err != nil:
					return command.NoCommand(root, args)
				case len(rest) > 0:
					return command.NoCommand(of, rest)
				}
				of.InitDefaultHelpFlag()
				return of.Help()
			}
		}
	}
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

status, check and doctor have other exit codes, which --help shows.

Commands that run a program (lock, elect, once, barrier, queues pop, groups join, services register, config run,
watch --exec) end with the exit code of the program, or with:

  123  the lock (or leadership, item, membership) was lost, and the program was stopped
  124  it wasn't acquired in time; -E CODE sets another code
  125  coord itself failed
  126  the program can't be executed
  127  the program doesn't exist
  128  plus the number of the signal that ended the program

shards run and queues pop --keep outlive their programs. They end with 0 after SIGTERM, or with 125 to 127.

At a terminal, a command that SIGINT (Ctrl-C) has interrupted cleans up and then dies of that signal, so that its
script ends too. A shell shows that as 130. serve, dev and lab exit as usual, and so does a command whose program has
handled the signal and exits with 0.

serve and dev also end with:

  65  the data directory is damaged, or belongs to another member, cluster or version
  74  the member couldn't write to its data directory, or its disk hangs`,
	}
}

func newVersion(io command.Stdio) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  command.NoArgs,
		Run: func(*cobra.Command, []string) {
			fmt.Fprintln(io.Out, command.VersionLine())
		},
	}
}
