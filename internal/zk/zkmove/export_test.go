package zkmove

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

func apply(t *testing.T, m *fsm.Machine, session op.SessionID, o op.Op) op.Result {
	t.Helper()
	res := m.Apply(&op.Batch{Requests: []*op.Request{{Op: o, Session: session, Auth: super}}}).Results[0]
	if res.Err != nil {
		t.Fatal(res.Err)
	}
	return res
}

func TestExportKeepsEverything(t *testing.T) {
	m, _ := importSample(t, Options{})
	m.RebaseWithSessions(13<<56 + 7)
	apply(t, m, 0, &op.Create{Path: "/locks/x/below", Parents: true, Data: make([]byte, 1<<20-10)})
	apply(t, m, 0, &op.SetACL{Path: "/locks/x", ACL: []op.ACL{{Perms: op.Read, Scheme: "sasl", ID: "ann"}}, Version: op.AnyVersion})
	apply(t, m, 0, &op.OpenSession{ZooKeeper: true, Timeout: time.Minute})
	apply(t, m, 0, &op.OpenSession{ZooKeeper: true, Timeout: time.Minute, Secret: jute.Portable})
	dirs := configured(t, "extendedTypesEnabled=true")
	name, r, err := Export(t.Context(), m, dirs, ExportOptions{})
	if err != nil || filepath.Base(name) != fmt.Sprintf("snapshot.%x", uint64(m.Zxid()+1<<32)) {
		t.Fatal(name, err, r)
	}
	if !strings.Contains(findings(r, Warning), "jute.maxbuffer") || !strings.Contains(findings(r, Differs), "1 session") {
		t.Errorf("the report is %+v, want findings about jute.maxbuffer and 1 session", r)
	}
	back, _, err := Import(t.Context(), dirs, Options{SnapshotOnly: true})
	if err != nil || !reflect.DeepEqual(nodes(back), nodes(m)) || back.Counts().Sessions != 3 || back.May("/locks/x/below", nil, op.Read) {
		t.Errorf("the import of the export differs: %v", err)
	}
	if _, _, err := Export(t.Context(), m, dirs, ExportOptions{Force: true}); err == nil || !strings.Contains(err.Error(), "isn't empty") {
		t.Errorf("a second export: %v", err)
	}
}

func TestExportListsLosses(t *testing.T) {
	m, _, _ := Import(t.Context(), withNode("/full", node{creates: 1<<31 - 1}), Options{})
	admin := []op.ACL{{Perms: op.AllPerm, Scheme: "user", ID: "ann"}}
	apply(t, m, apply(t, m, 0, &op.OpenSession{}).Session.ID, &op.Create{Path: "/full/held", Kind: op.Ephemeral})
	apply(t, m, 0, &op.SetAccount{Name: "ann"})
	apply(t, m, 0, &op.Create{Path: "/own", ACL: admin})
	apply(t, m, 0, &op.SetQuota{Path: "/own", Quota: op.Quota{HardCount: 5}})
	apply(t, m, 0, &op.SetRule{Path: "/", ACL: []op.ACL{{Perms: op.AllPerm, Scheme: "x509", ID: "CN=ann"}}})
	dirs := must(Locate(t.TempDir(), ""))
	_, r, err := Export(t.Context(), m, dirs, ExportOptions{})
	for _, want := range []string{"rules", "accounts", "quotas", "2^31", `"/full/held"`} {
		if !strings.Contains(findings(r, CannotHold), want) {
			t.Errorf("%s is missing in %+v", want, r)
		}
	}
	if _, missing := os.Stat(dirs.Snapshots); err == nil || missing == nil {
		t.Fatalf("without force: %v", err)
	}
	if _, _, err := Export(t.Context(), m, dirs, ExportOptions{Force: true}); err != nil {
		t.Fatal(err)
	}
	if back, r, err := Import(t.Context(), dirs, Options{SnapshotOnly: true}); err != nil || nodes(back)["/full/held"] != "" || r.Sessions != 1 {
		t.Errorf("Import = %v, %+v, want 1 session and no /full/held", err, r)
	}
}

// ZooKeeper compares a subject as Java prints it, and coord as its own front ends do.
func TestCertificatesKeepMatching(t *testing.T) {
	const java, own = "1.2.840.113549.1.9.1=#1603614062,CN=bob", "emailAddress=a@b,CN=bob"
	m, _, err := Import(t.Context(), withACL(op.ACL{Perms: op.Read, Scheme: "x509", ID: java}), Options{})
	if err != nil || !m.May("/x", []op.Identity{{Scheme: "x509", ID: own}}, op.Read) {
		t.Fatal(err, nodes(m)["/x"])
	}
	name, _, err := Export(t.Context(), m, must(Locate(t.TempDir(), "")), ExportOptions{})
	if err != nil || !strings.Contains(string(must(os.ReadFile(name))), java) {
		t.Errorf("the export lacks Java's text: %v", err)
	}
	for _, id := range []string{"DNS:web", "URI:spiffe://a/b"} {
		apply(t, m, 0, &op.SetACL{Path: "/x", ACL: []op.ACL{{Perms: op.Read, Scheme: "x509", ID: id}}, Version: op.AnyVersion})
		if _, r, err := Export(t.Context(), m, must(Locate(t.TempDir(), "")), ExportOptions{}); err == nil {
			t.Errorf("%s isn't listed: %+v", id, r)
		}
	}
}

// ZooKeeper deletes nodes of a kind that it doesn't support, and doesn't start with a node that is too large.
func TestExportFitsTheServer(t *testing.T) {
	const extended = "extendedTypesEnabled=true"
	withoutDigest := func() Dirs {
		d := configured(t, extended)
		must(0, os.MkdirAll(d.Logs, 0o700))
		sample{d}.write("log.1", logOf(record(1, jute.OpCreateSession, jute.AppendInt(nil, 5000))))
		return d
	}
	onlyLogs := configuredSample(t, extended)
	must(0, os.RemoveAll(onlyLogs.Snapshots))
	for name, c := range map[string]struct {
		to             Dirs
		options        ExportOptions
		large          bool
		lists          string
		ttl, container op.NodeKind // with force
	}{
		"all supported":          {configuredSample(t, extended).Dirs, ExportOptions{}, false, "", op.TTL, op.Container},
		"no snapshot of its own": {onlyLogs.Dirs, ExportOptions{}, false, "", op.TTL, op.Container},
		"no extended types":      {configured(t), ExportOptions{}, false, `"/ttl"`, op.Persistent, op.Container},
		"no zoo.cfg":             {must(Locate(t.TempDir(), "")), ExportOptions{}, false, "name a zoo.cfg", op.TTL, op.Container},
		"release 3.4":            {configured(t, extended), ExportOptions{Minor: 4}, false, "1 container", op.Persistent, op.Persistent},
		"perhaps release 3.4":    {withoutDigest(), ExportOptions{}, false, "--zk-version", op.TTL, op.Container},
		"release 3.5":            {withoutDigest(), ExportOptions{Minor: 5}, false, "", op.TTL, op.Container},
		"a large node":           {configured(t, extended), ExportOptions{}, true, "jute.maxbuffer", op.TTL, op.Container},
		"a large buffer":         {configured(t, extended), ExportOptions{MaxBuffer: 2 << 20}, true, "", op.TTL, op.Container},
	} {
		m, _ := importSample(t, Options{})
		m.RebaseWithSessions(13 << 56)
		if c.large {
			apply(t, m, 0, &op.Create{Path: "/large", Data: make([]byte, 1<<20)})
		}
		c.options.Replace, c.options.Check = true, true
		written, r, err := Export(t.Context(), m, c.to, c.options)
		if written != "" || (err == nil) != (c.lists == "") || !strings.Contains(findings(r, CannotHold), c.lists) {
			t.Errorf("%s: Export = %v, %+v, want no file, and a finding with %q", name, err, r, c.lists)
		}
		c.options.Force, c.options.Check = true, false
		if _, _, err := Export(t.Context(), m, c.to, c.options); err != nil {
			t.Fatal(name, err)
		}
		back, _, err := Import(t.Context(), c.to, Options{SnapshotOnly: true})
		kind := func(path string) op.NodeKind { return back.Read(&op.Get{Path: path}, super).Stat.Kind }
		if err != nil || kind("/ttl") != c.ttl || kind("/lock") != c.container {
			t.Errorf("%s: got %v, %v, want the kinds %v and %v", name, err, nodes(back), c.ttl, c.container)
		}
		if logs, err := os.ReadDir(c.to.Logs); err != nil || (len(logs) > 0 && c.to.Logs != c.to.Snapshots) {
			t.Errorf("%s: the directory of the logs must exist, and be empty: %v, %v", name, logs, err)
		}
	}
}

func TestExportKeepsNewerFiles(t *testing.T) {
	m, _ := importSample(t, Options{})
	m.RebaseWithSessions(13 << 56)
	s := configuredSample(t)
	_, r, err := Export(t.Context(), m, s.Dirs, ExportOptions{Replace: true, Force: true})
	if kept := must(filepath.Glob(s.Logs + ".*/" + newestLog)); err != nil || len(kept) != 1 {
		t.Fatal(err, kept)
	}
	s.write(fmt.Sprintf("log.%x", uint64(r.Zxid+1)), nil)
	_, _, err = Export(t.Context(), m, s.Dirs, ExportOptions{Replace: true, Force: true})
	expectError(t, err, "coord lacks its writes")
	s = configuredSample(t)
	s.write("log.31", nil)
	_, _, err = Export(t.Context(), m, s.Dirs, ExportOptions{Replace: true, Force: true})
	expectError(t, err, "coord lacks its writes")
}

func TestExportOfStandbyLiftsItsFences(t *testing.T) {
	s := configuredSample(t)
	m := standbyOf(t, must(ReadVoter(s.config)))
	must(0, placeFence(s.Logs, m.Floor()+5))
	for _, current := range []bool{false, true} {
		name, _, err := Export(t.Context(), m, s.Dirs, ExportOptions{Replace: true, Current: current})
		fences := must(filepath.Glob(s.path(fencePrefix + "*")))
		if (err == nil) != current || (len(fences) == 0) != current || name != "" || len(s.file(newestLog)) == 0 {
			t.Errorf("Export with Current %t: %q, %v, fences %q; only a current state may remove the fence", current, name, err, fences)
		}
	}
}

// A check finds what would keep ZooKeeper from starting, and leaves no file.
func TestExportCheckTriesTheStart(t *testing.T) {
	for config, want := range map[string]string{
		"":                                   "",
		"server.1=a:1:2\nserver.2=b:1:2":     "myid",
		"ssl.keyStore.location=/missing.jks": "",
		"ssl.keyStore.location=" + filepath.ToSlash(t.TempDir()) + "/missing.jks\nsecureClientPort=2281": "ssl.keyStore.location",
	} {
		m, _ := importSample(t, Options{})
		m.RebaseWithSessions(13 << 56)
		s := configuredSample(t, config)
		files := func() string {
			return fmt.Sprint(must(filepath.Glob(s.Snapshots+"/*")), must(filepath.Glob(s.Snapshots+"/../../*/*")))
		}
		before := files()
		_, _, err := Export(t.Context(), m, s.Dirs, ExportOptions{Replace: true, Force: true, Check: true})
		expectError(t, err, want)
		if after := files(); after != before {
			t.Errorf("%q: the check has left %s, want %s", config, after, before)
		}
	}
}

// Without its fence, ZooKeeper could start on the old files.
func TestFailedExportKeepsTheFence(t *testing.T) {
	m, _ := importSample(t, Options{})
	m.RebaseWithSessions(13 << 56)
	s := configuredSample(t)
	must(0, placeFence(s.Logs, m.Floor()+5))
	must(0, os.MkdirAll(filepath.Join(filepath.Dir(s.Snapshots), trialName, "in the way"), 0o700))
	_, _, err := Export(t.Context(), m, s.Dirs, ExportOptions{Replace: true, Force: true})
	expectError(t, err, "couldn't write there")
	if fences := must(filepath.Glob(filepath.Join(s.Logs, fencePrefix+"*"))); len(fences) != 1 {
		t.Errorf("after a failed export, the fences are %q, want one", fences)
	}
}

// Until move.sh has decided that ZooKeeper serves, coord may do so again.
func TestExportWithFence(t *testing.T) {
	m, _ := importSample(t, Options{})
	m.RebaseWithSessions(13 << 56)
	s := configuredSample(t)
	if c := must(s.Contents()); c.Fenced || c.Empty || !c.Logged {
		t.Errorf("the contents before the export are %+v", c)
	}
	_, r, err := Export(t.Context(), m, s.Dirs, ExportOptions{Replace: true, Force: true, Fence: true})
	must(0, err)
	want := Contents{Fenced: true, First: int64(r.Zxid), Last: int64(r.Zxid)}
	if c := must(s.Contents()); c != want {
		t.Errorf("the contents after the export are %+v, want %+v", c, want)
	}
	if fenced := must(liftFences(s.Logs, &op.Standby{AsOf: r.Zxid + 1})); !must(s.Contents()).Fenced {
		t.Errorf("a follower has removed the fence, and reports %t", fenced)
	}
	must(0, s.Unfence())
	if must(s.Contents()).Fenced {
		t.Error("Unfence has left a fence")
	}
}
