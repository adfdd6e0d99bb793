package cli

import (
	"os"
	"testing"
)

// TestForeignHome: su and service managers leave HOME unchanged. Another user's files there cause no error.
func TestForeignHome(t *testing.T) {
	if os.Geteuid() == 0 {
		t.Skip("root may read everything")
	}
	home := t.TempDir()
	if err := os.Chmod(home, 0); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.Chmod(home, 0o700) })
	t.Setenv("XDG_CONFIG_HOME", home)
	if r := execute(t.Context(), "", "context", "ls"); r.code != 0 {
		t.Errorf("%d: %s", r.code, r.err)
	}
}
