package storage

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// Without Identify, a directory has no size on record, like one from before release 0.12.
func TestJournalOfOlderDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	s, _, err := Open(real(dir))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if got := s.JournalBytes(); got != 0 {
		t.Errorf("without a journal, JournalBytes() = %d; want 0", got)
	}

	file := filepath.Join(dir, journalName, "sparse")
	if err := errors.Join(os.Mkdir(filepath.Dir(file), 0o700), os.WriteFile(file, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, bytes := range []int64{1, 2 * DefaultJournalBytes} {
		if err := os.Truncate(file, bytes); err != nil {
			t.Fatal(err)
		}
		if got := s.JournalBytes(); got < max(bytes, DefaultJournalBytes) {
			t.Errorf("with a file of %d bytes, JournalBytes() = %d; want at least that, and the default", bytes, got)
		}
	}
}
