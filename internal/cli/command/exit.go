package command

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// Exit codes of commands that don't run another program.
const (
	ExitOK          = 0
	ExitOther       = 1
	ExitUsage       = 2
	ExitNotFound    = 3
	ExitConflict    = 4
	ExitUnavailable = 5
	ExitDenied      = 6
	ExitHistoryGone = 7
	ExitDisk        = 74 // serve, dev: the data directory couldn't be written (EX_IOERR)
	ExitDamaged     = 65 // serve, dev: the data directory is damaged or not this member's (EX_DATAERR)
)

// Exit codes of commands that run another program, in addition to those of the program.
const (
	ExitLost        = 123 // the lock (or leadership, item, membership) was lost, and the program was stopped
	ExitNotAcquired = 124 // it wasn't acquired in time
	ExitWrapper     = 125 // coord itself failed
)

// Error is an error with its exit code, its reason and the next step, which is a command or a sentence. Each
// begins a line.
type Error struct {
	Code    int
	Err     error
	Why     string
	Next    string
	no      string // the missing node, if the next step is to list its parent
	unknown bool   // the request may have taken effect
	refused bool   // the cause is the lack of a valid token, or of TLS files

	corrected TypedLine // the next step, if the user has only mistyped an argument

	Again  bool // the next step is the same command with all its flags
	Child  bool // the exit code is that of a program, or says why it wasn't run or was stopped
	Silent bool // nothing is printed, because standard output has everything
}

func (e *Error) Error() string { return e.Err.Error() }

func (e *Error) Unwrap() error { return e.Err }

// Print writes the error, its reason and the next step.
func (e *Error) Print(w io.Writer) {
	if e.Silent {
		return
	}
	fmt.Fprintf(w, "coord: %s\n", OneLine(e.Err.Error()))
	if e.Why != "" {
		fmt.Fprintln(w, e.Why)
	}
	switch {
	case strings.HasPrefix(e.Next, "coord ") && !e.Again:
		fmt.Fprintf(w, "see: %s\n", e.Next)
	case e.Next != "":
		fmt.Fprintf(w, "next: %s\n", e.Next)
	}
}

// UsageError returns the error for invalid arguments or flags of c, with its usage line.
func UsageError(c *cobra.Command, err error) error {
	return &Error{Code: ExitUsage, Err: err, Why: "usage: " + c.UseLine(), Next: c.CommandPath() + " --help"}
}

// ConfigError returns the error for an invalid configuration. Each mistake has a line "file:line: text", which editors
// can open.
func ConfigError(c *cobra.Command, err error) error {
	return &Error{Code: ExitUsage, Err: errors.New("the configuration is not valid"), Why: err.Error(), Next: c.CommandPath() + " --help"}
}
