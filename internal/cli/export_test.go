package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

// TestLargeExport imports a file in steps, and exports it while another client changes its first and last node together.
func TestLargeExport(t *testing.T) {
	testenv.Long(t)
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	must := func(stdin string, args ...string) result {
		r := execute(t.Context(), stdin, args...)
		if r.code != 0 {
			t.Errorf("%v: exit %d\n%s", args, r.code, r.err)
		}
		return r
	}
	var middle strings.Builder
	for i := range 2500 {
		fmt.Fprintf(&middle, "m%04d: x\n", i)
	}
	must("", "limits", "txn_ops=1000")
	if r := must("a: v0\nz: v0\n"+middle.String(), "import", "/big", "-"); !strings.Contains(r.err, "takes 3 transactions") {
		t.Errorf("it didn't say that it is done in steps: %s", r.err)
	}
	var writer sync.WaitGroup
	done := make(chan struct{})
	writer.Go(func() {
		for i := 1; ; i++ {
			select {
			case <-done:
				return
			default:
				must(fmt.Sprintf(`{"ops":[{"op":"set","path":"/big/a","data":"v%d"},{"op":"set","path":"/big/z","data":"v%[1]d"}]}`, i), "txn")
			}
		}
	})
	for range 5 {
		first, last, _ := strings.Cut(must("", "export", "/big").out, middle.String())
		if first != ".: null\na"+strings.TrimPrefix(last, "z") {
			t.Errorf("the export begins with %.100q, and ends with %.100q", first, last)
		}
	}
	close(done)
	writer.Wait()

	file := filepath.Join(t.TempDir(), "big.json")
	must("", "export", "/big", file)
	execute(t.Context(), "", "export", "/missing", file)
	if text, err := os.ReadFile(file); err != nil || !strings.HasPrefix(string(text), "{\n") {
		t.Errorf("after a failed export, the file has %.100q, %v", text, err)
	}
	if r := must("", "import", "/big", file, "--prune"); r.out != "" {
		t.Errorf("the subtree differs from its export:\n%.1000s", r.out)
	}
}
