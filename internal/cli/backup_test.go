package cli

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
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
	}{
		"a proxy ends the response": {func(*http.Request) {}, "2m", command.ExitOther},
		"the connection breaks":     {func(*http.Request) { panic(http.ErrAbortHandler) }, "2m", command.ExitUnavailable},
		"the member stands still":   {func(r *http.Request) { <-r.Context().Done() }, "100ms", command.ExitUnavailable},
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
			if left, _ := os.ReadDir(dir); code != c.code || len(left) > 0 {
				t.Errorf("%s, to %s: exit code %d, files %v, output %q", name, file, code, left, &out)
			}
		}
		member.Close()
	}
}
