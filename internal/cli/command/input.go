package command

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/coord-kv/coord/op"
)

// The server's maximum sizes of a node's data and of a transaction. A cluster may have a lower limit for data.
const (
	MaxValue = op.MaxDataBytes
	MaxTxn   = 2 * op.MaxRequestBytes
)

// Data returns the data to store: the argument, standard input for "-", or nothing without an argument.
func (a *Invocation) Data(args []string) ([]byte, error) {
	if len(args) < 2 {
		return nil, nil
	}
	if args[1] == "-" {
		return a.Stdin(MaxValue)
	}

	if name, ok := strings.CutPrefix(args[1], "@"); ok { // consul and curl would read this file
		if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
			a.Warn("the value is the text %q; to store the file, give - < %s", args[1], Pasteable(name))
		}
	}
	return []byte(args[1]), nil
}

// UnreadInput reports whether standard input has data, and whether it is a pipe that may get some.
// It reads nothing, because the input may belong to a loop around this command.
func (a *Invocation) UnreadInput() (has, mayGet bool) {
	f, ok := a.IO.In.(*os.File)
	if !ok {
		return false, false
	}

	switch info, err := f.Stat(); {
	case err != nil:
	case info.Mode().IsRegular():
		at, err := f.Seek(0, io.SeekCurrent)
		return err == nil && at == 0 && info.Size() > 0, false // after 0, a loop is reading it
	case info.Mode()&(os.ModeNamedPipe|os.ModeSocket) != 0:
		return pollPipe(f)
	}
	return false, false
}

// OnlyDashReads is the reason why something was stored without the data of standard input.
const OnlyDashReads = `only "-" reads standard input; give "" if that is intended`

// Stdin reads standard input, up to the limit of the server.
func (a *Invocation) Stdin(limit int64) ([]byte, error) {
	if closedInput(a.IO.In) {
		return nil, &Error{
			Code: ExitUsage, Err: errors.New("standard input is closed, so there is nothing to read"),
			Why: `"-" stands for standard input`, Next: `redirect standard input from a file or a pipe; an empty value is "" instead of "-"`,
		}
	}
	a.EndProgress() // the user, or a program in the pipeline, may use the terminal
	defer a.Progress(waitingForCluster)
	return a.readInput("standard input", a.IO.In, limit)
}

// closedInput reports whether standard input was closed when the command was started. Go then opens the null device
// instead, for reading and writing. Without this check, the command would store an empty value.
func closedInput(r io.Reader) bool {
	f, ok := r.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	null, err2 := os.Stat(os.DevNull)
	if err != nil || err2 != nil || !os.SameFile(info, null) {
		return false
	}
	return isReadWrite(f)
}

func (a *Invocation) readInput(name string, r io.Reader, limit int64) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, limit+1))
	switch {
	case err != nil:
		return nil, &Error{
			Code: ExitOther, Err: fmt.Errorf("couldn't read %s", name), Why: err.Error(), Next: a.Cmd.CommandPath() + " --help",
		}
	case int64(len(b)) > limit:
		return nil, &Error{
			Code: ExitOther, Err: fmt.Errorf("%s is too large", name), Why: fmt.Sprintf("the limit is %d bytes", limit),
			Next: "store large things elsewhere, and where they are here",
		}
	}
	return b, nil
}

// File reads the file of -f, or standard input for "-", up to limit bytes.
func (a *Invocation) File(name string, limit int64) ([]byte, error) {
	if name == "-" {
		return a.Stdin(limit)
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, UsageError(a.Cmd, err)
	}
	defer f.Close()
	return a.readInput(name, f, limit)
}
