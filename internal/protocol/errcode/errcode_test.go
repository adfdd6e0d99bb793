package errcode

import (
	"net/http"
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
)

// TestTable: each code has a title of its own, a status, an exit code, and a hint for each interface.
func TestTable(t *testing.T) {
	titles := map[string]op.Code{}
	for _, code := range op.Codes() {
		i, ok := table[code]
		if !ok {
			t.Errorf("%s is not in the table", code)
			continue
		}
		if i.Status < 400 || http.StatusText(i.Status) == "" || i.Exit < 1 || i.Exit > 7 || i.ZooKeeper > 0 {
			t.Errorf("%s has status %d, exit code %d and ZooKeeper code %d", code, i.Status, i.Exit, i.ZooKeeper)
		}
		if !strings.HasSuffix(i.HTTP, ".") || !strings.HasSuffix(i.Go, ".") || i.Command == "" || strings.HasSuffix(i.Command, ".") {
			t.Errorf("%s has the hints %q, %q and %q", code, i.HTTP, i.Command, i.Go)
		}
		if other, taken := titles[i.Title]; taken || i.Title == "" || strings.HasSuffix(i.Title, ".") {
			t.Errorf("%s has the title %q, and %s has it too", code, i.Title, other)
		}
		titles[i.Title] = code
		if busy := i.Status == 429 || i.Status == 503; busy && i.Retry == Never {
			t.Errorf("%s has status %d, but a retry doesn't help", code, i.Status)
		}
	}
}
