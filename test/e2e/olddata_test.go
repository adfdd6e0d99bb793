package e2e

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/protocol/support"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
	"github.com/coord-kv/coord/test/testenv"
	"github.com/coord-kv/coord/watch"
)

var writeOldData = flag.String("write-old-data", "", "`version` of the release that writes its folder in testdata again")

// TestOldData opens a data directory of each release, and restores its backup. The directory has all kinds of records in
// its checkpoint, and again in the log after it.
func TestOldData(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		t.Run(r.version, func(t *testing.T) {
			if r.version != testenv.LastRelease {
				testenv.Long(t)
			}

			if *writeOldData == r.version {
				recordOldData(t, r)
			}
			then, answers := readOldAnswers(t, r)
			t.Run("state", func(t *testing.T) { checkOldState(t, r, then) })
			t.Run("answers", func(t *testing.T) { checkOldAnswers(t, r, answers) })
			if r.backups {
				t.Run("backup", func(t *testing.T) { checkOldBackup(t, r, then, answers) })
			}
		})
	}
}

func (r release) directory() string { return filepath.Join("testdata", r.version, "data.tar.gz") }
func (r release) backup() string    { return filepath.Join("testdata", r.version, "backup") }
func (r release) answers() string   { return filepath.Join("testdata", r.version, "answers.txt") }

// readOldAnswers returns the last status of the release, and its other answers by request.
func readOldAnswers(t *testing.T, r release) (memberStatus, map[string]any) {
	text, err := os.ReadFile(r.answers())
	if err != nil {
		t.Fatal(err)
	}
	var then memberStatus
	answers := map[string]any{}
	for line := range strings.Lines(string(text)) {
		request, answer, _ := strings.Cut(line, "\t")
		if request != clusterStatus {
			answers[request] = parseAnswer(t, answer)
		} else if err := json.Unmarshal([]byte(answer), &then); err != nil {
			t.Fatal(err)
		}
	}
	return then, answers
}

// checkOldState replays the log up to the last entry that the release applied. The state must have the same
// digest.
func checkOldState(t *testing.T, r release, then memberStatus) {
	store, found, err := storage.Open(storage.Options{Dir: unpack(t, r.directory()), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	start, err := member.Load(store, found, watch.Limits{})
	if err != nil {
		t.Fatal(err)
	}
	if start.Index != then.CheckpointIndex {
		t.Errorf("the checkpoint is at %d, not %d", start.Index, then.CheckpointIndex)
	}
	checkParts(t, "checkpoint", r, start.Machine.View())
	for _, e := range start.Entries {
		if e.GetIndex() <= start.Index || e.GetIndex() > then.Applied || len(e.GetData()) == 0 {
			continue
		}
		batch, err := op.DecodeBatch(e.GetData())
		if err != nil {
			t.Fatalf("entry %d: %v", e.GetIndex(), err)
		}
		start.Machine.Apply(batch)
	}
	checkParts(t, "state", r, start.Machine.View())
	if digest := start.Machine.Digest().String(); digest != then.Digest {
		t.Errorf("the state at entry %d has the digest %s, not %s", then.Applied, digest, then.Digest)
	}
}

// checkParts makes sure that a state has records of every kind that the release knows.
func checkParts(t *testing.T, what string, old release, v *fsm.View) {
	t.Helper()
	var b bytes.Buffer
	if _, err := v.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	if _, err := b.ReadBytes('\n'); err != nil {
		t.Fatal(err)
	}
	kinds := map[byte]int{}
	for r := wire.NewReader(b.Bytes()); r.Len() > 0 && r.Err() == nil; {
		kinds[r.Byte()]++
		r.Fixed(make([]byte, r.Uint()))
	}
	if len(kinds) != old.recordKinds {
		t.Errorf("the %s has records of only these kinds: %v", what, kinds)
	}
}

// checkOldAnswers sends the same requests to the tested program, at the floor and at the newest
// state version. The answers must be the same, but may have new fields.
func checkOldAnswers(t *testing.T, r release, answers map[string]any) {
	c := &cluster{t: t, env: steady}
	p := c.add(t)
	p.dir = unpack(t, r.directory())
	t.Cleanup(c.stop)
	c.start(p)
	c.waitReady(p)
	if got := p.status(t).StateLevel; got != support.OldestVersion {
		t.Errorf("the member is ready with state version %d, want %d", got, support.OldestVersion)
	}

	const limits = "GET /v1/cluster/limits"
	raised := maps.Clone(answers[limits].(map[string]any))
	maps.Copy(raised, map[string]any{ // the defaults of state version 4
		"txn_ops": 65_536.0, "changed_nodes": 65_536.0, "ephemerals": 65_536.0, "event_bytes": float64(2 << 20), "acl_entries": 1024.0,
	})
	answers = maps.Clone(answers)
	answers[limits] = raised

	check := func() {
		for _, request := range slices.Sorted(maps.Keys(answers)) {
			if now := parseAnswer(t, askOld(t, p, request)); !contains(now, answers[request]) {
				t.Errorf("%s\nwas answered with %v\nand now with     %v", request, answers[request], now)
			}
		}
	}
	check()
	if out, err := c.upgradeAt(p); err != nil {
		t.Errorf("coord upgrade: %v\n%s", err, out)
	}
	check()
}

// checkOldBackup restores the backup of a release. A restore ends all sessions, so only nodes, configurations, accounts
// and rules are compared.
func checkOldBackup(t *testing.T, r release, then memberStatus, answers map[string]any) {
	c := &cluster{t: t, env: steady}
	p := c.add(t)
	if digest := jsonText(p.admin(t, "backup", "verify", r.backup(), "-o", "json"), "digest"); digest != then.Digest {
		t.Errorf("the backup has the digest %s, not %s", digest, then.Digest)
	}
	p.restoreFrom(t, r.backup())
	t.Cleanup(c.stop)
	c.start(p)
	c.waitReady(p)
	for _, request := range []string{
		"GET /v1/nodes/before/private", "GET /v1/nodes/after/private?acl", "GET /v1/config/after/history", "GET /v1/accounts", "GET /v1/rules",
	} {
		then := maps.Clone(answers[request].(map[string]any))
		delete(then, "zxid") // that of the read
		if now := parseAnswer(t, askOld(t, p, request)); !contains(now, then) {
			t.Errorf("%s\nwas answered with %v\nand now with     %v", request, then, now)
		}
	}
}

// passing are the fields that depend on the time or the end of the log.
var passing = []string{"held_for", "led_for", "expires_in", "next"}

func parseAnswer(t *testing.T, text string) (x any) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &x); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	return x
}

// contains reports whether a JSON value has everything that an older one had.
func contains(now, then any) bool {
	switch then := then.(type) {
	case map[string]any:
		now, ok := now.(map[string]any)
		for name, value := range then {
			ok = ok && (slices.Contains(passing, name) || contains(now[name], value))
		}
		return ok
	case []any:
		now, ok := now.([]any)
		return ok && slices.EqualFunc(now, then, contains)
	}
	return reflect.DeepEqual(now, then)
}

// askOld sends a request such as "GET /v1/nodes/", always as the same user. A repeated write is a retry.
func askOld(t *testing.T, p *process, request string) string {
	t.Helper()
	method, path, _ := strings.Cut(request, " ")
	header := map[string]string{"Authorization": "Basic dXNlcjpwYXNzd29yZA=="}
	body := ""
	if method == "PUT" {
		header["Idempotency-Key"], body = path, "x"
	}
	text, _ := p.must(t, method, path, body, header)
	return strings.TrimSpace(text)
}

const clusterStatus = "GET /v1/cluster"

// oldQuestions are requests that read what writeEveryKind has written below a name.
var oldQuestions = []string{
	"GET /v1/nodes/NAME?depth=9",
	"GET /v1/nodes/NAME/private?acl",
	"GET /v1/nodes/NAME/private",
	"GET /v1/nodes/NAME?quota",
	"GET /v1/watch/NAME?since=0&recursive",
	"PUT /v1/nodes/NAME/retried",
	"GET /v1/locks/NAME",
	"GET /v1/locks/NAME-slots",
	"GET /v1/elections/NAME",
	"GET /v1/queues/NAME/items",
	"GET /v1/queues/NAME",
	"GET /v1/counters/NAME",
	"GET /v1/barriers/NAME",
	"GET /v1/latches/NAME",
	"GET /v1/groups/NAME",
	"GET /v1/once/NAME",
	"GET /v1/fence/NAME",
	"GET /v1/services/NAME",
	"GET /v1/config/NAME",
	"GET /v1/config/NAME/history",
}

// recordOldData runs a release, and stores its data directory, its backup and its responses.
func recordOldData(t *testing.T, r release) {
	if err := os.MkdirAll(filepath.Dir(r.backup()), 0o755); err != nil {
		t.Fatal(err)
	}
	c := &cluster{t: t, env: steady, program: r.build(t)}
	p := c.startMembers(t, 1).members[0]
	prepareOldState(t, r, p)
	var answers strings.Builder
	for _, name := range []string{"before", "after"} {
		for _, q := range oldQuestions {
			q = strings.ReplaceAll(q, "NAME", name)
			fmt.Fprintf(&answers, "%s\t%s\n", q, askOld(t, p, q))
		}
	}
	questions := []string{"GET /v1/sessions", "GET /v1/leases", "GET /v1/cluster/limits", clusterStatus}
	if r.stateVersion >= 2 {
		questions = append(questions, "GET /v1/accounts", "GET /v1/rules")
	}
	for _, q := range questions {
		fmt.Fprintf(&answers, "%s\t%s\n", q, askOld(t, p, q))
	}
	if r.backups {
		os.Remove(r.backup())
		expectOutput(t, 0, "saved", nil, p.program, "backup", r.backup(), "-e", p.http)
	}
	p.kill()
	if err := os.WriteFile(r.answers(), []byte(answers.String()), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := pack(p.dir, r.directory()); err != nil {
		t.Fatal(err)
	}
}

// prepareOldState writes data of every kind, before a checkpoint and after it.
func prepareOldState(t *testing.T, r release, p *process) {
	if r.stateVersion >= 2 {
		pollUntil(t, "the state version", func() bool { return p.status(t).StateLevel == r.stateVersion })
		p.admin(t, "accounts", "add", "ops")
		p.admin(t, "rules", "set", "/", "ops=admin", "anyone=admin")
	}
	writeEveryKind(t, p, "before")
	big := strings.Repeat("x", 1<<20)
	for p.status(t).CheckpointIndex == 0 {
		p.must(t, "PUT", "/v1/nodes/big", big, nil)
	}
	p.must(t, "DELETE", "/v1/nodes/big", "", nil)
	writeEveryKind(t, p, "after")
}

// writeEveryKind writes data of every kind below a name.
func writeEveryKind(t *testing.T, p *process, name string) {
	at := func(method, path, body string) {
		t.Helper()
		p.must(t, method, strings.ReplaceAll(path, "NAME", name), strings.ReplaceAll(body, "NAME", name), nil)
	}
	at("PUT", "/v1/nodes/NAME/a/b?parents", "persistent")
	at("PUT", "/v1/nodes/NAME/a/b", "changed")
	at("PUT", "/v1/nodes/NAME/deleted", "x")
	at("DELETE", "/v1/nodes/NAME/deleted", "")
	at("PUT", "/v1/nodes/NAME/binary", "\x00\xff")
	at("PUT", "/v1/nodes/NAME/container/child?container&parents", "x")
	at("PUT", "/v1/nodes/NAME/ttl?ttl=8760h", "x")
	at("POST", "/v1/nodes/NAME?sequence=s-", "x")
	at("PUT", "/v1/nodes/NAME?quota", `{"hard_count":1000,"soft_bytes":1}`)
	at("POST", "/v1/txn", `{"ops":[{"op":"create","path":"/NAME/txn"},{"op":"set","path":"/NAME/a","data":"x"}]}`)
	askOld(t, p, "PUT /v1/nodes/"+name+"/private?acl=auth::cdrwa")
	askOld(t, p, "PUT /v1/nodes/"+name+"/retried")

	at("POST", "/v1/leases", `{"ttl":"24h","name":"NAME"}`)
	at("POST", "/v1/locks/NAME?ttl=24h&owner=me&metadata=m", "")
	at("POST", "/v1/locks/NAME-slots?ttl=24h&owner=me&limit=3", "")
	at("POST", "/v1/elections/NAME?ttl=24h&candidate=me&value=v", "")
	at("POST", "/v1/queues/NAME/items?priority=5", "item")
	at("POST", "/v1/counters/NAME?add=7", "")
	at("PUT", "/v1/barriers/NAME", "")
	at("PUT", "/v1/latches/NAME?count=2", "")
	at("PUT", "/v1/groups/NAME/members/m1?ttl=24h", "data")
	at("POST", "/v1/once/NAME?ttl=24h&every=24h&owner=me", "")
	at("POST", "/v1/fence/NAME?token=5", "")
	at("PUT", "/v1/services/NAME/instances/i1", `{"address":"10.0.0.1","port":80,"ttl":"24h"}`)
	at("PUT", "/v1/config/NAME", `{"values":{"a":"1"}}`)
	at("PUT", "/v1/config/NAME", `{"values":{"a":"2","b":"3"},"comment":"more"}`)

	client, err := coord.Dial(t.Context(), coord.WithEndpoints(p.http))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	s, err := client.Session(t.Context(), coord.TTL(24*time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Create(t.Context(), "/"+name+"/ephemeral", nil, coord.Ephemeral()); err != nil {
		t.Fatal(err)
	}
}

// unpack returns a new directory with the files of an archive.
func unpack(t *testing.T, archive string) string {
	t.Helper()
	f, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	dir := testenv.SocketDir(t)
	if err := testenv.Unpack(z, dir); err != nil {
		t.Fatal(err)
	}
	return dir
}

// pack writes the files of a data directory into an archive, except the reserved space and the socket.
func pack(dir, archive string) error {
	var b bytes.Buffer
	z, _ := gzip.NewWriterLevel(&b, gzip.BestCompression)
	w := tar.NewWriter(z)
	files, err := os.ReadDir(dir)
	for _, f := range files {
		if f.Name() == "reserve" || f.Name() == "LOCK" || !f.Type().IsRegular() {
			continue
		}
		content, e := os.ReadFile(filepath.Join(dir, f.Name()))
		header := &tar.Header{Name: f.Name(), Mode: 0o600, Size: int64(len(content)), Typeflag: tar.TypeReg}
		err = errors.Join(err, e, w.WriteHeader(header))
		_, e = w.Write(content)
		err = errors.Join(err, e)
	}
	return errors.Join(err, w.Close(), z.Close(), os.WriteFile(archive, b.Bytes(), 0o644))
}
