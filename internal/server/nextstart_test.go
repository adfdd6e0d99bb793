package server

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/protocol/condition"
	"github.com/coord-kv/coord/internal/server/config"
)

// TestNextStart: files that would stop the next start are a condition until they are repaired.
func TestNextStart(t *testing.T) {
	t.Chdir(t.TempDir())
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	plan, err := certs.Prepare("certs", []certs.Subject{{Name: "n1", Member: true}}, time.Now())
	must(err)
	plan.Files["coord.yaml"], plan.Files["data/manifest.db"], plan.Files["logs/audit"] = []byte("name: n1\n"), nil, nil
	for name, text := range plan.Files {
		must(os.MkdirAll(filepath.Dir(name), 0o700))
		must(os.WriteFile(name, text, 0o600))
	}
	log, options := slog.New(slog.DiscardHandler), config.New()
	options.File, options.AuditLog = "coord.yaml", "logs/audit"
	spec := Member{Dir: "data", conditions: condition.NewList(log)}
	spec.certs, err = certs.Open("certs/n1", "n1", log)
	must(err)
	next := (&server{Config{Options: options}}).nextStart(spec)
	for _, c := range []struct{ option, from, to, cause string }{
		{"data-dir", "logs/audit", "data/notes", "doesn't belong to coord"},
		{"data-dir", "data", "moved", "manifest.db"},
		{"tls-dir", "certs/n1/tls.key", "moved", "tls.key"},
		{"config", "coord.yaml", "moved", "coord.yaml"},
		{"audit-log", "logs", "moved", "logs"},
	} {
		must(os.Rename(c.from, c.to))
		next.check()
		if got := spec.conditions.Current(); len(got) != 1 || got[0].Subject != c.option || !strings.Contains(got[0].Cause, c.cause) {
			t.Errorf("after %s was moved to %s: %+v", c.from, c.to, got)
		}
		must(os.Rename(c.to, c.from))
		next.check()
		if got := spec.conditions.Current(); len(got) != 0 {
			t.Errorf("after %s was moved back: %+v", c.from, got)
		}
	}
}
