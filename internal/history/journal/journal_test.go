package journal

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/internal/history/versions"
	"github.com/coord-kv/coord/op"
)

// rig is a state machine with a journal, a log and a checkpoint.
type rig struct {
	*Journal
	t     *testing.T
	m     *fsm.Machine
	fs    *vfs.Mem
	opt   Options
	free  int64
	pause op.Time // by which the clock is ahead of the zxid
	skew  op.Time // by which the leader's clock is ahead of the others
	fault func(vfs.Op) error

	checkpoint bytes.Buffer
	log        []*op.Batch // after the checkpoint
}

func newRig(t *testing.T, size int64) *rig {
	r := &rig{t: t, m: fsm.New(), fs: vfs.NewMem(), free: 1 << 40, fault: func(vfs.Op) error { return nil }}
	hooked := vfs.Hooked(r.fs, func(o vfs.Op) vfs.Fault { return vfs.Fault{Err: r.fault(o)} })
	r.opt = Options{FS: hooked, Dir: "/journal", Bytes: size, Room: func() int64 { return r.free }}
	r.m.View().WriteTo(&r.checkpoint)
	r.restart()
	r.do(&op.SetLevel{Level: fsm.MaxLevel})
	return r
}

func (r *rig) wall() op.Time { return 1000 + r.pause + op.Time(r.m.Zxid()) }

// do applies a batch.
func (r *rig) do(ops ...op.Op) {
	b := &op.Batch{Wall: r.wall() + r.skew, Latest: r.wall()}
	for _, o := range ops {
		b.Requests = append(b.Requests, &op.Request{Op: o, Auth: []op.Identity{{Scheme: "ip", ID: "10.0.0.5"}, {Scheme: "digest", ID: "ann:HASH"}}})
	}
	r.log = append(r.log, b)
	r.apply(b)
}

func (r *rig) apply(b *op.Batch) {
	done := r.m.Apply(b)
	r.Add(b, done.Replaced, r.m)
	r.m.Release(done)
}

func put(path, data string) op.Op {
	return &op.Create{Path: path, Data: []byte(data), Parents: true, Replace: true}
}

// fill sets a node to n values of a kilobyte.
func (r *rig) fill(path string, n int) {
	for range n {
		r.do(put(path, strings.Repeat("x", 1000)))
	}
}

// save writes a checkpoint, while more changes arrive.
func (r *rig) save(meanwhile ...op.Op) {
	r.Cut(r.m)
	v := r.m.View()
	r.log = nil
	r.do(meanwhile...)
	r.Checkpoint(v.Digest(), func() error {
		r.checkpoint.Reset()
		_, err := v.WriteTo(&r.checkpoint)
		return err
	})
}

// restart starts from the checkpoint, and replays the log.
func (r *rig) restart() {
	var err error
	r.m, err = fsm.Restore(bytes.NewReader(r.checkpoint.Bytes()))
	if err != nil {
		r.t.Fatal(err)
	}
	r.opt.Boot++
	r.Journal = Open(r.opt, r.m, 1_000_000)
	for _, b := range r.log {
		r.apply(b)
	}
}

// scan returns the records of a subtree, oldest first.
func (r *rig) scan(path string) (all []*history.Record, h history.Horizon) {
	r.t.Helper()
	q := history.Query{Path: path, Recursive: true, UpTo: r.m.Zxid()}
	h, err := r.Scan(r.t.Context(), q, func(_ *history.Record, ref history.Ref) bool {
		if x, err := ref.Load(r.t.Context()); err == nil {
			all = append(all, x)
		}
		return true
	})
	if err != nil {
		r.t.Fatal(err)
	}
	slices.Reverse(all)
	return all, h
}

// has requires that the journal has these old values of a subtree, and reaches back to its beginning.
func (r *rig) has(path string, want ...string) {
	r.t.Helper()
	all, h := r.scan(path)
	var got []string
	for _, x := range all {
		if x.Type == op.Changed || x.Type == op.Deleted {
			got = append(got, string(x.Data))
		}
	}
	if !slices.Equal(got, want) || h.Zxid != 0 {
		r.t.Errorf("%s had %.20q after %+v, not %q", path, got, h, want)
	}
}

// lost requires that the journal has each change of a node after a horizon, which is there for that reason. The node must have been
// the only one that was changed since.
func (r *rig) lost(path, why string) {
	r.t.Helper()
	all, h := r.scan(path)
	all = slices.DeleteFunc(all, func(x *history.Record) bool { return x.Zxid <= h.Zxid })
	if h.Zxid == 0 || !strings.Contains(h.Why, why) || len(all) != int(r.m.Zxid()-h.Zxid) {
		r.t.Errorf("%s has %d records at zxid %d, after %+v", path, len(all), r.m.Zxid(), h)
	}
}

// files returns the content of all files.
func (r *rig) files() (all []byte) {
	infos, _ := r.fs.List("/journal")
	for _, i := range infos {
		content := make([]byte, i.Size)
		f, _ := r.fs.Open(path.Join("/journal", i.Name))
		f.ReadAt(content, 0)
		all = append(all, content...)
	}
	return all
}

func TestRecord(t *testing.T) {
	r := newRig(t, 1<<20)
	acl, quota := []op.ACL{{Perms: op.AllPerm, Scheme: "ip", ID: "10.0.0.0/8"}}, op.Quota{HardCount: 7}
	r.do(&op.Create{Path: "/a", Data: []byte("one"), Kind: op.TTL, TTL: 5e9, ACL: acl}, &op.SetQuota{Path: "/a", Quota: quota})
	r.do(&op.Txn{Then: []op.Op{&op.Set{Path: "/a", If: op.Always}, &op.Delete{Path: "/missing"}}})
	r.do(&op.Delete{Path: "/a", If: op.Always})
	all, _ := r.scan("/a")
	want := history.Record{
		Zxid: 4, Time: 1003, Type: op.Deleted, Caller: "digest:ann ip:10.0.0.5", ACL: acl, Quota: quota,
		Complete: true, HasZooKeeper: true, Rule: op.OpenACL,
		Path: "/a", Data: []byte("one"), Stat: op.Stat{Czxid: 1, Mzxid: 1, Mtime: 1000, Kind: op.TTL, TTL: 5e9},
	}
	if len(all) != 2 || fmt.Sprint(*all[1]) != fmt.Sprint(want) {
		t.Errorf("%d records, and the last is %+v", len(all), all[len(all)-1])
	}
	r.save()
	if bytes.Contains(r.files(), []byte("HASH")) {
		t.Error("the hash of a caller's password is stored")
	}
}

func TestBusySubtreeLeavesQuietOne(t *testing.T) {
	r := newRig(t, 256<<10)
	r.do(put("/quiet", "1"), put("/quiet", "2"))
	r.fill("/busy", 1000)
	r.has("/quiet", "1")
	r.lost("/busy", "journal-size")
	if size := len(r.files()); size > 256<<10 || size < 200<<10 || int64(size) != r.Written() {
		t.Errorf("the files have %d bytes, and %d are counted", size, r.Written())
	}
}

// beat sets the children of a directory in turn.
func (r *rig) beat(dir string, n int) {
	for i := range n {
		r.do(put(fmt.Sprint(dir, "/", i%50), strings.Repeat("x", 200)))
	}
}

func TestBusySubtreeLeavesQuietSibling(t *testing.T) {
	for _, app := range []string{"/app", "/prod/eu/app"} {
		r := newRig(t, 256<<10)
		r.do(put(app+"/config/a", "1"), put(app+"/config/a", "2"), put(app+"/config/b", "3"))
		r.beat(app+"/heartbeats", 2000)
		r.do(&op.Delete{Path: app + "/config/b", If: op.Always})
		r.save()
		r.beat(app+"/offsets", 2000)
		r.Work(t.Context())
		r.restart()
		r.beat(app+"/heartbeats", 2000)
		r.has(app+"/config", "1", "3")

		reader := &versions.Reader{Journal: r.Journal, View: r.m.View(), Auth: []op.Identity{op.Super}}
		then := history.Moment{Time: 1500}
		tree, err := reader.At(t.Context(), app+"/config/b", false, then)
		if err != nil {
			t.Fatal(err)
		}
		if n, err := tree.Node(t.Context()); string(n.Data) != "3" {
			t.Errorf("the deleted node had %q: %v", n.Data, err)
		}
		for _, busy := range []string{app, app + "/heartbeats/7"} {
			if _, err := reader.At(t.Context(), busy, true, then); !errors.Is(err, &op.Error{Code: op.HistoryGone}) {
				t.Errorf("reading %s: %v", busy, err)
			}
		}
	}
}

// A scan has the order of the changes, whichever lanes they are in, and no record that a lost one would have come before.
func TestScanMergesLanes(t *testing.T) {
	r := newRig(t, 256<<10)
	r.beat("/app/a", 100)
	r.beat("/app/b", 100)
	want := []string{"/app/b/1", "/app/c", "/app/a/1", "/app/b/2", "/app/a/2", "/app/d"}
	txn := &op.Txn{}
	for _, path := range want {
		txn.Then = append(txn.Then, put(path, ""))
	}
	r.do(txn, &op.ClearHistory{Path: "/app/a/none"})
	all, _ := r.scan("/app")
	var got []string
	for _, x := range all[len(all)-len(want)-1:] {
		got = append(got, x.Path)
	}
	if !slices.Equal(got, append(want, "/app/a/none")) {
		t.Errorf("the last changes are those of %v", got)
	}
	r.beat("/app/a", 2000)
	all, h := r.scan("/app/a")
	if all[0].Zxid != h.Zxid+1 {
		t.Errorf("the oldest record has zxid %d, and the horizon is %+v", all[0].Zxid, h)
	}
}

// Many busy subtrees take neither more memory, nor the space of another top-level directory.
func TestManyBusySubtrees(t *testing.T) {
	r := newRig(t, 64<<20)
	value := strings.Repeat("x", 16<<10)
	for i := range 40 * 20 {
		r.do(put(fmt.Sprint("/app/", i/20), value))
		r.Work(t.Context())
		tails := 0
		for l := range r.lanes() {
			for _, s := range l.segments {
				tails += cap(s.tail)
			}
		}
		if tails > allTails || tails != r.tails {
			t.Fatalf("the tails have %d bytes, and %d are counted", tails, r.tails)
		}
	}
	open := slices.DeleteFunc(slices.Clone(r.groups[groupOf("/app")]), func(l *lane) bool { return l.closed })
	if len(open) != ownLanes+openGuests {
		t.Errorf("/app has %d lanes that take records, want %d", len(open), ownLanes+openGuests)
	}
	r.free = 8 << 20
	for i := range 150 {
		r.do(put(fmt.Sprint("/other/", i%75), value))
	}
	r.has("/other", slices.Repeat([]string{value}, 75)...)
}

func TestGivesUpSpace(t *testing.T) {
	r := newRig(t, 1<<20)
	r.fill("/a", 500)
	r.Work(t.Context())
	r.free = 100 << 10
	r.Work(t.Context())
	if size := len(r.files()); size > 100<<10 {
		t.Errorf("the files still have %d bytes", size)
	}
	r.lost("/a", "nearly full")
}

func TestSurvivesPowerFailures(t *testing.T) {
	for seed := range uint64(20) {
		r, rnd := newRig(t, 64<<10), rand.New(rand.NewPCG(seed, 0))
		var want []string
		r.do(put("/a", "0"))
		for i := range 40 {
			want = append(want, fmt.Sprint(i))
			if next := put("/a", fmt.Sprint(i+1)); rnd.IntN(4) == 0 {
				r.save(next)
			} else {
				r.do(next)
			}
			r.Work(t.Context())
			if rnd.IntN(4) == 0 {
				r.fs.Crash(rnd)
				r.restart()
			}
		}
		r.has("/a", want...)
	}
}

// A journal that has missed changes, as after a restore or while it was off, must not be continued.
func TestStartWithAnotherState(t *testing.T) {
	r := newRig(t, 1<<20)
	r.do(put("/a", "old"), put("/a", "2"))
	r.save()
	r.m.Apply(&op.Batch{Requests: []*op.Request{{Op: put("/a", "3")}}})
	r.checkpoint.Reset()
	r.m.View().WriteTo(&r.checkpoint)
	r.restart()
	r.do(put("/a", "4"))
	r.lost("/a", "no journal from before")
	if _, h := r.scan("/a"); len(r.files()) > 0 || h.Time != 1003 {
		t.Errorf("%d bytes are left, and the horizon is %+v", len(r.files()), h)
	}
}

func TestDamageOnlyShortens(t *testing.T) {
	for _, name := range []string{"0000000000000001-000003", "index"} {
		r := newRig(t, 1<<20)
		r.fill("/a", 30)
		r.save()
		r.fs.Flip("/journal/"+strings.Replace(name, "index", r.index, 1), 100, 4)
		r.restart()
		r.fill("/a", 1)
		r.lost("/a", "journal")
		if err := r.Work(t.Context()); !errors.Is(err, errDamaged) {
			t.Errorf("%s: the fault is %v", name, err)
		}
	}
}

func TestFailedWriteOnlyShortens(t *testing.T) {
	r := newRig(t, 1<<20)
	r.fill("/a", 10)
	r.fault = func(vfs.Op) error { return syscall.EIO }
	if err := r.Work(t.Context()); !errors.Is(err, syscall.EIO) {
		t.Errorf("the fault is %v", err)
	}
	r.fault = func(vfs.Op) error { return nil }
	r.fill("/a", 10)
	r.lost("/a", "couldn't be written")
}

// While the files are busy, writes go on. The queue then drops the changes of the busiest lane, but not a large deletion.
func TestStalledDisk(t *testing.T) {
	r := newRig(t, 4<<20)
	r.queue.limit = 50 << 10
	var values []string
	for i := range 200 {
		values = append(values, strings.Repeat("y", 1000))
		r.do(put(fmt.Sprint("/large/", i), values[i]))
		r.Work(t.Context())
	}
	r.lock(context.Background())
	r.do(&op.Delete{Path: "/large", If: op.Always, Recursive: true})
	r.unlock()
	r.has("/large", append(values, "")...)

	r.lock(context.Background())
	r.do(put("/quiet", "1"), put("/quiet", "2"))
	r.fill("/busy", 20)
	r.Cut(r.m)
	v := r.m.View()
	r.fill("/busy", 200)
	if r.queue.bytes > r.queue.limit {
		t.Errorf("the queue has %d bytes", r.queue.bytes)
	}
	r.unlock()
	r.has("/quiet", "1")
	r.lost("/busy", "too slow")
	r.Checkpoint(v.Digest(), func() error { return nil })
	r.m, r.log = nil, r.log[len(r.log)-200:]
	r.checkpoint.Reset()
	v.WriteTo(&r.checkpoint)
	r.restart()
	r.lost("/busy", "too slow")
}

func TestErase(t *testing.T) {
	for seed := range uint64(20) {
		r := newRig(t, 1<<20)
		r.beat("/app/keys/busy", 200*int(seed%4/2)) // then the secret is in a lane below the erased path
		r.do(put("/app/other", "1"), put("/app/other", "2"), put("/app/keys/busy/NAME", "SECRET"), put("/app/keys/busy/NAME", "SECRET"))
		r.save(put("/app/keys/busy/NAME", "new"))
		r.do(&op.ClearHistory{Path: "/app/keys"})
		if seed%2 == 1 { // the replay up to the next checkpoint then finds nothing to erase
			r.do(&op.ClearHistory{Path: "/app"})
			r.log = r.log[:len(r.log)-1]
		}
		r.Work(t.Context())
		r.fs.Kill()
		r.restart()
		r.save()
		r.fs.Crash(rand.New(rand.NewPCG(seed, 0)))
		r.restart()
		if seed%2 == 0 {
			r.has("/app", "1")
		}
		if all := r.files(); bytes.Contains(all, []byte("SECRET")) || bytes.Contains(all, []byte("NAME")) {
			t.Fatalf("seed %d: the files have %q", seed, all)
		}
	}
}

func TestAddDoesNotAllocate(t *testing.T) {
	r := newRig(t, 1<<20)
	b := &op.Batch{Wall: 2000, Requests: slices.Repeat([]*op.Request{{Op: put("/a", "x")}}, 100)}
	done := r.m.Apply(b)
	perBatch := testing.AllocsPerRun(100, func() {
		r.Add(b, done.Replaced, r.m)
		r.queue.entries, r.queue.bytes = r.queue.entries[:0], 0
	})
	if perBatch > 0 {
		t.Errorf("%v allocations for a batch", perBatch)
	}
}

// The journal doesn't see what a standby replays, so it must not reach back before the latest batch.
func TestStandbyHasNoHistory(t *testing.T) {
	r := newRig(t, 1<<20)
	r.m.SetOrigin(fsm.Origin{Voters: []uint64{1}, Needed: 1})
	r.apply(&op.Batch{Wall: 5000, Requests: []*op.Request{{Op: &op.Replay{Server: 1}, Auth: []op.Identity{op.Super}}}})
	if _, h := r.scan("/"); h.Time != 5000 || h.Zxid != r.m.Zxid() {
		t.Errorf("at zxid %d, the horizon is %+v", r.m.Zxid(), h)
	}
}

func TestScanEndsAtItsView(t *testing.T) {
	r := newRig(t, 1<<20)
	r.fill("/a", 3)
	var got []op.Zxid
	r.Scan(t.Context(), history.Query{Path: "/a", UpTo: 2}, func(x *history.Record, _ history.Ref) bool {
		got = append(got, x.Zxid)
		return true
	})
	if !slices.Equal(got, []op.Zxid{2, 1}) {
		t.Errorf("the changes up to zxid 2 are %v", got)
	}
}

func TestLargeValuesLeaveUsefulTails(t *testing.T) {
	r := newRig(t, 256<<20)
	value := strings.Repeat("x", 400<<10)
	for i := range 200 {
		r.do(put(fmt.Sprint("/app", i%8), value))
		r.Work(t.Context())
	}
	if r.tailBytes < maxTail/4 {
		t.Errorf("tails are written at %d bytes", r.tailBytes)
	}
}

// A scan doesn't hold the lock between its segments. The race detector checks what it reads meanwhile.
func TestScanDuringWrites(t *testing.T) {
	r := newRig(t, 256<<10)
	r.beat("/app/a", 100)
	r.beat("/app/b", 100)
	want, _ := r.scan("/app")
	q, found := history.Query{Path: "/app", Recursive: true, UpTo: r.m.Zxid()}, 0
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() {
		for range 50 {
			r.do(put("/app/a/0", ""), put("/app/b/0", ""), put("/app/c", ""))
			r.Work(t.Context())
		}
	})
	for range 20 {
		if _, err := r.Scan(t.Context(), q, func(*history.Record, history.Ref) bool { found++; return true }); err != nil {
			t.Fatal(err)
		}
	}
	if found != 20*len(want) {
		t.Errorf("20 scans have found %d records, and one has found %d", found, len(want))
	}
}

// TestOpenFiles: loading many records opens each file once. Few stay open, until the next Work.
func TestOpenFiles(t *testing.T) {
	const records = 2000
	r := newRig(t, 16<<20)
	r.fill("/a", records)
	r.save()
	var opened, open, most int
	r.fault = func(o vfs.Op) error {
		switch o.Kind {
		case vfs.OpOpen:
			opened++
			open++
		case vfs.OpClose:
			open--
		}
		most = max(most, open)
		return nil
	}

	all, _ := r.scan("/a")
	files, _ := r.fs.List("/journal")
	if len(all) != records || opened > len(files) || most > maxReading {
		t.Errorf("%d records in %d files took %d calls of Open, with up to %d open files", len(all), len(files), opened, most)
	}
	if err := r.Work(t.Context()); err != nil || open != 0 {
		t.Errorf("Work() = %v, and leaves %d files open", err, open)
	}
}
