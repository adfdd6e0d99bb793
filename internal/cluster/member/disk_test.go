package member

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
	"github.com/coord-kv/coord/watch"
)

const (
	testDir     = "/data"
	testCluster = 0xc1
)

// site is a member's disk in memory with the data of a replica: log, state and events.
type site struct {
	t        testing.TB
	id       uint64
	limits   watch.Limits
	mem      *vfs.Mem
	manifest *counted
	store    *storage.Store
	disk     *Disk
	replica.Start
}

// counted is a manifest that counts reads of chunks.
type counted struct {
	*storage.MemManifest
	reads int
}

func (c *counted) open(dir string, create bool) (storage.Manifest, error) {
	_, err := c.Open(dir, create)
	return c, err
}

func (c *counted) Get(key string) ([]byte, error) {
	if strings.HasPrefix(key, "chunk/") {
		c.reads++
	}
	return c.MemManifest.Get(key)
}

func newSite(t testing.TB, id uint64, limits watch.Limits) *site {
	s := &site{t: t, id: id, limits: limits, mem: vfs.NewMem(), manifest: &counted{MemManifest: storage.NewMemManifest()}}
	s.open()
	return s
}

func (s *site) open() {
	s.t.Helper()
	store, found, err := storage.Open(storage.Options{FS: s.mem, Dir: testDir, Manifest: s.manifest.open, SegmentBytes: 4 << 10, Summarize: true})
	must(s.t, err)
	if found.Fresh {
		found.HardState, found.ConfState = &raftpb.HardState{}, conf(s.id)
		must(s.t, store.Identify(s.id, "test"))
		must(s.t, store.SetCluster(testCluster, found.ConfState))
	}
	s.store, s.disk = store, NewDisk(store, found)
	s.Start, err = Load(store, found, s.limits)
	must(s.t, err)
}

// crash simulates a power failure and a restart.
func (s *site) crash() {
	s.t.Helper()
	s.mem.Crash(rand.New(rand.NewPCG(1, 2)))
	s.open()
}

func conf(id uint64) *raftpb.ConfState { return &raftpb.ConfState{Voters: []uint64{id}} }

// write appends and applies entries of one request each.
func (s *site) write(n int) {
	s.t.Helper()
	for range n {
		s.Index, s.Term = s.Index+1, 1
		e := &raftpb.Entry{Index: new(s.Index), Term: new(uint64(1))}
		must(s.t, s.disk.Append(&raftpb.HardState{Term: new(uint64(1)), Vote: new(uint64(0)), Commit: new(s.Index)}, []*raftpb.Entry{e}, true))
		done := s.Machine.Apply(&op.Batch{Requests: []*op.Request{{Op: &op.Create{Path: fmt.Sprintf("/%s%d", strings.Repeat("n", 40), s.Index)}}}})
		s.History.Publish(done.Events, s.Machine.Zxid())
	}
}

func (s *site) cut() *replica.Checkpoint {
	s.History.Cut()
	m := s.Machine
	return &replica.Checkpoint{Index: s.Index, Term: s.Term, Conf: conf(s.id), View: m.View(), Zxid: m.Zxid(), Digest: m.Digest()}
}

func (s *site) checkpoint() {
	s.t.Helper()
	_, err := s.disk.WriteCheckpoint(s.cut(), s.History)
	must(s.t, err)
}

// snapshot opens a snapshot of the latest checkpoint, and returns its header.
func (s *site) snapshot() (*Snapshot, []byte) {
	s.t.Helper()
	snap, err := s.disk.OpenSnapshot(s.Index)
	must(s.t, err)
	s.t.Cleanup(func() { snap.Close() })
	typ := raftpb.MsgSnap
	msg, err := proto.Marshal(&raftpb.Message{Type: &typ, Snapshot: &raftpb.Snapshot{
		Metadata: &raftpb.SnapshotMetadata{Index: new(s.Index), Term: new(s.Term), ConfState: conf(s.id)},
	}})
	must(s.t, err)
	return snap, snap.Header(msg)
}

// install installs a received snapshot.
func (s *site) install(in *replica.ReceivedSnapshot) {
	s.t.Helper()
	must(s.t, s.disk.Install(in))
	s.Machine = in.Machine
	s.Index = in.Message.GetSnapshot().GetMetadata().GetIndex()
	s.Term = in.Message.GetSnapshot().GetMetadata().GetTerm()
	must(s.t, s.History.Replace(s.Machine.Floor(), in.History, s.Machine.Zxid()))
	s.disk.Installed()
}

// events returns all events after a position.
func (s *site) events(from op.Zxid) []string {
	s.t.Helper()
	stream, err := s.History.Subscribe(watch.Filter{Path: "/", Scope: watch.Subtree}, from)
	must(s.t, err)
	defer stream.Close()
	var all []string
	for pos := from; pos < s.History.Current(); {
		events, at, err := stream.Take(100)
		must(s.t, err)
		for _, e := range events {
			all = append(all, fmt.Sprint(e.Zxid, " ", e.Type, " ", e.Path))
		}
		pos = at
	}
	return all
}

// files returns the names in the directory, without those that are always there.
func (s *site) files() (names []string) {
	infos, err := s.mem.List(testDir)
	must(s.t, err)
	for _, i := range infos {
		if !strings.HasPrefix(i.Name, "wal-") && i.Name != "watermark" && i.Name != "LOCK" {
			names = append(names, i.Name)
		}
	}
	return names
}

// chunks returns the number of chunks whose data is in the manifest.
func (s *site) chunks() (n int) {
	must(s.t, s.manifest.Scan("chunk/", func(string, []byte) error { n++; return nil }))
	return n
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var errCut = errors.New("the connection broke")

// parcel is an incoming snapshot whose connection breaks at some offset.
type parcel struct {
	r      io.ReaderAt
	size   int64
	breaks int64 // the offset; -1 for never
	asked  int64 // the requested start offset
	off    int64
}

func (p *parcel) ResumeAt(offset int64) error {
	p.asked, p.off = offset, offset
	return nil
}

func (p *parcel) Read(b []byte) (int, error) {
	end := p.size
	if p.breaks >= 0 {
		end = p.breaks
	}
	switch {
	case p.off == end && end == p.size:
		return 0, io.EOF
	case p.off >= end:
		return 0, errCut
	}
	n, err := p.r.ReadAt(b[:min(int64(len(b)), end-p.off)], p.off)
	p.off += int64(n)
	return n, err
}

// small gives chunks with a few events each.
var small = watch.Limits{ChunkBytes: 256, MemoryBytes: 4 << 10}

// A snapshot includes the event history. A watch can resume at the receiver from any position that the sender had, and gets
// every event once, also after a restart and after more writes.
func TestHistoryTravels(t *testing.T) {
	from, to := newSite(t, 1, small), newSite(t, 2, small)
	to.write(3)
	for range 4 {
		from.write(50)
		from.checkpoint()
	}
	snap, head := from.snapshot()
	in, err := to.disk.Receive(head, snap.Size, &parcel{r: snap, size: snap.Size, breaks: -1})
	must(t, err)
	to.install(in)
	check := func(when string) {
		t.Helper()
		for _, z := range []op.Zxid{0, 1, 77, 150, from.Machine.Zxid() - 1} {
			if got, want := to.events(z), from.events(z); len(got) < 1 || !slices.Equal(got, want) {
				t.Errorf("%s there are %d events after %d, want %d", when, len(got), z, len(want))
			}
		}
	}
	check("after the install")
	to.crash()
	check("after a restart")
	from.write(60)
	to.write(60)
	to.checkpoint()
	to.crash()
	check("after more writes")
}

// A checkpoint that is given up for a new member costs no further write, and leaves no file. The next one works.
func TestOutdatedCheckpointStops(t *testing.T) {
	s := newSite(t, 1, small)
	s.write(10)
	cut, writes := s.cut(), 0
	s.disk.Pace = func(func() Progress) error {
		writes++
		cut.Outdated.Store(true)
		return nil
	}
	_, err := s.disk.WriteCheckpoint(cut, s.History)
	if !errors.Is(err, replica.ErrOutdated) || writes != 1 || len(s.files()) > 0 {
		t.Errorf("WriteCheckpoint = %v after %d writes, and leaves %v; want ErrOutdated after 1, and no file", err, writes, s.files())
	}
	s.write(1)
	s.checkpoint()
	s.crash()
	if got := s.events(0); len(got) != 11 {
		t.Errorf("there are %d events after the next checkpoint, want 11", len(got))
	}
}

// A snapshot has the bytes of one checkpoint, and each event once, however many checkpoints there were.
func TestSnapshotBytes(t *testing.T) {
	s := newSite(t, 1, small)
	for range 3 {
		s.write(20)
		s.checkpoint()
	}
	snap, _ := s.snapshot()
	chunks, _ := s.History.Sealed(0)
	want := snap.Info.Size
	for _, c := range chunks {
		want += lengthBytes + int64(c.Size)
	}
	if snap.Size != want {
		t.Errorf("the snapshot has %d bytes, want %d: a checkpoint of %d, and %d chunks", snap.Size, want, snap.Info.Size, len(chunks))
	}
}

// Events that leave the history while it is being sent are still sent. The next checkpoint deletes them.
func TestHistoryIsKeptWhileItIsSent(t *testing.T) {
	limits := watch.Limits{ChunkBytes: 256, MemoryBytes: 4 << 10, TotalBytes: 8 << 10}
	from, to := newSite(t, 1, limits), newSite(t, 2, watch.Limits{})
	from.write(100)
	from.checkpoint()
	want := from.events(0)
	snap, head := from.snapshot()
	for range 4 {
		from.write(100)
		from.checkpoint()
	}
	in, err := to.disk.Receive(head, snap.Size, &parcel{r: snap, size: snap.Size, breaks: -1})
	must(t, err)
	to.install(in)
	if got := to.events(0); !slices.Equal(got, want) {
		t.Errorf("there are %d events, want %d", len(got), len(want))
	}
	kept := from.chunks()
	must(t, snap.Close())
	from.write(1)
	from.checkpoint()
	if now := from.chunks(); now >= kept {
		t.Errorf("%d chunks stay of %d when nobody needs them any more", now, kept)
	}
}

// An interrupted transfer continues at the offset where it ended. The history is sent again.
func TestTransferResumes(t *testing.T) {
	testenv.Long(t)
	from := newSite(t, 1, small)
	from.write(30)
	from.checkpoint()
	snap, head := from.snapshot()
	for breaks := int64(0); breaks < snap.Size; breaks += 7 {
		to := newSite(t, 2, small)
		if _, err := to.disk.Receive(head, snap.Size, &parcel{r: snap, size: snap.Size, breaks: breaks}); err == nil {
			t.Fatalf("broken at %d, and received", breaks)
		}
		if n := to.chunks(); n > 0 {
			t.Fatalf("broken at %d: %d chunks were left behind", breaks, n)
		}
		again := &parcel{r: snap, size: snap.Size, breaks: -1}
		in, err := to.disk.Receive(head, snap.Size, again)
		must(t, err)
		if want := min(breaks, snap.Info.Size); again.asked != want {
			t.Fatalf("broken at %d: goes on at %d", breaks, again.asked)
		}
		to.install(in)
		if to.Machine.Digest() != from.Machine.Digest() || !slices.Equal(to.events(0), from.events(0)) {
			t.Fatalf("broken at %d: another state or history", breaks)
		}
	}
}

// The received part of a checkpoint is verified before the transfer continues. If it is damaged, the transfer starts
// again. If the damage is detected only later, the transfer fails, and the next one starts again.
func TestDamagedPartial(t *testing.T) {
	testenv.Long(t)
	from := newSite(t, 1, watch.Limits{})
	from.write(30)
	from.checkpoint()
	snap, head := from.snapshot()
	for off := range snap.Info.Size {
		to := newSite(t, 2, watch.Limits{})
		breaks := snap.Info.Size - off%2*snap.Info.Size/3
		off %= breaks
		to.disk.Receive(head, snap.Size, &parcel{r: snap, size: snap.Size, breaks: breaks})
		must(t, to.mem.Flip(testDir+"/incoming.ckp.tmp", off, 1<<(off%8)))
		again := &parcel{r: snap, size: snap.Size, breaks: -1}
		in, err := to.disk.Receive(head, snap.Size, again)
		if err != nil && again.asked == breaks && breaks < snap.Info.Size {
			in, err = to.disk.Receive(head, snap.Size, again)
		}
		must(t, err)
		if again.asked != 0 {
			t.Fatalf("damaged at %d: goes on at %d", off, again.asked)
		}
		to.install(in)
		if to.Machine.Digest() != from.Machine.Digest() {
			t.Fatalf("damaged at %d: another state", off)
		}
	}
}

// A transfer starts at 0 if it is about another checkpoint than the interrupted one, or after a crash, which deletes the
// received part.
func TestTransferOfAnother(t *testing.T) {
	from, to := newSite(t, 1, watch.Limits{}), newSite(t, 2, watch.Limits{})
	from.write(30)
	from.checkpoint()
	first, head := from.snapshot()
	breakOff := func() {
		to.disk.Receive(head, first.Size, &parcel{r: first, size: first.Size, breaks: first.Info.Size + 10})
		if got := to.files(); !slices.Equal(got, []string{"incoming.ckp.tmp"}) {
			t.Fatalf("broken off: %v", got)
		}
	}
	breakOff()
	to.crash()
	if got := to.files(); len(got) > 0 || to.chunks() > 0 {
		t.Errorf("a crash leaves %v and %d chunks", got, to.chunks())
	}
	breakOff()
	from.write(30)
	from.checkpoint()
	second, head := from.snapshot()
	p := &parcel{r: second, size: second.Size, breaks: -1}
	in, err := to.disk.Receive(head, second.Size, p)
	must(t, err)
	if p.asked != 0 {
		t.Errorf("another checkpoint goes on at %d", p.asked)
	}
	must(t, to.disk.Discard(in))
	if got := to.files(); len(got) > 0 || to.chunks() > 0 {
		t.Errorf("a discarded snapshot leaves %v and %d chunks", got, to.chunks())
	}
}

// If a member catches up through the log, it deletes the received part of an older snapshot.
func TestPartialIsOvertaken(t *testing.T) {
	from, to := newSite(t, 1, watch.Limits{}), newSite(t, 2, watch.Limits{})
	from.write(30)
	from.checkpoint()
	snap, head := from.snapshot()
	to.disk.Receive(head, snap.Size, &parcel{r: snap, size: snap.Size, breaks: 100})
	to.write(30)
	to.checkpoint()
	if got := to.files(); len(got) != 1 || !strings.HasPrefix(got[0], "checkpoint-") {
		t.Errorf("there are %v", got)
	}
}

// An invalid snapshot leaves no data, and its sender gets an error.
func TestWrongSnapshots(t *testing.T) {
	testenv.Long(t)
	from, to := newSite(t, 1, small), newSite(t, 2, small)
	from.write(30)
	from.checkpoint()
	snap, head := from.snapshot()
	whole := make([]byte, snap.Size)
	_, err := snap.ReadAt(whole, 0)
	must(t, err)
	try := func(what string, head, content []byte) {
		t.Helper()
		size := int64(len(content))
		in, err := to.disk.Receive(head, size, &parcel{r: bytes.NewReader(content), size: size, breaks: -1})
		if err == nil {
			t.Fatalf("%s is accepted: %v", what, in)
		}
		if got := to.files(); len(got) > 0 || to.chunks() > 0 {
			t.Fatalf("%s: %v leaves %v and %d chunks", what, err, got, to.chunks())
		}
	}
	for off := range whole {
		damaged := slices.Clone(whole)
		damaged[off] ^= 1 << (off % 8)
		try(fmt.Sprintf("a byte flipped at %d", off), head, damaged)
	}
	for n := range head {
		try(fmt.Sprintf("a header of %d bytes", n), head[:n], whole)
	}
	try("a byte too few", head, whole[:len(whole)-1])
	try("a byte too many", head, append(slices.Clone(whole), 0))
}

// FuzzReceive receives snapshots with arbitrary headers and contents. A refused one must leave no data.
func FuzzReceive(f *testing.F) {
	from := newSite(f, 1, small)
	from.write(10)
	from.checkpoint()
	snap, head := from.snapshot()
	whole := make([]byte, snap.Size)
	_, err := snap.ReadAt(whole, 0)
	must(f, err)
	f.Add(head, whole)
	f.Add(head, whole[:len(whole)/2])
	f.Add(head[:len(head)-1], whole)
	f.Add([]byte{}, []byte{})
	f.Fuzz(func(t *testing.T, head, content []byte) {
		to := newSite(t, 2, small)
		size := int64(len(content))
		in, err := to.disk.Receive(head, size, &parcel{r: bytes.NewReader(content), size: size, breaks: -1})
		if err == nil {
			must(t, to.disk.Discard(in))
		}
		if got := to.files(); len(got) > 0 || to.chunks() > 0 {
			t.Errorf("%v leaves %v and %d chunks", err, got, to.chunks())
		}
	})
}

// A start loads only the part of the history that fits into memory. The rest is loaded when a watch needs it.
func TestOldHistoryStaysOnDisk(t *testing.T) {
	s := newSite(t, 1, small)
	for range 4 {
		s.write(100)
		s.checkpoint()
	}
	want, stored := s.events(0), s.chunks()
	s.crash()
	s.manifest.reads = 0
	if s.History.Stats().MemoryBytes > small.MemoryBytes {
		t.Errorf("%d bytes of history are in memory, of %d", s.History.Stats().MemoryBytes, s.History.Stats().Bytes)
	}
	if got := s.events(0); !slices.Equal(got, want) {
		t.Errorf("there are %d events, want %d", len(got), len(want))
	}
	read := s.manifest.reads
	s.crash()
	if atStart := s.manifest.reads - read; atStart == 0 || atStart > stored/4 || read < stored-atStart {
		t.Errorf("of %d chunks, %d were read at the start, and %d when they were wanted", stored, atStart, read)
	}
}

// The reserve exists while there is enough space. On a full disk, the next checkpoint uses it, and it is created again
// later.
func TestReserve(t *testing.T) {
	s := newSite(t, 1, watch.Limits{})
	s.disk.Reserve = 8 << 20
	s.write(10)
	s.mem.SetFree(s.disk.Reserve)
	must(t, s.disk.KeepReserve())
	if got := s.store.Reserved(); got != 0 {
		t.Fatalf("%d bytes are reserved where there is no room", got)
	}
	s.mem.SetFree(4 * s.disk.Reserve)
	before := s.disk.Free()
	must(t, s.disk.KeepReserve())
	if got := s.store.Reserved(); got != s.disk.Reserve || s.disk.Free() != before {
		t.Fatalf("%d bytes are reserved, %d are free after %d", got, s.disk.Free(), before)
	}
	s.mem.SetFree(4 << 10) // enough for the file, but not for the commit to the manifest
	s.checkpoint()
	if got := s.store.Reserved(); got != 0 {
		t.Fatalf("%d bytes are reserved on a full disk", got)
	}
	s.write(10)
	s.mem.SetFree(0)
	if _, err := s.disk.WriteCheckpoint(s.cut(), s.History); !errors.Is(err, storage.ErrNoSpace) {
		t.Fatalf("a checkpoint without any room: %v", err)
	}
	s.mem.SetFree(4 * s.disk.Reserve)
	s.checkpoint()
	if got := s.store.Reserved(); got != s.disk.Reserve {
		t.Errorf("%d bytes are reserved when there is room again", got)
	}
	s.crash()
	if got := s.store.Reserved(); got != s.disk.Reserve {
		t.Errorf("%d bytes are reserved after a restart", got)
	}
}

// When the disk is full, the log continues in the reserved space.
func TestReserveForTheLog(t *testing.T) {
	s := newSite(t, 1, watch.Limits{})
	s.disk.Reserve = 1 << 20
	s.mem.SetFree(4 << 20)
	must(t, s.disk.KeepReserve())
	s.mem.SetFree(0)
	s.write(200) // more than one log file
	if s.store.Reserved() != 0 {
		t.Error("the reserve is still held")
	}
}

// The space for the next checkpoint doesn't count as free.
func TestFreeCountsTheNextCheckpoint(t *testing.T) {
	s := newSite(t, 1, watch.Limits{})
	s.mem.SetFree(16 << 20)
	before := s.disk.Free()
	s.write(50)
	s.checkpoint()
	size := s.store.Stats().Checkpoint
	left, err := s.store.Free()
	must(t, err)
	if got, want := s.disk.Free(), left-size-size/4; got != want || got >= before {
		t.Errorf("%d bytes are free, want %d, before %d", got, want, before)
	}
}
