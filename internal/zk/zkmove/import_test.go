package zkmove

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"hash/adler32"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// ZooKeeper 3.8 has written the files in testdata, in TestSample of test/zookeeper/move. Its session has got this password.
const (
	sampleSession  = 0x10000cf6d470000
	samplePassword = "eba904dd9cacde864172b48b455409e2"
	sampleZxid     = 0x30
	newestSnapshot = "snapshot.2a"
	newestLog      = "log.2c"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// sample is a copy of the files.
type sample struct{ Dirs }

func newSample(t testing.TB) sample {
	dir := t.TempDir()
	must(0, os.CopyFS(dir, os.DirFS("testdata")))
	return sample{must(Locate(dir, ""))}
}

func (s sample) path(name string) string     { return filepath.Join(s.Logs, name) }
func (s sample) file(name string) []byte     { return must(os.ReadFile(s.path(name))) }
func (s sample) write(name string, b []byte) { must(0, os.WriteFile(s.path(name), b, 0o600)) }

func (s sample) flip(name string, at int) {
	b := s.file(name)
	b[at] ^= 1
	s.write(name, b)
}

func (s sample) remove(patterns ...string) {
	for _, pattern := range patterns {
		for _, name := range must(filepath.Glob(s.path(pattern))) {
			must(0, os.Remove(name))
		}
	}
}

// record returns a record of a log.
func record(zxid int64, kind jute.Opcode, txn []byte) []byte {
	b := jute.AppendLong(jute.AppendInt(jute.AppendLong(nil, int64(sampleSession)), 1), zxid)
	b = append(jute.AppendInt(jute.AppendLong(b, int64(1e12)), kind), txn...)
	return append(jute.AppendBuffer(jute.AppendLong(nil, int64(adler32.Checksum(b))), b), endMark)
}

func logOf(records ...[]byte) []byte {
	return slices.Concat(append([][]byte{jute.AppendLong([]byte(logMagic), int64(0))}, records...)...)
}

func digestOf(n int64) []byte { return jute.AppendLong(jute.AppendInt(nil, digestVersion), n) }

// nodes describes the nodes of a state.
func nodes(m *fsm.Machine) map[string]string {
	all := map[string]string{}
	for n := range m.Nodes() {
		all[n.Path] = fmt.Sprintf("%#v %+v %d %v", n.Data, n.Stat, n.Creates, n.ACL.List)
	}
	delete(all, jute.QuotaDir+"/app/zookeeper_stats") // whose data ZooKeeper changes without a record
	return all
}

func findings(r *Report, kind Kind) (text string) {
	for _, f := range r.Findings {
		if f.Kind == kind {
			text += fmt.Sprintln(f.Text, f.Items)
		}
	}
	return text
}

func importSample(t testing.TB, o Options) (*fsm.Machine, *Report) {
	m, r, err := Import(t.Context(), must(Locate("testdata", "")), o)
	if err != nil {
		t.Fatal(err)
	}
	return m, r
}

func TestImport(t *testing.T) {
	m, r := importSample(t, Options{})
	if !r.DigestMatches || r.Zxid != sampleZxid || r.Nodes != 13 || r.ShortestTimeout != 20*time.Minute || findings(r, Warning) != "" {
		t.Errorf("the report is %+v, want the sample's figures and no warning", r)
	}
	get := func(path string) op.Result { return m.Read(&op.Get{Path: path}, super) }
	if app := get("/app"); string(app.Data) != "last" || app.Stat.Version != 31 || app.Stat.Mzxid != sampleZxid || get("/app/null").Data != nil {
		t.Errorf("/app has %q, %+v", app.Data, app.Stat)
	}
	if lock := get("/lock").Stat; lock.Kind != op.Container || lock.Cversion != 3 || m.Line("/lock").Held != 1 || get("/ttl").Stat.TTL != time.Hour {
		t.Errorf("/lock has %+v, /ttl %+v", lock, get("/ttl").Stat)
	}
	if get("/never").Err == nil || get("/gone").Err == nil || m.May("/secret", nil, op.Read) {
		t.Error(nodes(m))
	}
	s, _ := m.Session(sampleSession)
	if at, _ := jute.ImportedAt(s.Metadata); fmt.Sprintf("%x", jute.Password(sampleSession)) != samplePassword ||
		s.Secret != jute.HashPassword(jute.Password(sampleSession)) || at != sampleZxid || s.EphemeralCount() != 1 {
		t.Errorf("the session is %+v, want the sample's password, zxid and one node", s)
	}
	if u, _ := m.Usage("/app"); u.Quota != (op.Quota{SoftCount: 50}) {
		t.Errorf("/app has %+v, want a soft quota of 50 nodes", u)
	}
	m, _ = importSample(t, Options{NoSessions: true, HardQuotas: true})
	if u, _ := m.Usage("/app"); u.Quota != (op.Quota{HardCount: 50}) || m.Counts().Sessions+m.Counts().Nodes[op.Ephemeral] > 0 {
		t.Errorf("got %+v and %+v, want a hard quota of 50 nodes, and no sessions", u, m.Counts())
	}
}

func TestBadInput(t *testing.T) {
	good, _ := importSample(t, Options{})
	session := jute.AppendInt(nil, 5000)
	for name, c := range map[string]struct {
		change        func(sample)
		options       Options
		fails, warns  string
		withOtherData bool
	}{
		"no files":           {change: func(s sample) { s.remove("*") }, fails: "version-2: there is no snapshot"},
		"no logs":            {change: func(s sample) { s.remove("log.*") }, fails: "version-2: there is no log"},
		"only the snapshot":  {change: func(s sample) { s.remove("log.*") }, options: Options{SnapshotOnly: true}, warns: "logs are left out", withOtherData: true},
		"only all logs":      {change: func(s sample) { s.remove("snapshot.*") }},
		"only later logs":    {change: func(s sample) { s.remove("snapshot.*", "log.1") }, fails: "there is no snapshot"},
		"purged":             {change: func(s sample) { s.remove("snapshot.[01]*", "log.1", "log.11") }},
		"a gap":              {change: func(s sample) { s.remove("snapshot.[12]?", "log.11") }, fails: "log.1c, offset 16: there is a gap: zxid 0x1c follows 0x10"},
		"old logs":           {change: func(s sample) { s.remove("log.1c", newestLog) }, fails: "but the logs in"},
		"a damaged log":      {change: func(s sample) { s.flip(newestLog, 40) }, fails: "log.2c, offset 16: the checksum"},
		"a damaged snapshot": {change: func(s sample) { s.flip(newestSnapshot, 1500) }, warns: "snapshot.2a, offset"},
		"an empty snapshot":  {change: func(s sample) { s.write("snapshot.30", nil) }, warns: "snapshot.30, offset 0"},
		"a damaged snapshot, without the logs before": {
			change: func(s sample) { s.flip(newestSnapshot, 1500); s.remove("log.1c") }, fails: "can't replace it",
		},
		"a damaged snapshot after the logs": {change: func(s sample) { s.write("snapshot.31", nil) }, fails: "can't replace it"},
		"the only snapshot is damaged": {
			change: func(s sample) { s.remove("snapshot.[01]*"); s.flip(newestSnapshot, 1500) }, fails: "snapshot.2a, offset",
		},
		"snappy": {change: func(s sample) { s.write("snapshot.30.snappy", []byte("\x82SNAPPY\x00")) }, fails: "offset 0: it is compressed with Snappy"},
		"gzip": {change: func(s sample) {
			var b bytes.Buffer
			w := gzip.NewWriter(&b)
			must(w.Write(s.file(newestSnapshot)))
			w.Close()
			s.remove("snapshot.*", "log.1")
			s.write(newestSnapshot+".gz", b.Bytes())
		}},
		"the last zxid of release 3.9": {change: func(s sample) {
			b := jute.AppendLong(s.file(newestSnapshot), int64(0x31))
			s.write(newestSnapshot, jute.AppendString(jute.AppendLong(b, int64(adler32.Checksum(b))), "/"))
		}, fails: "changes up to zxid 0x31"},
		"an empty log":      {change: func(s sample) { s.write("log.31", nil) }, warns: "log.31 has no records"},
		"a renamed log":     {change: func(s sample) { s.write("log.31.bak", nil) }, warns: "log.31.bak"},
		"another file":      {change: func(s sample) { s.write("log.31", []byte("2026-01-01 INFO started\n")) }, fails: "doesn't begin like a log"},
		"a partial record":  {change: func(s sample) { s.write("log.31", logOf(record(0x31, jute.OpCreateSession, session)[:20])) }, warns: "log.31, offset 16"},
		"an unknown record": {change: func(s sample) { s.write("log.31", logOf(record(0x31, 77, nil))) }, fails: "opcode 77"},
		"no digest":         {change: func(s sample) { s.write("log.31", logOf(record(0x31, jute.OpCreateSession, session))) }, warns: "isn't proved"},
		"repeated records":  {change: func(s sample) { s.write("log.2d", s.file(newestLog)) }, warns: "repeat records"},
		"a later epoch":     {change: func(s sample) { s.write(epochFile, []byte("3")) }, warns: "was in epoch 3"},
		"an epoch without its start": {
			change: func(s sample) { s.write("log.100000002", logOf(record(1<<32+2, jute.OpCreateSession, session))) }, fails: "gap",
		},
		"an epoch without its end": {
			change: func(s sample) {
				s.write("log.100000001", logOf(record(1<<32+1, jute.OpCreateSession, slices.Concat(session, digestOf(7)))))
			},
			fails: "log.100000001, offset 16: the tree doesn't have the digest",
		},
		"an ignored digest": {
			change: func(s sample) {
				s.write("log.31", logOf(record(0x31, jute.OpCreateSession, slices.Concat(session, digestOf(7)))))
			},
			options: Options{IgnoreDigest: true}, warns: "doesn't have the digest",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSample(t)
			c.change(s)
			m, r, err := Import(t.Context(), s.Dirs, c.options)
			if e, _ := errors.AsType[*Error](err); c.fails != "" {
				if e == nil || !strings.Contains(e.Error(), c.fails) || e.Next == "" {
					t.Errorf("got %v, want %q", err, c.fails)
				}
			} else if err != nil {
				t.Error(err)
			} else if warnings := findings(r, Warning); !strings.Contains(warnings, c.warns) || (c.warns == "" && warnings != "") {
				t.Errorf("warnings: %s", warnings)
			} else if reflect.DeepEqual(nodes(m), nodes(good)) == c.withOtherData {
				t.Errorf("got %v", nodes(m))
			}
		})
	}
}

// No changed bit of a snapshot or log goes unnoticed, unless it has no meaning.
func TestEveryDamageIsNoticed(t *testing.T) {
	testenv.Long(t)
	s := newSample(t)
	snapshot, log := s.file(newestSnapshot), s.file(newestLog)
	read := func(snapshot, log []byte) (*job, error) {
		j := &job{ctx: t.Context()}
		var err error
		if j.tree, _, err = j.readSnapshot("snapshot", bytes.NewReader(snapshot), 0x2a); err == nil {
			j.zxid = 0x2b // which is in the log before
			err = j.replay("log", bytes.NewReader(log), 0x2b)
		}
		return j, err
	}
	flipped := func(b []byte, i int) []byte {
		b = bytes.Clone(b)
		b[i] ^= 1 << (i % 8)
		return b
	}
	for i := range snapshot {
		if _, err := read(flipped(snapshot, i), nil); err == nil {
			t.Errorf("byte %d of the snapshot is changed", i)
		}
	}
	end := len(bytes.TrimRight(log, "\x00"))
	for i := headerBytes; i < end; i++ {
		if _, err := read(snapshot, flipped(log, i)); err == nil {
			t.Errorf("byte %d of the log is changed", i)
		}
		// Only a log that ends between two records, or within the zeros with which each begins, looks complete.
		between := i == headerBytes || bytes.HasSuffix(bytes.TrimRight(log[:i], "\x00"), []byte{endMark})
		for _, cut := range [][]byte{log[:i], slices.Concat(log[:i], make([]byte, 500))} {
			if j, err := read(snapshot, cut); err != nil || j.zxid == sampleZxid || (len(j.report.Findings) == 0 && !between && i > headerBytes+6) {
				t.Errorf("the log ends at byte %d: %v, %+v", i, err, j.report)
			}
		}
	}
}

func TestFilesChange(t *testing.T) {
	for _, running := range []bool{false, true} {
		s := newSample(t)
		grow := func(string, ...any) { s.write(newestLog, append(s.file(newestLog), 0)) }
		_, _, err := Import(t.Context(), s.Dirs, Options{Running: running, Progress: grow})
		if running != (err == nil) || (err != nil && !strings.Contains(err.Error(), newestLog+": it has changed")) {
			t.Errorf("running: %t, error: %v", running, err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	if _, _, err := Import(ctx, newSample(t).Dirs, Options{Progress: func(string, ...any) { cancel() }}); !errors.Is(err, context.Canceled) {
		t.Errorf("interrupted: %v", err)
	}
}

// Before 3.6, and with an option since, the record of a closed session has no paths.
func TestCloseSessionWithoutPaths(t *testing.T) {
	for _, txn := range [][]byte{nil, digestOf(7)} {
		s := newSample(t)
		s.write("log.31", logOf(record(0x31, jute.OpCloseSession, txn)))
		m, _, err := Import(t.Context(), s.Dirs, Options{IgnoreDigest: true})
		if err != nil {
			t.Fatal(err)
		}
		if lock := m.Read(&op.Get{Path: "/lock"}, super).Stat; lock.NumChildren != 0 || lock.Pzxid != 0x31 || m.Alive(sampleSession) {
			t.Errorf("/lock has %+v, want no children, the pzxid 0x31, and an ended session", lock)
		}
	}
}

// built is a source that a test fills.
type built func(*tree)

func (b built) read(j *job) error {
	j.tree = newTree()
	j.zxid, j.sessions[5] = 9, 10_000
	b(j.tree)
	return nil
}

func withACL(entries ...op.ACL) built {
	return func(t *tree) { t.put([]byte("/x"), &node{acl: t.internACL(entries)}) }
}

func withNode(path string, n node) built { return func(t *tree) { t.put([]byte(path), &n) } }

func withEphemerals(n int) built {
	return func(t *tree) {
		for i := range n {
			t.put(fmt.Appendf(nil, "/%060000d", i), &node{owner: 5})
		}
	}
}

func TestFindings(t *testing.T) {
	entry := op.ACL{Perms: op.Read, Scheme: "sasl", ID: "kafka"}
	for _, c := range []struct {
		source built
		kind   Kind
		text   string
	}{
		{withNode("/"+strings.Repeat("x", op.MaxPathBytes), node{}), CannotHold, "longer than 65535 bytes"},
		{withNode("/x", node{data: make([]byte, 16<<20+1)}), CannotHold, `16 MiB of data ["/x"]`},
		{withNode("/x", node{data: make([]byte, 16<<20)}), Differs, "data_bytes to 16777216"},
		{withNode("/x", node{creates: -5}), CannotHold, "overflowed"},
		{withNode("/x", node{acl: unknownACL}), CannotHold, "neither in the snapshot"},
		{withNode("/x", node{owner: 6}), Warning, `left out ["/x"]`},
		{withNode("/x", node{owner: 6, children: map[string]*node{"y": {}}}), CannotHold, "an owner"},
		{withNode("/"+strings.Repeat("x", 9000), node{}), Access, "5 nodes"},
		{withACL(op.ACL{Perms: op.Read, Scheme: "ldap", ID: "ann"}), CannotHold, "another scheme"},
		{withACL(op.ACL{Perms: jute.UnknownPerm, Scheme: "world", ID: "anyone"}), CannotHold, "other than cdrwa"},
		{withACL(slices.Repeat([]op.ACL{entry}, 1025)...), CannotHold, "1,024 entries"},
		{withACL(slices.Repeat([]op.ACL{entry}, 1024)...), Access, `--zk-sasl-users, or --zk-keytab`},
		{withACL(op.ACL{Perms: op.Read, Scheme: "sasl", ID: "hbase/h1@EXAMPLE.COM"}), Access, `Kerberos names need --zk-keytab`},
		{withACL(op.ACL{Scheme: "digest", ID: "ann:" + strings.Repeat("A", 44)}), Access, `SHA-1 ["ann"]`},
		{withACL(), Access, "can read 5 and change 4 of 5 nodes"},
		{func(t *tree) { t.sessions[127<<56] = 1 }, CannotHold, "--no-sessions"},
		{func(t *tree) { t.sessions[-1<<56+1] = 1 }, CannotHold, "--no-sessions"},
		{func(t *tree) { t.sessions[126<<56] = 1 }, Differs, "server 126"},
		{withNode("/x", node{creates: 1<<31 - 1}), Warning, "repeats numbers"},
		{withNode("/x", node{owner: containerOwner + 5000}), Differs, "1 TTL node"},
		{withNode("/x", node{data: make([]byte, 900_000)}), Differs, "near data_bytes"},
		{withNode("/"+strings.Repeat("x", 60_000), node{}), Differs, "near a fixed limit"},
		{withACL(entry), Differs, "exists needs the right to read"},
		{withEphemerals(40), Differs, "data_bytes to 2097152"},
		{withEphemerals(600), CannotHold, "32 MiB of their paths"},
	} {
		m, r, err := Import(t.Context(), c.source, Options{})
		if (err != nil) != (c.kind == CannotHold) || !strings.Contains(findings(r, c.kind), c.text) {
			t.Errorf("Import = %v, %.2000v, want a finding with %q", err, fmt.Sprint(r), c.text)
		}
		if err == nil && m.Counts().DataBytes > m.Limits().DataBytes {
			t.Errorf("%s: the data exceeds the limits %+v", c.text, m.Limits())
		}
	}
}

// expectUsable checks that whatever is imported gives a state that a member can load, and whose sessions can end.
func expectUsable(t *testing.T, j *job) {
	m, err := j.convert()
	if err != nil {
		if _, ok := errors.AsType[*Error](err); !ok {
			t.Fatal(err)
		}
		return
	}
	var b bytes.Buffer
	must(m.View().WriteTo(&b))
	must(fsm.Restore(&b)).Rebase(m.Zxid() + 1)
}

func FuzzSnapshot(f *testing.F) {
	b := must(os.ReadFile(filepath.Join("testdata", versionDir, newestSnapshot)))
	f.Add(b, false)
	f.Add(b[:len(b)-2*sealBytes-20], true)
	f.Fuzz(func(t *testing.T, b []byte, seal bool) {
		if seal {
			b = jute.AppendString(jute.AppendLong(slices.Clip(b), int64(adler32.Checksum(b))), "/")
		}
		j := &job{ctx: t.Context()}
		var err error
		if j.tree, _, err = j.readSnapshot("snapshot", bytes.NewReader(b), 1<<40); err == nil {
			j.hasDigest(0)
			expectUsable(t, j)
		}
	})
}

// FuzzLog replays any bytes as a log, and then a record whose checksum is right.
func FuzzLog(f *testing.F) {
	for _, name := range []string{"log.1", newestLog} {
		log := bytes.TrimRight(must(os.ReadFile(filepath.Join("testdata", versionDir, name))), "\x00")
		s := newStream(name, bytes.NewReader(log[headerBytes:]))
		for body, _ := s.record(); body != nil; body, _ = s.record() {
			f.Add(log, jute.NewReader(body[28:]).Int(), bytes.Clone(body[32:]))
		}
	}
	f.Fuzz(func(t *testing.T, log []byte, kind int32, txn []byte) {
		j := &job{ctx: t.Context(), tree: newTree()}
		j.addBuiltIn()
		j.replay("first", bytes.NewReader(log), 0)
		if j.replay("second", bytes.NewReader(logOf(record(j.zxid+1, jute.Opcode(kind), txn))), 0) == nil {
			j.hasDigest(0)
			expectUsable(t, j)
		}
	})
}
