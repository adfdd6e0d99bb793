package atomicfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

// expectOnly checks that a directory has only this file, with this content.
func expectOnly(t *testing.T, name, want string) {
	t.Helper()
	got, err := os.ReadFile(name)
	if err != nil || string(got) != want {
		t.Errorf("the file has %q, %v; want %q", got, err, want)
	}
	entries, err := os.ReadDir(filepath.Dir(name))
	if err != nil || len(entries) != 1 {
		t.Errorf("the directory has %v, %v; want only the file", entries, err)
	}
}

func TestReplaces(t *testing.T) {
	name := filepath.Join(t.TempDir(), "token")
	if err := WriteBytes(name, 0o600, []byte("the old content")); err != nil {
		t.Fatal(err)
	}
	err := Write(name, 0o666, func(w io.Writer) error {
		_, err := io.WriteString(w, "new")
		if got, _ := os.ReadFile(name); string(got) != "the old content" {
			t.Errorf("during the write, the file has %q; want the old content", got)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	expectOnly(t, name, "new")
	info, err := os.Stat(name)
	if err != nil {
		t.Fatal(err)
	}
	if runtime.GOOS != "windows" && info.Mode() != 0o666 {
		t.Errorf("the file has the mode %v; want 0666, whatever the umask is", info.Mode())
	}
}

func TestFailedWriteKeepsTheFile(t *testing.T) {
	name := filepath.Join(t.TempDir(), "token")
	if err := WriteBytes(name, 0o600, []byte("old")); err != nil {
		t.Fatal(err)
	}
	failure := errors.New("the source has failed")
	err := Write(name, 0o600, func(w io.Writer) error {
		io.WriteString(w, "half")
		return failure
	})
	if err != failure {
		t.Errorf("Write = %v; want the error of its function", err)
	}
	expectOnly(t, name, "old")
}

func TestErrorsNameTheFile(t *testing.T) {
	dir := t.TempDir()
	occupied := filepath.Join(dir, "directory")
	if err := os.MkdirAll(filepath.Join(occupied, "child"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{filepath.Join(dir, "missing", "token"), occupied} {
		err := WriteBytes(name, 0o600, nil)
		if e, ok := errors.AsType[*fs.PathError](err); !ok || e.Path != name {
			t.Errorf("WriteBytes(%q) = %v; want an error with that path", name, err)
		}
	}
}
