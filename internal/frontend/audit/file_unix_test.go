//go:build unix

package audit

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/coord-kv/coord/internal/health/condition"
)

// No record goes into a deleted file: it goes into a new one, or else into the log, with a condition.
func TestDeletedFile(t *testing.T) {
	var log bytes.Buffer
	dir := filepath.Join(t.TempDir(), "logs")
	f := &File{Path: filepath.Join(dir, "audit"), Fallback: &log, Conditions: condition.NewList(slog.New(slog.DiscardHandler))}
	if err := errors.Join(os.Mkdir(dir, 0o700), f.Open()); err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for _, c := range []struct {
		record  string
		harm    func() error
		reaches bool
	}{
		{"file", func() error { return os.Remove(f.Path) }, true},
		{"directory", func() error { return os.RemoveAll(dir) }, true},
		{"blocked", func() error { return errors.Join(os.RemoveAll(dir), os.WriteFile(dir, nil, 0o600)) }, false},
		{"free again", func() error { return os.Remove(dir) }, true},
	} {
		if err := c.harm(); err != nil {
			t.Fatal(err)
		}
		log.Reset()
		fmt.Fprint(f, c.record)
		content, _ := os.ReadFile(f.Path)
		conditions := f.Conditions.Current()
		if string(content)+log.String() != c.record || (log.Len() == 0) != c.reaches || (len(conditions) == 0) != c.reaches {
			t.Errorf("%s: the file has %q, the log %q, and the conditions are %v; want the record in the file: %v", c.record, content, &log, conditions, c.reaches)
		}
	}
}
