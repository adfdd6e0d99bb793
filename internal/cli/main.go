package cli

import (
	"context"
	"errors"
	"os"
	"syscall"

	"github.com/coord-kv/coord/internal/cli/child"
	"github.com/coord-kv/coord/internal/cli/command"
)

// Main runs the command line of this process, and ends the process.
func Main(release, commit string) {
	command.Release, command.Revision = release, commit
	child.Init()
	ctx, stop := command.UntilSignal(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := Run(ctx, os.Args[1:], command.Stdio{In: os.Stdin, Out: os.Stdout, Err: os.Stderr})
	stop()
	os.Exit(code)
}

// Run executes one command line and returns its exit code. Tests call it instead of starting a process.
func Run(ctx context.Context, args []string, io command.Stdio) int {
	root := newRoot(io)
	root.SetArgs(command.SeparateExec(args))
	c, err := root.ExecuteContextC(command.WithTyped(ctx, args))
	if err == nil {
		return command.ExitOK
	}
	var e *command.Error
	if !errors.As(err, &e) {
		e = &command.Error{Code: command.ExitUsage, Err: err, Next: "coord help"}
	}
	suggestNoun(c, e)
	e.Print(io.Messages())
	return e.Code
}
