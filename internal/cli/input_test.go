package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/cli/command"
)

func executeWith(t *testing.T, in io.Reader, line string) result {
	var out, errs lockedBuffer
	code := Run(t.Context(), words(line), command.Stdio{In: in, Out: &out, Err: &errs})
	return result{out.String(), errs.String(), code}
}

// TestDoubtfulInput: a command stores what the user has meant, or nothing.
func TestDoubtfulInput(t *testing.T) {
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	t.Chdir(t.TempDir())
	for name, data := range map[string]string{"job": "job", "empty": ""} {
		if err := os.WriteFile(name, []byte(data), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	open := func(name string, offset int64) io.Reader {
		f, err := os.Open(name)
		if err == nil {
			t.Cleanup(func() { f.Close() })
			_, err = f.Seek(offset, io.SeekStart)
		}
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	pipe := strings.NewReader

	for _, tc := range []struct {
		line    string
		in      io.Reader
		refusal string
		value   string // of /a afterwards; it was "old"
	}{
		{"set /a -", pipe(""), "standard input is empty", "old"},
		{"set /a -", open(os.DevNull, 0), "standard input is empty", "old"},
		{"set /a -", open("empty", 0), "", ""},
		{"set /a ''", pipe("job"), "", ""},
		{"set /a @job", pipe(""), "replace @job with: - < job", "old"},
		{"set /a @job --", pipe(""), "replace @job with: - < job", "old"},
		{"set /a -- @job", pipe(""), "", "@job"},
		{"set /a @-", pipe("job"), "replace @- with: -", "old"},
		{"config set app a=1 k=@job", pipe(""), "in a command without the other keys", "old"},
		{"set /a @daily", pipe(""), "", "@daily"},
		{"set /a @.", pipe(""), "", "@."},
		{"create /b", open("job", 0), "the value is missing", "old"},
		{"create /b -", pipe(""), "standard input is empty", "old"},
		{"create /b", open("job", 1), "", "old"}, // in a loop over the file
		{"create /c", pipe("job"), "", "old"},
		{"create /d", open("empty", 0), "", "old"},
		{"queues push q", pipe("job"), "the item is missing", "old"},
		{"queues push q -", pipe(""), "standard input is empty", "old"},
		{"queues push q @job", pipe(""), "a text or a file", "old"},
		{"queues push q ''", pipe(""), "", "old"},
		{"config set app k=@job", pipe(""), "with: k - < job", "old"},
		{"config set app -- k=@job", pipe(""), "", "old"},
		{"config set app k -", open("empty", 0), "", "old"},
		{"config set app k @job", pipe(""), "a text or a file", "old"},
	} {
		outputOf(t, "set /a old")
		got := executeWith(t, tc.in, tc.line)
		if (got.code == 0) != (tc.refusal == "") || !strings.Contains(got.err, tc.refusal) {
			t.Errorf("%s: got %s, want the refusal %q", tc.line, got.show(), tc.refusal)
		}
		if value := executeWith(t, pipe(""), "get /a --raw").out; value != tc.value {
			t.Errorf("%s: /a is %q, want %q", tc.line, value, tc.value)
		}
	}
}

// lateInput has its data only after a channel has delivered.
type lateInput struct {
	io.Reader
	ready <-chan time.Time
}

func (r *lateInput) Read(p []byte) (int, error) {
	if r.ready != nil {
		<-r.ready
		r.ready = nil
	}
	return r.Reader.Read(p)
}

// TestTimeoutBeginsAfterInput needs no member: a command that gives up must have used its whole
// timeout after the input. The clock of the bubble makes that exact.
func TestTimeoutBeginsAfterInput(t *testing.T) {
	const token = "coord-0123456789012345678901234567890123456789012"
	for line, input := range map[string]string{
		"set /a -":                            "x",
		"create /a -":                         "x",
		"queues push q -":                     "x",
		"config set app k -":                  "x",
		"txn":                                 `{"ops": []}`,
		"accounts add a --token-file -":       token,
		"accounts token add a --token-file -": token,
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			in := &lateInput{strings.NewReader(input), time.After(time.Minute)}
			got := executeWith(t, in, line+" --timeout 5s --endpoints unix:"+filepath.Join(t.TempDir(), "none"))
			if took := time.Since(start); took <= time.Minute || got.code != command.ExitUnavailable {
				t.Errorf("%s: ended after %s with %s; want it to try the member after the input", line, took, got.show())
			}
		})
	}
}

func TestOnlyTextGetsLineBreak(t *testing.T) {
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	for value, want := range map[string]string{
		"text": "text\n", "a\tä\r\nb\u00a0": "a\tä\r\nb\u00a0\n", "line\n": "line\n", "\xff": "\xff", "\x08\x01": "\x08\x01",
	} {
		for write, read := range map[string]string{"set /a -": "get /a", "queues push q -": "queues pop q --try"} {
			executeWith(t, strings.NewReader(value), write)
			if got := executeWith(t, strings.NewReader(""), read); got.out != want {
				t.Errorf("%s of %q: got %q and %q, want %q", read, value, got.out, got.err, want)
			}
		}
	}
}

// TestRefusalsWithoutTerminal: each refused command has no effect, so it works when it is
// confirmed.
func TestRefusalsWithoutTerminal(t *testing.T) {
	playUndo(t, `
		queues push jobs a
		queues rm jobs => no terminal.*"jobs" with 1 item.*next: coord .*queues rm jobs.* --yes.*exit 1
		queues fail jobs 99-0000000000
		queues rm jobs => with 1 item.*exit 1
		queues rm jobs -y => jobs is removed
		queues rm jobs => exit 3
		queues limits idle --items 5
		queues rm idle => idle is removed
		set /a old
		set /a new
		history clear /a => no terminal.*exit 1
		undo /a --to 1 => no terminal.*exit 1
		get /a => ^new
		acls set /a user:nobody:r => no account "nobody".*takes the permission.*exit 0`)
}

func TestLastAdministratorNeedsYes(t *testing.T) {
	_, _, admin, _ := closedMember(t)
	admin("accounts", "rm", "shop")
	if r := execute(t.Context(), "", "accounts", "rm", "ops"); r.code != 1 || !strings.Contains(r.err, "the last administrator") {
		t.Errorf("without -y, got\n%s\nwant a refusal", r.show())
	}
	admin("accounts", "rm", "ops", "-y") // its token is still valid
}

func TestTinyLimitNeedsUnit(t *testing.T) {
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	for _, line := range []string{
		"limits event_bytes=64", "quotas set / --hard-bytes 64", "queues limits q --bytes 64", "accounts set a --results 64",
	} {
		if got := execute(t.Context(), "", words(line)...); got.code != command.ExitUsage || !strings.Contains(got.err, "64MiB or 64B") {
			t.Errorf("%s: got %s, want a request for a unit", line, got.show())
		}
	}
	for _, size := range []string{"1024", "3B", "2 -y"} {
		outputOf(t, "limits data_bytes="+size)
	}
}
