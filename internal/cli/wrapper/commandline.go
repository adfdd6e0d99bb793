package wrapper

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/cli/command"
)

// CodesHelp is the part of the help about exit codes.
const CodesHelp = `
Exit codes: that of the program; 128 plus the number of the signal that ended it; 126 or 127 if the program can't be
run; 124 (or that of -E) if the wait for %[1]s ended without success; 123 if %[1]s was lost before the program ended;
125 if coord itself failed.`

// EnvHelp is the part of the help about how the program runs.
const EnvHelp = `
The program runs without a shell, in its own process group. coord forwards SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1
and SIGUSR2 to the group. After the program has ended, coord stops the processes that it has left behind. Daemons that
have detached (by setsid -f, not nohup) stay. Ctrl-C also ends the calling script, unless the program exits with 0.

If %[1]s is lost, the program and its children get SIGTERM and, after --grace, SIGKILL. By then, another client may
already have taken its place. If no member can be reached, or if this command is killed or suspended, the program is
stopped before another client can take its place. The time between the two signals is then at most a third of --ttl.
Only writes with the fencing token are always safe.

The program gets the cluster and the caller of this command. Its environment has COORD_ENDPOINTS, COORD_SESSION,
COORD_SESSION_SECRET_FILE (a file that exists while the program runs), COORD_OUTER_SESSIONS (those of the commands
under which this one runs), COORD_GRANTS (what fences coord txn; its format may change), and:
`

// WithProgram completes a command that runs a program. Errors of coord itself get the exit code
// 125.
func WithProgram(g *command.Globals, c *cobra.Command) *cobra.Command {
	run := c.RunE
	c.Args, c.PreRunE = WithOwnExitCode(g, ProgramArgs), WithOwnExitCode(g, c.PreRunE)
	c.RunE = WithOwnExitCode(g, func(c *cobra.Command, args []string) error {
		command.SurviveHangup(syscall.SIGPIPE)
		g.RunsProgram = true
		return run(c, args)
	})
	c.DisableFlagsInUseLine = true
	c.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		e := command.FlagError(c, err).(*command.Error)
		_, unknown := errors.AsType[*pflag.NotExistError](err)
		_, incomplete := errors.AsType[*pflag.ValueRequiredError](err)
		if (unknown || incomplete) && !slices.Contains(command.Typed(c), "--") { // it may be a flag of the program
			e.Next = cmp.Or(command.Typed(c).WithDashes(c), e.Next)
		}
		return markOwnError(e)
	})
	return g.WithFlags(c)
}

// WithOptionalProgram is like WithProgram, for a command that can also run without a program. In
// that case, name checks the arguments, and the exit codes are the usual ones. If a flag is
// invalid, it isn't known whether there is a program.
func WithOptionalProgram(g *command.Globals, c *cobra.Command, name cobra.PositionalArgs) *cobra.Command {
	alone := c.RunE
	c = WithProgram(g, c)
	program, run := c.Args, c.RunE
	c.Args = func(c *cobra.Command, args []string) error {
		if c.ArgsLenAtDash() < 0 && len(args) < 2 {
			return name(c, args)
		}
		if err := program(c, args); err != nil {
			return err
		}
		return markOwnError(name(c, args[:1]))
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) < 2 {
			return alone(c, args)
		}
		return run(c, args)
	}
	return c
}

// WithOwnExitCode returns f with the exit code 125 for coord's own errors. f may be nil.
func WithOwnExitCode(g *command.Globals, f func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	if f == nil {
		return nil
	}
	return func(c *cobra.Command, args []string) error {
		err := markOwnError(f(c, args))
		if e, ok := errors.AsType[*command.Error](err); ok && e.Code == command.ExitOK { // with -E 0, this isn't a failure
			e.Silent = e.Silent || g.Quiet
		}
		return err
	}
}

// markOwnError changes the exit code of coord's own errors, so that it can't be mistaken for that
// of the program.
func markOwnError(err error) error {
	if e, ok := errors.AsType[*command.Error](err); ok && !e.Child {
		e.Code = command.ExitWrapper
	}
	return err
}

// ProgramArgs checks the arguments: a name, --, and a program with its arguments.
func ProgramArgs(c *cobra.Command, args []string) error {
	before := c.ArgsLenAtDash()
	switch {
	case len(args) == 0 || before == 0:
		return command.UsageError(c, errors.New("the name is missing"))
	case before < 0 && len(args) == 1:
		return command.UsageError(c, errors.New("-- and a program are missing"))
	case before != 1 && len(args) > 1:
		e := command.UsageError(c, fmt.Errorf("%q is before --, where only the name is allowed", args[1])).(*command.Error)
		if before < 0 {
			e.Next = cmp.Or(command.Typed(c).WithDashes(c), e.Next)
		}
		return e
	case len(args) == 1:
		return command.UsageError(c, errors.New("a program is missing after --"))
	}
	return nil
}
