package admincmd

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"runtime"

	"github.com/coord-kv/coord/internal/cli/command"
)

// regularFile returns the file to which a stream is redirected, or nil for a pipe or a terminal.
func regularFile(stream io.Writer) (*os.File, fs.FileInfo, error) {
	f, ok := stream.(*os.File)
	if !ok {
		return nil, nil, nil
	}
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return nil, nil, err
	}
	return f, info, nil
}

// protectOutput makes standard output private if it is a file that everybody can read. Any other
// mode was chosen on purpose, such as 640 for a service's group. Commands call it before their
// first change, because a token can't be shown again.
func protectOutput(a *command.Invocation) error {
	if runtime.GOOS == "windows" { // a mode doesn't say who can read a file there
		return nil
	}

	f, info, err := regularFile(a.IO.Out)
	if f != nil && info.Mode()&0o004 != 0 {
		err = f.Chmod(info.Mode() &^ 0o077)
	}
	if err == nil {
		return nil
	}
	return &command.Error{
		Code: command.ExitOther, Err: errors.New("couldn't make the token's file private, so nothing was changed"),
		Why:  command.Reason(err),
		Next: "as the file's owner, run chmod 600 FILE, and repeat the command; or print into a pipe: | cat > FILE",
	}
}

// expectsToken reports whether standard output is an empty file for a token, as after >. A file
// that also gets the command's notes is a log.
func expectsToken(a *command.Invocation) (bool, error) {
	f, out, err := regularFile(a.IO.Out)
	if f == nil || out.Size() > 0 {
		return false, err
	}
	_, notes, err := regularFile(a.IO.Err)
	return a.Quiet || !os.SameFile(out, notes), err
}
