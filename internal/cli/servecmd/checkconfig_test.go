package servecmd

import (
	"errors"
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

// TestCheckConfigWithoutMember: the check says what it has left out because the member is stopped or frozen.
func TestCheckConfigWithoutMember(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.WriteFile("coord.yaml", []byte("data-dir: d\n"), 0o600), os.Mkdir("d", 0o700), os.WriteFile("d/wal-0000000000000001.log", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	var out, notes strings.Builder
	c := newCheckConfig(command.Stdio{Out: &out, Err: &notes})
	if err := c.RunE(c, []string{"coord.yaml"}); err != nil || !strings.Contains(notes.String(), "no member responds at") {
		t.Errorf("got %v, %q, %q", err, out.String(), notes.String())
	}
}
