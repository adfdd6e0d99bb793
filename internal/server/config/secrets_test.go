//go:build unix

package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReadableSecrets(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, err := os.MkdirTemp("/tmp", "coord") // other users can't enter t.TempDir
	must(err)
	defer os.RemoveAll(dir)
	must(os.Chmod(dir, 0o755))
	t.Chdir(dir)
	must(os.Mkdir("tls", 0o700))
	must(os.WriteFile("tls/tls.key", nil, 0o600))
	must(os.Symlink("tls/tls.key", "link"))
	c := New()
	c.TLSDir = "tls"
	c.ZooKeeper.Keytab = "link"
	c.ZooKeeper.SASLUsers = filepath.Join(dir, "tls/tls.key")

	t.Setenv("container", "")
	for _, x := range []struct {
		name      string
		dir, file os.FileMode
		pod       string
		warnings  int
	}{
		{"public", 0o755, 0o644, "", 3},
		{"directory that can't be listed", 0o711, 0o644, "", 3},
		{"for a group", 0o755, 0o640, "", 0},
		{"in a private directory", 0o750, 0o644, "", 0},
		{"Secret of a pod", 0o755, 0o644, "10.0.0.1", 0},
	} {
		t.Setenv("KUBERNETES_SERVICE_HOST", x.pod)
		must(os.Chmod("tls", x.dir))
		must(os.Chmod("tls/tls.key", x.file))
		if got := strings.Join(c.Warnings(hour), "\n"); strings.Count(got, "all users of this machine can read") != x.warnings {
			t.Errorf("%s: %q", x.name, got)
		}
	}
}
