package userfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// Path returns a file name in which ~/ is replaced by the user's home directory, as a shell does. Shells don't do so in
// --data-dir=~/coord, and a configuration file isn't read by a shell.
func Path(s string) (string, error) {
	if strings.HasPrefix(s, "$") {
		return "", fmt.Errorf("%[1]q: variables aren't expanded here; for a file with this name, use ./%[1]s", s)
	}
	if !strings.HasPrefix(s, "~") {
		return s, nil
	}
	if s != "~" && s[1] != '/' {
		return "", fmt.Errorf("%[1]q: only ~/ is expanded to a home directory; for a file with this name, use ./%[1]s", s)
	}
	home, err := os.UserHomeDir()
	if err != nil || !filepath.IsAbs(home) {
		return "", fmt.Errorf("%q: the home directory is not known, because HOME is not set", s)
	}
	return filepath.Join(home, s[1:]), nil
}

// ErrTooLarge is the error if a file is larger than allowed.
var ErrTooLarge = errors.New("it is too large")

// Read returns the content of a file of at most limit bytes.
func Read(name string, limit int64) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err == nil && int64(len(raw)) > limit {
		err = fmt.Errorf("%w: the limit is %d bytes", ErrTooLarge, limit)
	}
	return raw, err
}

// WithoutPath returns an error of package os without its file name, for a message that names the file itself.
func WithoutPath(err error) error {
	if p, ok := errors.AsType[*fs.PathError](err); ok {
		return p.Err
	}
	return err
}
