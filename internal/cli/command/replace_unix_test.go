//go:build unix

package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestReplacePipes(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	err = ReplaceFiles(map[string][]byte{fmt.Sprint("/dev/fd/", w.Fd()): []byte("text")})
	w.Close()
	if got, _ := io.ReadAll(r); err != nil || string(got) != "text" {
		t.Errorf("a pipe without a path got %q: %v", got, err)
	}

	fifo := filepath.Join(t.TempDir(), "fifo")
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := ReplaceFilesUntil(ended, map[string][]byte{fifo: nil}); !errors.Is(err, context.Canceled) {
		t.Errorf("without a reader: %v", err)
	}
	os.ReadFile(fifo) // ends the goroutine
}
