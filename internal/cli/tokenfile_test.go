//go:build unix

package cli

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/cli/command"
)

// emptyFile returns a new file with exactly this mode.
func emptyFile(t *testing.T, mode fs.FileMode) *os.File {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "out"))
	if err == nil {
		t.Cleanup(func() { f.Close() })
		err = f.Chmod(mode)
	}
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// redirect runs a command whose standard input has a new token, and returns its exit code.
func redirect(t *testing.T, line string, out, errs io.Writer) int {
	return Run(t.Context(), words(line), command.Stdio{In: strings.NewReader(spec.NewToken()), Out: out, Err: errs})
}

func TestTokenFileIsPrivate(t *testing.T) {
	secure(t, startMember(t))
	for _, test := range []struct {
		line       string
		mode, want fs.FileMode
		hasToken   bool
	}{
		{"accounts add a", 0o644, 0o600, true},
		{"accounts add b", 0o640, 0o640, true},
		{"accounts add c -o json", 0o666, 0o600, true},
		{"accounts add d --token-file -", 0o644, 0o644, false},
		{"accounts add e --token-file - -o json", 0o644, 0o600, true},
		{"accounts token add a", 0o664, 0o600, true},
		{"teams add shop", 0o644, 0o600, true},
		{"teams add bank -o json", 0o644, 0o600, true},
	} {
		f := emptyFile(t, test.mode)
		code := redirect(t, test.line, f, io.Discard)
		text, _ := os.ReadFile(f.Name())
		info, _ := f.Stat()
		if code != 0 || info.Mode() != test.want || strings.Contains(string(text), "coord-") != test.hasToken {
			t.Errorf("coord %s into a file with %v: exit code %d, %v, %q; want %v", test.line, test.mode, code, info.Mode(), text, test.want)
		}
	}
}

func TestNoTokenForUnusableFile(t *testing.T) {
	secure(t, startMember(t))
	before := teamParts(t)
	f := emptyFile(t, 0o644)
	f.Close()
	for _, line := range []string{"accounts add shop", "accounts token add ops", "teams add shop"} {
		var errs lockedBuffer
		code := redirect(t, line, f, &errs)
		if code != 1 || !strings.Contains(errs.String(), "chmod 600") || teamParts(t) != before {
			t.Errorf("coord %s: exit code %d, %q; want a refusal without a change", line, code, errs.String())
		}
	}
}

func TestSecondTeamsAddIntoEmptyFile(t *testing.T) {
	secure(t, startMember(t))
	token := emptyFile(t, 0o600)
	redirect(t, "teams add shop", token, io.Discard)
	outputOf(t, "quotas rm /queues/shop- --prefix")
	before := teamParts(t)

	for _, line := range []string{"teams add shop", "teams add shop -o json"} {
		var errs lockedBuffer
		code := redirect(t, line, emptyFile(t, 0o644), &errs)
		if code != 4 || !strings.Contains(errs.String(), "accounts token add shop") || teamParts(t) != before {
			t.Errorf("coord %s: exit code %d, %q; want a refusal without a change", line, code, errs.String())
		}
	}

	log := emptyFile(t, 0o644)
	if code := redirect(t, "teams add shop -q", log, log); code != 4 {
		t.Errorf("with -q and both streams in an empty file, the exit code is %d; want 4", code)
	}
	log = emptyFile(t, 0o644)
	if code := redirect(t, "teams add shop", log, log); code != 0 {
		t.Errorf("with both streams in a new log, the exit code is %d; want 0", code)
	}
	if code := redirect(t, "teams add shop", token, io.Discard); code != 0 {
		t.Errorf("after the token in its file, the exit code is %d; want 0", code)
	}
}
