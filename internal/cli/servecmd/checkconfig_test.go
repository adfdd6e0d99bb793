package servecmd

import (
	"os"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/cli/command"
)

// TestCheckConfigWarns: the check shows the warnings that the member would give, and still passes.
func TestCheckConfigWarns(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("coord.yaml", []byte("listen: 127.0.0.1:27470\npeer-listen: 127.0.0.1:27471\nzk-kerberos-remove-host: true\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var out, warnings strings.Builder
	c := newCheckConfig(command.Stdio{Out: &out, Err: &warnings})
	err := c.RunE(c, []string{"coord.yaml"})
	if err != nil || !strings.HasPrefix(out.String(), "coord.yaml: ok\n") || !strings.Contains(warnings.String(), "no effect without zk-keytab") {
		t.Errorf("got %v, %q, %q", err, out.String(), warnings.String())
	}
}
