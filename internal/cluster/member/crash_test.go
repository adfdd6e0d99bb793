package member_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// TestPowerLossAtAnswers simulates a power failure at the moment of a response, many times. After each restart, everything
// that was acknowledged must still be there.
func TestPowerLossAtAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files, manifest := vfs.NewMem(), storage.NewMemManifest()
		rng := rand.New(rand.NewPCG(1, 0))
		var answered []string
		for life := range 60 {
			ctx, end := context.WithCancel(t.Context())
			defer end()
			r, ended := start(ctx, t, files, manifest)
			view, _, err := r.View(t.Context(), op.ReadOptions{Level: op.Linearizable})
			if err != nil {
				t.Fatal(err)
			}
			for _, path := range answered {
				if res := view.Read(&op.Get{Path: path}, nil); res.Err != nil {
					t.Fatalf("life %d: %s was acknowledged, and is lost: %v", life, path, res.Err)
				}
			}
			left := 1 + life%7 // replies until the power fails
			for i := range 10 {
				path := fmt.Sprintf("/%d-%d", life, i)
				r.Submit(&op.Request{Op: &op.Create{Path: path}}, func(res *op.Result) {
					if left == 0 || res.Err != nil {
						return
					}
					answered = append(answered, path)
					left--
					if left == 0 {
						files.Crash(rng)
						end()
					}
				})
				if i%3 == 0 {
					r.Drive()
				}
			}
			if err := <-ended; err != nil {
				t.Error(err)
			}
		}
	})
}

// start runs the only member of a cluster with these files.
func start(ctx context.Context, t *testing.T, files *vfs.Mem, manifest *storage.MemManifest) (r *replica.Replica, ended chan error) {
	t.Helper()
	must := func(err error) {
		if err != nil {
			t.Helper()
			t.Fatal(err)
		}
	}
	store, found, err := storage.Open(storage.Options{FS: files, Dir: "/data", SegmentBytes: 16 << 10, Manifest: manifest.Open, Summarize: true})
	must(err)
	if found.Fresh {
		found.HardState, found.ConfState = &raftpb.HardState{}, &raftpb.ConfState{Voters: []uint64{1}}
		must(store.Identify(1, "alone"))
		must(store.SetCluster(1, found.ConfState))
	}
	boot, err := store.NextBoot()
	must(err)
	begin, err := member.Load(store, found, watch.Limits{})
	must(err)
	r, err = replica.NewReplica(replica.Options{
		Network: alone{},
		Config:  replica.Config{Self: 1, Boot: boot, LogTruncated: found.LogTruncated, CheckpointBytes: 4 << 10},
		Start:   begin, Disk: member.NewDisk(store, found), Logger: slog.New(slog.DiscardHandler),
		Now: func() replica.Clock { return replica.Clock{Wall: 1, Mono: uint64(time.Now().UnixMilli())} },
	})
	must(err)
	ended = make(chan error, 1)
	go func() { ended <- r.Run(ctx) }()
	r.Campaign()
	return r, ended
}

// alone is the network of a member that has nobody to send to.
type alone struct{ replica.Network }

func (alone) Queued() bool { return false }
