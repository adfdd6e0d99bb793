package backup

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
)

func TestNewestOf(t *testing.T) {
	dir := t.TempDir()
	write := func(member string, cluster uint64, at time.Time, suffix string) string {
		name := filepath.Join(dir, fileName(op.Status{Name: member, Cluster: cluster}, at)+suffix)
		must(0, os.WriteFile(name, nil, 0o600))
		return name
	}
	write("db-1", 9, noon, "")
	newest := write("db-1", 8, noon.Add(time.Hour), "")
	write("db-2", 8, noon, partial+"1")
	for _, c := range []struct{ dir, member, want string }{
		{dir, "db-1", newest}, {dir, "db", ""}, {dir, "db-2", ""}, {filepath.Join(dir, "missing"), "db-1", ""}, {"", "db-1", ""},
	} {
		if got, err := NewestOf(c.dir, c.member); got != c.want || err != nil {
			t.Errorf("NewestOf(%q, %q) = %q, %v; want %q", c.dir, c.member, got, err, c.want)
		}
	}
}
