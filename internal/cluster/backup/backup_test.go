package backup

import (
	"bytes"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/op"
)

var noon = time.Date(2026, 12, 18, 12, 0, 0, 0, time.UTC)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// sample returns a state of version 1 with /kept, and /ephemeral of a session.
func sample() *fsm.Machine {
	m := fsm.New()
	for _, res := range m.Apply(&op.Batch{Requests: []*op.Request{
		{Op: &op.OpenSession{Timeout: time.Minute}},
		{Op: &op.Create{Path: "/kept", Data: []byte("value")}},
		{Op: &op.Create{Path: "/ephemeral", Kind: op.Ephemeral}, Session: 1},
	}}).Results {
		if res.Err != nil {
			panic(res.Err)
		}
	}
	return m
}

func writeSample(w io.Writer) error {
	_, err := Write(w, sample().View(), 7, noon)
	return err
}

func has(m *fsm.Machine, path string) bool { return m.Read(&op.Get{Path: path}, super).Err == nil }

func target(disk storage.Options) Target {
	disk.SegmentBytes = 4 << 10
	return Target{Disk: disk, Name: "n2", Members: []peer.Member{{Name: "n1"}, {Name: "n2"}}, Now: noon}
}

func TestEveryDamageIsRefused(t *testing.T) {
	var b bytes.Buffer
	written := must(Write(&b, sample().View(), 7, noon))
	good := b.Bytes()
	if m, info, err := Load(&b, "b"); err != nil || info != written || m.Digest() != sample().Digest() || !info.Time.Equal(noon) {
		t.Fatalf("wrote %+v, loaded %+v, %v", written, info, err)
	}
	damaged := [][]byte{append(bytes.Clone(good), '\n')}
	for i := range good {
		flipped := bytes.Clone(good)
		flipped[i] ^= 1 << (i % 8)
		damaged = append(damaged, flipped, good[:i])
	}
	for _, bad := range damaged {
		_, checked := Check(bytes.NewReader(bad), "b")
		if _, _, loaded := Load(bytes.NewReader(bad), "b"); checked == nil || loaded == nil {
			t.Fatalf("%x: Check: %v, Load: %v", bad, checked, loaded)
		}
	}
	for text, cause := range map[string]string{"": "empty", "\x1f\x8b\x08\x00": "compressed", `{"code":"denied"}`: "JSON", "x": "not a backup"} {
		if _, err := Check(strings.NewReader(text), "b"); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%q: got %v, want %q", text, err, cause)
		}
	}
}

func TestFailedSaveKeepsTheOldFile(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "b")
	old := must(Save(name, writeSample))
	for _, reported := range []error{nil, io.ErrUnexpectedEOF} {
		_, err := Save(name, func(w io.Writer) error {
			io.WriteString(w, "coordckp")
			return reported
		})
		if now, _ := checkFile(name); err == nil || now != old || len(must(os.ReadDir(dir))) != 1 {
			t.Errorf("error %v, backup %+v, files %v", err, now, must(os.ReadDir(dir)))
		}
	}
	if mode := must(os.Stat(name)).Mode(); mode != 0o600 {
		t.Errorf("the mode is %v", mode)
	}
}

// After a power failure at any moment, the name has the old or the new backup, complete. After Save has returned, it has the new one.
func TestSaveSurvivesPowerFailures(t *testing.T) {
	const name = "/b"
	newer := func(w io.Writer) error {
		_, err := Write(w, sample().View(), 8, noon)
		return err
	}
	newCluster := must(Write(io.Discard, sample().View(), 8, noon)).Cluster
	for steps, saved := 0, false; !saved; steps++ {
		for seed := range uint64(20) {
			disk, left := vfs.NewMem(), steps
			old := must(save(disk, name, writeSample, nil))
			info, err := save(vfs.Hooked(disk, func(o vfs.Op) vfs.Fault {
				left--
				if left < 0 {
					return vfs.Fault{Err: syscall.EIO}
				}
				return vfs.Fault{}
			}), name, newer, nil)
			saved = err == nil
			disk.Crash(rand.New(rand.NewPCG(seed, 1)))
			f, err := disk.Open(name)
			if err != nil {
				t.Fatalf("after %d steps, seed %d: %v", steps, seed, err)
			}
			got, err := Check(io.NewSectionReader(f, 0, must(f.Size())), name)
			if err != nil || (saved && got != info) || (got != old && got.Cluster != newCluster) {
				t.Fatalf("after %d steps, seed %d: saved: %t, the file has %+v, %v", steps, seed, saved, got, err)
			}
		}
	}
}

// TestSaveInPieces: a fault in any piece of a large backup is reported with its cause, and leaves no stage waiting.
func TestSaveInPieces(t *testing.T) {
	var large bytes.Buffer
	c := must(storage.NewCheckpointWriter(&large, &storage.Header{}))
	c.Write(make([]byte, 4*pieceBytes))
	c.Close()
	send := func(content []byte, err error) func(io.Writer) error {
		return func(w io.Writer) error {
			for part := range slices.Chunk(content, 1<<20) {
				w.Write(part)
			}
			return err
		}
	}
	if info, err := save(vfs.NewMem(), "/b", send(large.Bytes(), nil), nil); err != nil || info.Bytes != int64(large.Len()) {
		t.Errorf("a whole backup: %+v, %v", info, err)
	}
	if _, err := save(vfs.NewMem(), "/b", send(large.Bytes()[:2*pieceBytes], syscall.ECONNRESET), nil); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("a download that breaks off: %v", err)
	}
	syncs := 0
	failing := vfs.Hooked(vfs.NewMem(), func(o vfs.Op) (f vfs.Fault) {
		if o.Kind == vfs.OpSync {
			syncs++
			if syncs == 2 {
				f.Err = syscall.EIO
			}
		}
		return f
	})
	if _, err := save(failing, "/b", send(large.Bytes(), nil), nil); !errors.Is(err, syscall.EIO) {
		t.Errorf("a sync that fails only once: %v", err)
	}
	large.Bytes()[pieceBytes/2]++
	_, err := save(vfs.NewMem(), "/b", send(large.Bytes(), nil), nil)
	if _, damaged := errors.AsType[*storage.CorruptError](err); !damaged {
		t.Errorf("damage in the first piece: %v", err)
	}
}

func TestFloor(t *testing.T) {
	byClock := op.Zxid(noon.Sub(epochZero)/time.Second+1) << 32
	for name, c := range map[string]struct {
		after             time.Duration
		zxid, above, want op.Zxid // want is 0 for an error
	}{
		"by the clock":         {0, 5, 0, byClock},
		"a second restore":     {time.Second, 5, 0, byClock + 1<<32},
		"in the same second":   {time.Second / 4, 5, 0, byClock + 1<<30},
		"of a restored backup": {time.Second / 4, byClock + 7, 0, byClock + 1<<30},
		"by the backup":        {0, byClock, 0, byClock + 1<<32},
		"by --above":           {-time.Hour, 5, byClock + 7, byClock + 1<<32},
		"a low --above":        {0, 5, 1, byClock},
		"clock behind":         {-time.Second, 5, 0, 0},
		"after a high --above": {0, byClock + 9<<32, 0, 0},
		"overflow":             {0, 5, math.MaxUint64, 0},
	} {
		got, err := Target{Now: noon.Add(c.after), Above: c.above}.floor(Info{Zxid: c.zxid, Time: noon})
		if got != c.want || (err != nil) != (c.want == 0) {
			t.Errorf("%s: got %d, %v; want %d", name, got, err, c.want)
		}
	}
}

// ZooKeeper's session ids begin with the id of a server, which may be any number.
func TestImportedBackupKeepsItsSessions(t *testing.T) {
	var b bytes.Buffer
	must(WriteImported(&b, sample().View(), noon))
	m, info, err := Load(&b, "b")
	to := target(storage.Options{Dir: filepath.Join(t.TempDir(), "n2")})
	must(0, errors.Join(err, Restore(m, info, to)))
	if !has(must(ReadDir(to.Disk.Dir)).State, "/ephemeral") {
		t.Error("the session has ended")
	}
	info.Zxid = 101 << 56
	first, second := must(Target{Now: noon}.floor(info)), must(Target{Now: noon.Add(time.Second)}.floor(info))
	if first <= info.Zxid || second != first+1<<32 {
		t.Errorf("restores of zxid %x start at %x and %x", info.Zxid, first, second)
	}
}

func TestRestoreAndReadDir(t *testing.T) {
	to := target(storage.Options{Dir: filepath.Join(t.TempDir(), "coord[prod]", "n2")})
	must(0, Restore(sample(), Info{}, to))
	if err := Restore(fsm.New(), Info{}, to); err == nil {
		t.Error("a restore has overwritten a data directory")
	}
	store, found, err := storage.Open(to.Disk)
	must(0, err)
	checkpoint := must(os.ReadFile(filepath.Join(to.Disk.Dir, found.Checkpoint.File)))
	if m, _, err := Load(bytes.NewReader(checkpoint), "checkpoint"); err != nil || !has(m, "/kept") {
		t.Errorf("a checkpoint can't take the place of a backup: %v", err)
	}
	batch := &op.Batch{Wall: op.Time(noon.UnixMilli()), Requests: []*op.Request{{Op: &op.Create{Path: "/uncommitted"}}}}
	entry := &raftpb.Entry{Index: new(uint64(2)), Term: new(uint64(3)), Data: batch.Append(nil)}
	must(0, errors.Join(store.Append(&raftpb.HardState{Term: new(uint64(9)), Commit: new(uint64(1))}, []*raftpb.Entry{entry}, true), store.Close()))

	s := must(ReadDir(to.Disk.Dir))
	if s.Last != (storage.Position{Index: 2, Term: 3}) || !s.Time.Equal(noon) {
		t.Errorf("the last entry is %+v of %v", s.Last, s.Time)
	}
	for path, want := range map[string]bool{"/kept": true, "/uncommitted": true, "/ephemeral": false} {
		if has(s.State, path) != want {
			t.Errorf("%s exists: %t", path, !want)
		}
	}
	if ms := s.State.Membership(); ms.Seat("n2").ID != found.Identity.MemberID || *ms.Seat("n1") != (op.Member{Name: "n1", Target: op.Voter}) {
		t.Errorf("the members are %+v", ms.Members)
	}
}

// TestInterruptedRestore cuts the power at each file operation. The directory is then empty, refused or complete.
func TestInterruptedRestore(t *testing.T) {
	for n := uint64(0); ; n++ {
		mem, done := vfs.NewMem(), uint64(0)
		to := target(storage.Options{Dir: "/n2", Manifest: storage.NewMemManifest().Open, FS: vfs.Hooked(mem, func(vfs.Op) vfs.Fault {
			done++
			if done > n {
				return vfs.Fault{Err: syscall.EIO}
			}
			return vfs.Fault{}
		})})
		failure := Restore(sample(), Info{}, to)
		mem.Crash(rand.New(rand.NewPCG(n, 0)))
		if files, _ := mem.List("/n2"); len(files) == 0 && failure != nil {
			continue
		}
		to.Disk.FS = mem
		switch _, found, err := storage.Open(to.Disk); {
		case err == nil && found.Checkpoint == nil:
			t.Fatalf("after %d operations, the member would start without data", n)
		case err != nil && (failure == nil || !strings.Contains(err.Error(), "coord restore again")):
			t.Fatalf("after %d operations: %v", n, err)
		case failure == nil:
			return
		}
	}
}

func TestExtract(t *testing.T) {
	var file bytes.Buffer
	must(0, writeSample(&file))
	whole := file.String()
	for _, c := range []struct{ name, input, wantErr string }{
		{"alone", whole, ""},
		{"between other text", "coord's server\r\nno line end" + whole + "bye\n", ""},
		{"only other text", "coord's server\n", "input is missing"},
		{"nothing", "", "input is missing"},
		{"cut short", "hello\n" + whole[:len(whole)-1], "ends too early"},
	} {
		var out bytes.Buffer
		info, err := Extract(&out, strings.NewReader(c.input), "input")
		switch {
		case c.wantErr == "" && (err != nil || out.String() != whole || info.Zxid != sample().Zxid()):
			t.Errorf("%s: %v, %d bytes and zxid %d; want the %d bytes of the backup, and zxid %d", c.name, err, out.Len(), info.Zxid, len(whole), sample().Zxid())
		case c.wantErr != "" && (err == nil || !strings.Contains(err.Error(), c.wantErr)):
			t.Errorf("%s: %v, want %q", c.name, err, c.wantErr)
		}
	}
}
