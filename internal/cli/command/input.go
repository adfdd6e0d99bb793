package command

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/op"
)

// The server's maximum sizes of a node's data and of a transaction. A cluster may have a lower limit for data.
const (
	MaxValue = op.MaxDataBytes
	MaxTxn   = 2 * op.MaxRequestBytes
)

// Data returns the data to store: the second argument, or standard input for "-". Without that
// argument there is no data.
func (a *Invocation) Data(args []string) ([]byte, error) {
	switch {
	case len(args) < 2 && a.hasUnreadFile():
		return nil, UsageError(a.Cmd, ErrNoValue)
	case len(args) < 2:
		return nil, nil
	case args[1] != "-":
		return []byte(args[1]), a.RefuseFileName(args[1], args[1], "-")
	}

	data, err := a.Stdin(MaxValue)
	if file, _ := a.inputFile(); err == nil && len(data) == 0 && file == nil {
		return nil, &Error{
			Code: ExitUsage, Err: errors.New("standard input is empty, so nothing was changed"),
			Why: "the program that should write it may have failed", Next: `for an empty value, give "" instead of "-"`,
		}
	}
	return data, err
}

// ErrNoValue says that a command lacks the argument with its data.
var ErrNoValue = errors.New(`the value is missing; "-" reads it from standard input, "" is an empty one`)

// RefuseFileName refuses the value @FILE, because users of curl and consul mean the content of that
// file. arg is the argument with the value, and instead is what reads standard input in its place.
func (a *Invocation) RefuseFileName(arg, value, instead string) error {
	name, ok := strings.CutPrefix(value, "@")
	dash := a.Cmd.ArgsLenAtDash()
	if !ok || (dash >= 0 && slices.Contains(a.Cmd.Flags().Args()[dash:], arg)) {
		return nil
	}

	why := fmt.Sprintf("to store standard input, replace %s with: %s", Pasteable(arg), instead)
	if name != "-" {
		path, _ := userfile.Path(name) // the shell leaves a ~ after the @; "" is no file
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
			return nil
		}
		why = fmt.Sprintf("to store the file, replace %s with: %s < %s", Pasteable(arg), instead, Pasteable(path))
	}
	return &Error{
		Code: ExitUsage, Err: fmt.Errorf("%q could mean a text or a file, so nothing was changed", value),
		Why: why, Next: "to store the text, put -- before it",
	}
}

// inputFile returns standard input and its size if it is a regular file, and otherwise nil.
func (a *Invocation) inputFile() (*os.File, int64) {
	if f, ok := a.IO.In.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			return f, info.Size()
		}
	}
	return nil, 0
}

// hasUnreadFile reports whether standard input is a file with data that nobody has begun to read.
// Any other input may belong to a loop or a script around this command.
func (a *Invocation) hasUnreadFile() bool {
	f, size := a.inputFile()
	if size == 0 {
		return false
	}
	at, err := f.Seek(0, io.SeekCurrent)
	return err == nil && at == 0
}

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
			Next: "put large data into a file or object store, and store only its address here",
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
