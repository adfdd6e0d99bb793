package e2e

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

// TestHiddenContexts: a file that can't be read may name any cluster, unless it is in the home of
// another user, as under su.
func TestHiddenContexts(t *testing.T) {
	t.Parallel()
	command := binary
	if os.Geteuid() == 0 {
		testenv.NeedPrograms(t, "setpriv")
		command = "setpriv --bounding-set=-dac_override,-dac_read_search " + binary
	}

	for _, c := range []struct {
		modes, line string
		fails       bool
	}{
		{"chmod 0 .config/coord", "contexts ls", true},
		{"chmod 0 .config/coord", "get /", true},
		{"chmod 0 .config", "contexts ls", true},
		{"chmod 0 .config/coord", "get / -e ftp://own", false},
		{"chmod 0 .config; chmod 555 .", "contexts ls", false},
		{"chmod 0 .", "contexts ls", false},
	} {
		script := binary + " contexts add a -e localhost:1; (cd; " + c.modes + "); " + command + " " + c.line + "; chmod -R u+rwx ~"
		cmd := exec.CommandContext(t.Context(), "sh", "-c", script)
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir()}
		out, err := cmd.CombinedOutput()
		if err != nil || strings.Contains(string(out), "contexts.yaml") != c.fails {
			t.Errorf("%s; coord %s: %v\n%s\nwant an error that names the file: %t", c.modes, c.line, err, out, c.fails)
		}
	}
}
