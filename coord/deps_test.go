package coord_test

import (
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

// TestLinksNoServer: a program with the client links nothing of the server, and two modules besides
// coord. On macOS, it also links x/sys, because the standard library has no clock there that
// continues while the machine sleeps.
func TestLinksNoServer(t *testing.T) {
	testenv.NeedProcesses(t)
	out, err := exec.Command("go", "list", "-deps", ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	const module = "github.com/coord-kv/coord/"
	allowed := map[string]bool{
		"api/spec": true, "coord": true, "coord/internal/background": true, "coord/internal/sessiontag": true,
		"internal/base/certs": true, "internal/base/lazy": true, "internal/base/units": true, "internal/base/userfile": true,
		"internal/base/phrase": true, "internal/base/suspend": true, "internal/base/wakeup": true, "internal/base/manual": true,
		"internal/history": true, "internal/limits": true, "op": true, "op/wire": true, "watch": true,
	}
	allowedGroups := []string{"internal/health", "internal/protocol", "internal/recipe", "internal/schema"}
	for pkg := range strings.FieldsSeq(string(out)) {
		first, _, _ := strings.Cut(pkg, "/")
		name, ours := strings.CutPrefix(pkg, module)
		inGroup := func(group string) bool { return strings.HasPrefix(name+"/", group+"/") }
		switch {
		case ours && (allowed[name] || slices.ContainsFunc(allowedGroups, inGroup)):
		case strings.HasPrefix(pkg, "github.com/gorilla/websocket"):
		case strings.HasPrefix(pkg, "golang.org/x/text/"): // decodes token and PEM files
		case pkg == "golang.org/x/sys/unix" && runtime.GOOS == "darwin":
		case strings.HasPrefix(pkg, "vendor/golang.org/"): // of the standard library
		case strings.Contains(first, "."):
			t.Errorf("the client links %s", pkg)
		}
	}
}
