package server

import (
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/op"
)

type fakeMember struct {
	status  op.Status
	access  *fsm.Access
	away    bool // its directory is moved or replaced
	movedTo string
}

func (m *fakeMember) Whereabouts() (bool, string) { return !m.away, m.movedTo }

func (m *fakeMember) Status() op.Status   { return m.status }
func (m *fakeMember) Access() *fsm.Access { return m.access }
func (m *fakeMember) RepairFiles() error  { return nil }

// TestNextStart: files and options that would stop the next start are a condition until they are repaired.
func TestNextStart(t *testing.T) {
	t.Chdir(t.TempDir())
	plan, err := certs.Prepare("certs", []certs.Subject{{Name: "n1", Member: true}}, time.Now())
	must(t, err)
	const file = "data-dir: data\ntls-dir: certs/n1\naudit-log: logs/audit\nlisten: \"127.0.0.1:7070\"\n"
	const list = "name: n1\ncluster: n1=a:7071,n2=b:1,n3=c:1\n"
	plan.Files["coord.yaml"] = []byte(file + list)
	for _, name := range []string{"data/manifest.db", "data/wal-0000000000000001.log", "data/admin.sock", "logs/audit", "copy/manifest.db", "copy/wal-0000000000000001.log"} {
		plan.Files[name] = nil
	}
	writeFiles(t, plan.Files)
	options, flags := config.New(), pflag.NewFlagSet("", pflag.ContinueOnError)
	options.Register(flags)
	must(t, flags.Parse([]string{"--config", "coord.yaml", "--backup-dir", "backups"}))
	must(t, options.Load(flags, func(string) (string, bool) { return "", false }))
	member := &fakeMember{status: op.Status{Members: make([]op.MemberStatus, 3)}}
	next := &nextStart{conditions: condition.NewList(slog.New(slog.DiscardHandler)), running: options, member: member}
	expect := func(what, option, cause string) {
		t.Helper()
		next.check(t.Context())
		got := next.conditions.Current()
		found := slices.ContainsFunc(got, func(c condition.Condition) bool { return c.Subject == option && strings.Contains(c.Cause, cause) })
		if (cause == "" && len(got) > 0) || (cause != "" && !found) {
			t.Errorf("%s: the conditions are %+v, want %q for %q", what, got, cause, option)
		}
	}
	for _, c := range []struct{ from, to, option, cause string }{
		{"logs/audit", "data/notes", "data-dir", "doesn't belong to coord"},
		{"certs/n1/tls.key", "moved", "tls-dir", "tls.key"},
		{"coord.yaml", "moved", "config", "coord.yaml"},
		{"logs", "moved", "audit-log", "logs"},
	} {
		must(t, os.Rename(c.from, c.to))
		expect("after "+c.from+" was moved to "+c.to, c.option, c.cause)
		must(t, os.Rename(c.to, c.from))
		expect("after "+c.from+" was moved back", "", "")
	}

	taken, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer taken.Close()
	for _, c := range []struct{ old, new, option, cause string }{
		{"certs/n1", "cert/n1", "tls-dir", "cert/n1"},
		{"data-dir: data", "data-dir: elsewhere", "data-dir", "would start without it"},
		{"data-dir: data", "data-dir: copy", "data-dir", "may lack its latest writes"},
		{"data-dir: data", "data-dir: logs/../data/", "", ""},
		{"name: n1", "name: n2", "name", "belongs to member"},
		{list, "", "cluster", "several members"},
		{"tls-dir: certs/n1\n", "", "tls-dir", "cut off"},
		{list, list + "peer-listen: \"127.0.0.1:7072\"\n", "peer-listen", "look for it at a:7071"},
		{"127.0.0.1:7070", "192.0.2.1:7070", "listen", "192.0.2.1"},
		{"127.0.0.1:7070", taken.Addr().String(), "listen", taken.Addr().String()},
		{list, list + "zk-listen: \"127.0.0.1:7070\"\n", "config", "coord.yaml:"},
		{list, list + "backup-dir: data/backups\n", "", ""}, // the flag overrides it
		{"127.0.0.1:7070", ":7070", "", ""},                 // the member itself has the port
	} {
		must(t, os.WriteFile("coord.yaml", []byte(strings.Replace(file+list, c.old, c.new, 1)), 0o600))
		expect("with "+c.new, c.option, c.cause)
	}
}

func TestOpenCluster(t *testing.T) {
	closed := fsm.New()
	for _, o := range []op.Op{&op.SetLevel{Level: stateversion.Newest}, &op.SetRule{Path: "/", ACL: []op.ACL{{Perms: op.AllPerm, Scheme: "x509", ID: "CN=ops"}}}} {
		closed.Apply(&op.Batch{Requests: []*op.Request{{Op: o, Auth: []op.Identity{op.Super}}}})
	}
	for _, c := range []struct {
		listen   string
		insecure bool
		state    *fsm.Machine
		notes    int
	}{{":7070", false, fsm.New(), 1}, {":7070", true, fsm.New(), 0}, {"127.0.0.1:7070", false, fsm.New(), 0}, {":7070", false, closed, 0}} {
		o := config.New()
		o.Listen, o.Insecure = c.listen, c.insecure
		member := &fakeMember{status: op.Status{Ready: true}, access: c.state.View().Access()}
		next := &nextStart{conditions: condition.NewList(slog.New(slog.DiscardHandler)), running: o, member: member, public: o.PublicAddress()}
		next.check(t.Context())
		if got := next.conditions.Current(); len(got) != c.notes {
			t.Errorf("listen %s, insecure %v, rules %v: the conditions are %+v, want %d", c.listen, c.insecure, member.access.HasRules(), got, c.notes)
		}
	}
}

func TestVolatileStorage(t *testing.T) {
	if vfs.Volatile("/dev/shm") == "" {
		t.Skip("this machine has no file system in memory at /dev/shm")
	}
	conditions := condition.NewList(slog.New(slog.DiscardHandler))
	checkStorage(&config.Config{BackupDir: "/dev/shm/not/created/yet"}, conditions)
	if got := conditions.Current(); len(got) != 1 || got[0].Subject != "backup-dir" || !strings.Contains(got[0].Cause, "reboot") {
		t.Errorf("the conditions are %+v, want one of backup-dir that names a reboot", got)
	}
}
