package server

import (
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/cluster/vfs"
	"github.com/coord-kv/coord/internal/protocol/condition"
	"github.com/coord-kv/coord/internal/server/config"
)

// TestNextStart: files and options that would stop the next start are a condition until they are repaired.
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
	const file = "data-dir: data\ntls-dir: certs/n1\naudit-log: logs/audit\nlisten: \"127.0.0.1:7070\"\n"
	const list = "name: n1\ncluster: n1=a:1,n2=b:1,n3=c:1\n"
	plan.Files["coord.yaml"] = []byte(file + list)
	for _, name := range []string{"data/manifest.db", "data/wal-0000000000000001.log", "data/admin.sock", "logs/audit"} {
		plan.Files[name] = nil
	}
	for name, text := range plan.Files {
		must(os.MkdirAll(filepath.Dir(name), 0o700))
		must(os.WriteFile(name, text, 0o600))
	}
	options, flags := config.New(), pflag.NewFlagSet("", pflag.ContinueOnError)
	options.Register(flags)
	must(flags.Parse([]string{"--config", "coord.yaml", "--backup-dir", "backups"}))
	must(options.Load(flags, func(string) (string, bool) { return "", false }))
	next := &nextStart{conditions: condition.NewList(slog.New(slog.DiscardHandler)), running: options, members: func() int { return 3 }, socket: true}
	expect := func(what, option, cause string) {
		t.Helper()
		next.check()
		got := next.conditions.Current()
		found := slices.ContainsFunc(got, func(c condition.Condition) bool { return c.Subject == option && strings.Contains(c.Cause, cause) })
		if (cause == "" && len(got) > 0) || (cause != "" && !found) {
			t.Errorf("%s: %+v", what, got)
		}
	}
	for _, c := range []struct{ from, to, option, cause string }{
		{"logs/audit", "data/notes", "data-dir", "doesn't belong to coord"},
		{"data", "moved", "data-dir", "manifest.db"},
		{"certs/n1/tls.key", "moved", "tls-dir", "tls.key"},
		{"coord.yaml", "moved", "config", "coord.yaml"},
		{"logs", "moved", "audit-log", "logs"},
		{"data/admin.sock", "moved", "", "admin.sock"},
	} {
		must(os.Rename(c.from, c.to))
		expect("after "+c.from+" was moved to "+c.to, c.option, c.cause)
		must(os.Rename(c.to, c.from))
		expect("after "+c.from+" was moved back", "", "")
	}

	taken, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	defer taken.Close()
	for _, c := range []struct{ old, new, option, cause string }{
		{"certs/n1", "cert/n1", "tls-dir", "cert/n1"},
		{"data-dir: data", "data-dir: elsewhere", "data-dir", "would start without it"},
		{"name: n1", "name: n2", "name", "belongs to member"},
		{list, "", "cluster", "several members"},
		{"127.0.0.1:7070", "192.0.2.1:7070", "listen", "192.0.2.1"},
		{"127.0.0.1:7070", taken.Addr().String(), "listen", taken.Addr().String()},
		{list, list + "zk-listen: \"127.0.0.1:7070\"\n", "config", "coord.yaml:"},
		{list, list + "backup-dir: data/backups\n", "", ""}, // the flag overrides it
		{"127.0.0.1:7070", ":7070", "", ""},                 // the member itself has the port
	} {
		must(os.WriteFile("coord.yaml", []byte(strings.Replace(file+list, c.old, c.new, 1)), 0o600))
		expect("with "+c.new, c.option, c.cause)
	}
}

func TestVolatileStorage(t *testing.T) {
	if vfs.Volatile("/dev/shm") == "" {
		t.Skip("this machine has no file system in memory at /dev/shm")
	}
	conditions := condition.NewList(slog.New(slog.DiscardHandler))
	checkStorage(&config.Config{BackupDir: "/dev/shm/not/created/yet"}, conditions)
	if got := conditions.Current(); len(got) != 1 || got[0].Subject != "backup-dir" || !strings.Contains(got[0].Cause, "reboot") {
		t.Errorf("%+v", got)
	}
}
