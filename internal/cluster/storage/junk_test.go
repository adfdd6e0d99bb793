package storage

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

// A memory fault in bbolt doesn't end the process. It is reported as damage of the file, and not in the words of the runtime.
func TestFaultInManifest(t *testing.T) {
	testenv.NeedLinux(t, "it shortens a mapped file")
	dir := t.TempDir()
	m, err := OpenBolt(dir, true)
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	if err := os.Truncate(filepath.Join(dir, manifestName), 0); err != nil {
		t.Fatal(err)
	}
	m.(*boltManifest).uncache() // the reading in the background begins with this
	_, err = m.Get("key")
	if !errors.As(err, new(*CorruptError)) || strings.Contains(err.Error(), "runtime error") {
		t.Errorf("Get returns %v, want a CorruptError in plain words", err)
	}
}
