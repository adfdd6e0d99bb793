package cli

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cluster/backup"
)

// TestIncompleteDownload: half a backup is an error, also on standard output, and leaves no file.
func TestIncompleteDownload(t *testing.T) {
	var whole bytes.Buffer
	if _, err := backup.Write(&whole, fsm.New().View(), 1, time.Now()); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		end     func(*http.Request)
		timeout string
		code    int
		says    string
	}{
		"a proxy ends the response": {func(*http.Request) {}, "2m", command.ExitOther, "ends too early"},
		"the connection breaks":     {func(*http.Request) { panic(http.ErrAbortHandler) }, "2m", command.ExitUnavailable, "write-timeout"},
		"the member stands still":   {func(r *http.Request) { <-r.Context().Done() }, "100ms", command.ExitUnavailable, "(--timeout)"},
	} {
		member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Write(whole.Bytes()[:whole.Len()/2])
			w.(http.Flusher).Flush()
			c.end(r)
		}))
		dir := t.TempDir()
		for _, file := range []string{"-", dir + "/b"} {
			var out bytes.Buffer
			code := Run(t.Context(), []string{"backup", file, "-e", member.URL, "--timeout", c.timeout}, command.Stdio{In: strings.NewReader(""), Out: &out, Err: &out})
			if left, _ := os.ReadDir(dir); code != c.code || len(left) > 0 || !strings.Contains(out.String(), c.says) {
				t.Errorf("%s, to %s: exit code %d, files %v, output %q", name, file, code, left, &out)
			}
		}
		member.Close()
	}
}

// interruptingWriter interrupts the command as soon as that prints something.
type interruptingWriter context.CancelFunc

func (interrupt interruptingWriter) Write(p []byte) (int, error) {
	interrupt()
	return len(p), nil
}

func TestInterruptedDownload(t *testing.T) {
	member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Write([]byte("coor"))
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}))
	defer member.Close()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var out bytes.Buffer
	code := Run(ctx, []string{"backup", "-", "-e", member.URL}, command.Stdio{In: strings.NewReader(""), Out: interruptingWriter(interrupt), Err: &out})
	if code == 0 || !strings.Contains(out.String(), "\ninterrupted\n") {
		t.Errorf("exit code %d, output %q; want a failure that says interrupted", code, &out)
	}
}

// A guessed subcommand is a file name, so the user must learn where the cluster's data is now.
func TestBackupNamesItsFile(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) { d.shows(d.shell("coord backup ls"), "saved …, in the file ls") })
}

// The backup of another cluster may be the only copy of a lost one.
func TestBackupKeepsThatOfAnotherCluster(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		var other bytes.Buffer
		if _, err := backup.Write(&other, fsm.New().View(), 0xabc, time.Unix(1, 0)); err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(t.TempDir(), "b")
		if err := os.WriteFile(file, other.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}

		expectContent := func(name string, want []byte) {
			t.Helper()
			if got, err := os.ReadFile(name); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s has %d bytes (%v); want the %d bytes of the other cluster's backup", name, len(got), err, len(want))
			}
		}

		d.shows(d.shell("coord restore "+file+" --data-dir "+filepath.Join(t.TempDir(), "data")), "the backup is from cluster c-0000000000000abc")
		d.shows(d.shell("coord backup -q "+file), "WARNING: …had a backup of another cluster, which is now …b.c-0000000000000abc")
		kept := file + ".c-0000000000000abc"
		expectContent(kept, other.Bytes())
		if again := d.shell("coord backup " + file); again.code != 0 || strings.Contains(again.err, "WARNING") {
			t.Errorf("a backup over one of the same cluster printed %v, want no warning", again)
		}

		laterFormat := bytes.Clone(other.Bytes())
		laterFormat[8]++
		for want, content := range map[string][]byte{"can't be renamed": other.Bytes(), "may be a backup of another cluster": laterFormat} {
			if err := os.WriteFile(file, content, 0o600); err != nil {
				t.Fatal(err)
			}
			if got := d.shell("coord backup " + file); got.code == 0 || !strings.Contains(got.err, want) {
				t.Errorf("coord backup printed %v; want a failure with %q", got, want)
			}
			expectContent(file, content)
			expectContent(kept, other.Bytes())
		}
	})
}
