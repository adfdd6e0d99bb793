package zkmove

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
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
	apply(t, m, 0, &op.Create{Path: "/locks/x/below", Parents: true, Data: make([]byte, 1<<20)})
	apply(t, m, 0, &op.SetACL{Path: "/locks/x", ACL: []op.ACL{{Perms: op.Read, Scheme: "sasl", ID: "ann"}}, Version: op.AnyVersion})
	apply(t, m, 0, &op.OpenSession{ZooKeeper: true, Timeout: time.Minute})
	dirs := must(Locate(t.TempDir(), ""))
	name, r, err := Export(t.Context(), m, dirs, false, nil)
	if err != nil || filepath.Base(name) != "snapshot.d00000100000000" {
		t.Fatal(name, err, r)
	}
	if w := findings(r, Warning); !strings.Contains(w, "jute.maxbuffer") || !strings.Contains(w, "1 TTL node") || !strings.Contains(findings(r, Differs), "1 session") {
		t.Errorf("%+v", r)
	}
	back, _, err := Import(t.Context(), dirs, Options{SnapshotOnly: true})
	if err != nil || !reflect.DeepEqual(nodes(back), nodes(m)) || back.Counts().Sessions != 2 || back.May("/locks/x/below", nil, op.Read) {
		t.Errorf("the import of the export differs: %v", err)
	}
	if _, _, err := Export(t.Context(), m, dirs, true, nil); err == nil || !strings.Contains(err.Error(), "isn't empty") {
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
	_, r, err := Export(t.Context(), m, dirs, false, nil)
	for _, want := range []string{"rules", "accounts", "quotas", "2^31", `"/full/held"`} {
		if !strings.Contains(findings(r, CannotHold), want) {
			t.Errorf("%s is missing in %+v", want, r)
		}
	}
	if _, missing := os.Stat(dirs.Snapshots); err == nil || missing == nil {
		t.Fatalf("without force: %v", err)
	}
	if _, _, err := Export(t.Context(), m, dirs, true, nil); err != nil {
		t.Fatal(err)
	}
	if back, r, err := Import(t.Context(), dirs, Options{SnapshotOnly: true}); err != nil || nodes(back)["/full/held"] != "" || r.Sessions != 1 {
		t.Errorf("%v, %+v", err, r)
	}
}

// ZooKeeper compares a subject as Java prints it, and coord as its own front ends do.
func TestCertificatesKeepMatching(t *testing.T) {
	const java, own = "1.2.840.113549.1.9.1=#1603614062,CN=bob", "emailAddress=a@b,CN=bob"
	m, _, err := Import(t.Context(), withACL(op.ACL{Perms: op.Read, Scheme: "x509", ID: java}), Options{})
	if err != nil || !m.May("/x", []op.Identity{{Scheme: "x509", ID: own}}, op.Read) {
		t.Fatal(err, nodes(m)["/x"])
	}
	name, _, err := Export(t.Context(), m, must(Locate(t.TempDir(), "")), false, nil)
	if err != nil || !strings.Contains(string(must(os.ReadFile(name))), java) {
		t.Errorf("the export lacks Java's text: %v", err)
	}
	for _, id := range []string{"DNS:web", "URI:spiffe://a/b"} {
		apply(t, m, 0, &op.SetACL{Path: "/x", ACL: []op.ACL{{Perms: op.Read, Scheme: "x509", ID: id}}, Version: op.AnyVersion})
		if _, r, err := Export(t.Context(), m, must(Locate(t.TempDir(), "")), false, nil); err == nil {
			t.Errorf("%s isn't listed: %+v", id, r)
		}
	}
}
