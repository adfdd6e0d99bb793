// Package cli has the commands of coord.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/coord-kv/coord/internal/cli/child"
)

// Main runs the command line of this process, and ends the process.
func Main(release, commit string) {
	version, revision = release, commit
	child.Init()
	ctx, stop := untilSignal(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := Run(ctx, os.Args[1:], stdio{os.Stdin, os.Stdout, os.Stderr})
	stop()
	os.Exit(code)
}

// surviveHangup keeps this process running when its terminal or the reader of its output is closed. Further output is
// lost. Commands that serve or hold something call it. Others end, as usual in a pipeline.
//
// The signals are caught and not ignored, because a program that this process starts would inherit that.
func surviveHangup(signals ...os.Signal) {
	signal.Notify(make(chan os.Signal, 1), signals...)
}

// Run executes one command line and returns its exit code. Tests call it instead of starting a process.
func Run(ctx context.Context, args []string, io stdio) int {
	root := newRoot(io)
	root.SetArgs(separateExec(args))
	err := root.ExecuteContext(withTyped(ctx, args))
	if err == nil {
		return exitOK
	}
	var e *exitError
	if !errors.As(err, &e) {
		e = &exitError{code: exitUsage, err: err, next: "coord help"}
	}
	e.print(io.messages())
	return e.code
}

// Exit codes of commands that don't run another program.
const (
	exitOK          = 0
	exitOther       = 1
	exitUsage       = 2
	exitNotFound    = 3
	exitConflict    = 4
	exitUnavailable = 5
	exitDenied      = 6
	exitHistoryGone = 7
	exitDisk        = 74 // serve, dev: a write to the data directory failed (EX_IOERR)
	exitDamaged     = 65 // serve, dev: the data directory is damaged or not this member's (EX_DATAERR)
)

// exitError is an error with its exit code, its reason and the next step, which is a command or a sentence. It is
// printed on up to three lines.
type exitError struct {
	code    int
	err     error
	why     string
	next    string
	no      string // the missing node, if the next step is to list its parent
	unknown bool   // the request may have taken effect
	again   bool   // the next step is the same command with all its flags
	child   bool   // the exit code is that of a program, or says why it wasn't run or was stopped
	silent  bool   // nothing is printed, because standard output has everything
}

func (e *exitError) Error() string { return e.err.Error() }
func (e *exitError) Unwrap() error { return e.err }

func (e *exitError) print(w io.Writer) {
	if e.silent {
		return
	}
	fmt.Fprintf(w, "coord: %s\n", oneLine(e.err.Error()))
	if e.why != "" {
		fmt.Fprintln(w, e.why)
	}
	switch {
	case strings.HasPrefix(e.next, "coord ") && !e.again:
		fmt.Fprintf(w, "see: %s\n", e.next)
	case e.next != "":
		fmt.Fprintf(w, "next: %s\n", e.next)
	}
}
