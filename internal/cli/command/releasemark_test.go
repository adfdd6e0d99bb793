package command

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"
)

func TestReleaseMarksHaveABound(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	t.Setenv("TMP", os.Getenv("TMPDIR"))
	create := func(path string, at int) {
		when := time.Unix(int64(at), 0)
		err := errors.Join(os.MkdirAll(MarkDirectory(), 0o700), os.WriteFile(path, nil, 0o600), os.Chtimes(path, when, when))
		if err != nil {
			t.Fatal(err)
		}
	}

	foreign := filepath.Join(MarkDirectory(), "notes")
	create(foreign, 0)
	for token := range maxMarks {
		create(markPath("secret", strconv.Itoa(token)), token)
	}
	if err := AddReleaseMark("secret", strconv.Itoa(maxMarks)); err != nil {
		t.Fatal(err)
	}

	for token := range maxMarks + 1 {
		if got, want := HasReleaseMark("secret", strconv.Itoa(token)), token > maxMarks/2; got != want {
			t.Fatalf("token %d has a mark: %t, want %t", token, got, want)
		}
	}
	if HasReleaseMark("other", strconv.Itoa(maxMarks)) {
		t.Error("a mark counts for another session")
	}
	if _, err := os.Stat(foreign); err != nil {
		t.Errorf("a file that is no mark was deleted: %v", err)
	}
}
