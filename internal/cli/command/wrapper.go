package command

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// WrapperCodes is the part of the help about exit codes.
const WrapperCodes = `
Exit codes: that of the program; 128 plus the number of the signal that ended it; 126 or 127 if the program can't be
run; 124 (or that of -E) if the wait for %[1]s ended without success; 123 if %[1]s was lost before the program ended;
125 if coord itself failed.`

// WrapperEnv is the part of the help about how the program runs.
const WrapperEnv = `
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

// Wrapper completes a command that runs a program. Errors of coord itself get the exit code 125.
func (g *Globals) Wrapper(c *cobra.Command) *cobra.Command {
	run := c.RunE
	c.Args, c.PreRunE = g.Wrapped(ProgramArgs), g.Wrapped(c.PreRunE)
	c.RunE = g.Wrapped(func(c *cobra.Command, args []string) error {
		SurviveHangup(syscall.SIGPIPE)
		g.RunsProgram = true
		return run(c, args)
	})
	c.DisableFlagsInUseLine = true
	c.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		e := FlagError(c, err).(*Error)
		_, unknown := errors.AsType[*pflag.NotExistError](err)
		_, incomplete := errors.AsType[*pflag.ValueRequiredError](err)
		if (unknown || incomplete) && !slices.Contains(Typed(c), "--") { // it may be a flag of the program
			e.Next = cmp.Or(Typed(c).WithDashes(c), e.Next)
		}
		return asWrapper(e)
	})
	return g.WithFlags(c)
}

// MaybeWrapper is like Wrapper, for a command that can also run without a program. In that case, name checks the
// arguments, and the exit codes are the usual ones. If a flag is invalid, it isn't known whether there is a program.
func (g *Globals) MaybeWrapper(c *cobra.Command, name cobra.PositionalArgs) *cobra.Command {
	alone := c.RunE
	c = g.Wrapper(c)
	program, run := c.Args, c.RunE
	c.Args = func(c *cobra.Command, args []string) error {
		if c.ArgsLenAtDash() < 0 && len(args) < 2 {
			return name(c, args)
		}
		if err := program(c, args); err != nil {
			return err
		}
		return asWrapper(name(c, args[:1]))
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) < 2 {
			return alone(c, args)
		}
		return run(c, args)
	}
	return c
}

// Wrapped returns f with the exit code 125 for coord's own errors. f may be nil.
func (g *Globals) Wrapped(f func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	if f == nil {
		return nil
	}
	return func(c *cobra.Command, args []string) error {
		err := asWrapper(f(c, args))
		if e, ok := errors.AsType[*Error](err); ok && e.Code == ExitOK { // with -E 0, this isn't a failure
			e.Silent = e.Silent || g.Quiet
		}
		return err
	}
}

// asWrapper changes the exit code of coord's own errors, so that it can't be mistaken for that of the program.
func asWrapper(err error) error {
	if e, ok := errors.AsType[*Error](err); ok && !e.Child {
		e.Code = ExitWrapper
	}
	return err
}

// ProgramArgs checks the arguments: a name, --, and a program with its arguments.
func ProgramArgs(c *cobra.Command, args []string) error {
	before := c.ArgsLenAtDash()
	switch {
	case len(args) == 0 || before == 0:
		return UsageError(c, errors.New("the name is missing"))
	case before < 0 && len(args) == 1:
		return UsageError(c, errors.New("-- and a program are missing"))
	case before != 1 && len(args) > 1:
		e := UsageError(c, fmt.Errorf("%q is before --, where only the name is allowed", args[1])).(*Error)
		if before < 0 {
			e.Next = cmp.Or(Typed(c).WithDashes(c), e.Next)
		}
		return e
	case len(args) == 1:
		return UsageError(c, errors.New("a program is missing after --"))
	}
	return nil
}
