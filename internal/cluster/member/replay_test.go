package member_test

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

const replayed = 200 // entries

// readCounter counts the entries that are read from a log, or fails to read them.
type readCounter struct {
	replica.Disk
	read int
	err  error
}

func (d *readCounter) Entries(lo, hi uint64) ([]*raftpb.Entry, error) {
	if d.err != nil {
		return nil, d.err
	}
	d.read += int(hi - lo)
	return d.Disk.Entries(lo, hi)
}

// restarted returns the only member of a cluster before it runs. The events of its log are ten times as large as their memory.
func restarted(t *testing.T) (*replica.Replica, *readCounter, replica.Start) {
	t.Helper()
	must := func(err error) {
		if err != nil {
			t.Helper()
			t.Fatal(err)
		}
	}
	options := storage.Options{FS: vfs.NewMem(), Dir: "/data", SegmentBytes: 16 << 10, Manifest: storage.NewMemManifest().Open, Summarize: true}
	store, _, err := storage.Open(options)
	must(err)
	must(store.Identify(1, "alone"))
	must(store.SetCluster(1, &raftpb.ConfState{Voters: []uint64{1}}))
	for i := uint64(1); i <= replayed+1; i++ {
		batch := &op.Batch{Requests: []*op.Request{{Op: &op.Create{Path: fmt.Sprint("/", strings.Repeat("n", 100), i)}}}}
		entry := &raftpb.Entry{Index: new(i), Term: new(uint64(1)), Data: batch.Append(nil)}
		must(store.Append(&raftpb.HardState{Term: new(uint64(1)), Commit: new(i - 1)}, []*raftpb.Entry{entry}, true))
	}
	must(store.Close())
	store, found, err := storage.Open(options)
	must(err)
	begin, err := member.Load(store, found, watch.Limits{ChunkBytes: 256, MemoryBytes: 2 << 10})
	must(err)
	disk := &readCounter{Disk: member.NewDisk(store, found)}
	r, err := replica.NewReplica(replica.Options{
		Network: alone{},
		Config:  replica.Config{Self: 1, Boot: 1}, Start: begin, Disk: disk, Logger: slog.New(slog.DiscardHandler),
		Now: func() replica.Clock { return replica.Clock{Wall: 1, Mono: 1} },
	})
	must(err)
	r.Campaign()
	return r, disk, begin
}

// A start has only the uncommitted entries in memory, and reads the others once. Neither it nor later writes lose an event, although
// there is no checkpoint.
func TestReplay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, disk, begin := restarted(t)
		if len(begin.Stored) != replayed || len(begin.Entries) != 1 {
			t.Fatalf("the start has %d summaries and %d entries, want %d and 1", len(begin.Stored), len(begin.Entries), replayed)
		}
		go r.Run(t.Context())
		synctest.Wait()
		for i := range 100 {
			r.Submit(&op.Request{Op: &op.Create{Path: fmt.Sprint("/", strings.Repeat("m", 100), i)}}, func(*op.Result) {})
			r.Drive()
			synctest.Wait()
		}
		if stats := begin.History.Stats(); disk.read != replayed || stats.Events != replayed+1+100 {
			t.Errorf("the member has read %d entries, and its history is %+v; want %d entries and %d events", disk.read, stats, replayed, replayed+1+100)
		}
	})
}

// If the replay can't read the log, the member ends with the cause. Raft would panic, or ask again without end.
func TestReplayFails(t *testing.T) {
	for _, cause := range []error{replica.ErrNoFiles, errors.New("the disk is broken")} {
		synctest.Test(t, func(t *testing.T) {
			r, disk, _ := restarted(t)
			disk.err = cause
			if err := r.Run(t.Context()); !errors.Is(err, cause) {
				t.Errorf("Run = %v, want %v", err, cause)
			}
		})
	}
}
