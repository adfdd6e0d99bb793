package cli

import (
	"context"
	"errors"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/cli/child"
	"github.com/coord-kv/coord/internal/cli/command"
)

// Main runs the command line of this process, and ends the process.
func Main(release, commit string) {
	command.Release, command.Revision = release, commit
	child.Init()
	ctx, finish := command.UntilSignal()
	c, code := dispatch(ctx, os.Args[1:], command.Stdio{In: os.Stdin, Out: os.Stdout, Err: os.Stderr})
	finish(slices.Contains([]string{"coord serve", "coord dev", "coord lab"}, c.CommandPath()))
	os.Exit(code)
}

// Run executes one command line and returns its exit code. Tests call it instead of starting a process.
func Run(ctx context.Context, args []string, io command.Stdio) int {
	_, code := dispatch(ctx, args, io)
	return code
}

func dispatch(ctx context.Context, args []string, io command.Stdio) (_ *cobra.Command, code int) {
	words := command.SeparateExec(args)
	root, g := newRoot(io, words)
	root.SetArgs(words)
	typed := readLine(root, words)
	ctx = command.WithTyped(ctx, args)

	c, err := typed.named, typed.checkDashes()
	if err == nil {
		c, err = root.ExecuteContextC(ctx)
	} else {
		c.SetContext(ctx)
		err = c.FlagErrorFunc()(c, err) // it chooses the exit code
	}
	if err == nil {
		return c, command.ExitOK
	}
	var e *command.Error
	if !errors.As(err, &e) { // as for a flag before the command
		e = command.UsageError(c, err).(*command.Error)
	}
	typed.explain(c, e)
	suggestNoun(c, e)
	g.AdviseCorrection(c, e)
	e.Print(io.Messages())
	return c, e.Code
}
