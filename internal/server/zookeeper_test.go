package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/server/config"
)

// TestSASLUsers: a reload takes a file as editors save it. After an invalid one, the earlier users stay.
func TestSASLUsers(t *testing.T) {
	file := filepath.Join(t.TempDir(), "users.yaml")
	p := &zooKeeperPort{options: &config.ZooKeeper{SASLUsers: file}}
	for _, test := range []struct{ content, password, problem string }{
		{"kafka: first\n", "first", ""},
		{"\ufeffkafka: 007\r\nsolr: other\r\n", "007", ""},
		{"kafka: \"\"\n", "007", `"kafka" has no password`},
		{"kafka: a\nkafka: b\n", "007", "line 2"},
	} {
		if err := os.WriteFile(file, []byte(test.content), 0o600); err != nil {
			t.Fatal(err)
		}
		err := p.load()
		if got := (*p.users.Load())["kafka"]; got != test.password || (err == nil) != (test.problem == "") || err != nil && !strings.Contains(err.Error(), test.problem) {
			t.Errorf("%q: got %q, %v", test.content, got, err)
		}
	}
}
