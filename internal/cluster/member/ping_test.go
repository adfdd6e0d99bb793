package member

import (
	"bytes"
	"context"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/op"
)

// TestPing: a member is alive without a cluster and without a majority, but not while its disk hangs.
func TestPing(t *testing.T) {
	if !new(Member).Ping(t.Context()) {
		t.Error("no response before the member has a cluster")
	}
	c := newCluster(t, 2)
	x := c.nodes[0]
	var hang atomic.Bool
	hung, resume := make(chan struct{}), make(chan struct{})
	x.cfg.Disk.FS = vfs.Hooked(x.cfg.Disk.FS, func(o vfs.Op) vfs.Fault {
		// Status and the record of the other members ask for the free space too, outside the loop.
		if o.Kind == vfs.OpFree && bytes.Contains(debug.Stack(), []byte("replica.(*Replica)")) && hang.Swap(false) {
			close(hung)
			<-resume
		}
		return vfs.Fault{}
	})
	c.start().nodes[1].halt()
	hang.Store(true)
	<-hung
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if x.Ping(ctx) {
		t.Error("a response while the disk hangs")
	}
	close(resume)
	if !x.Ping(t.Context()) {
		t.Error("no response without a majority")
	}
}

// TestPingAwaitsTheWrite: the core goes on while its write hangs, so a turn of the core doesn't show that the member is alive.
func TestPingAwaitsTheWrite(t *testing.T) {
	c := newCluster(t, 1)
	x := c.nodes[0]
	var hang atomic.Bool
	hung, resume := make(chan struct{}), make(chan struct{})
	x.cfg.Disk.FS = vfs.Hooked(x.cfg.Disk.FS, func(o vfs.Op) vfs.Fault {
		if o.Kind == vfs.OpSync && bytes.Contains(debug.Stack(), []byte("replica.(*Replica).append")) && hang.Swap(false) {
			close(hung)
			<-resume
		}
		return vfs.Fault{}
	})
	c.start()
	x.create("/before")
	hang.Store(true)
	var writer sync.WaitGroup
	writer.Go(func() { x.Do(t.Context(), &op.Request{Op: &op.Create{Path: "/hangs"}}) })
	<-hung
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if x.Ping(ctx) {
		t.Error("Ping() = true while a sync of the log hangs, want false")
	}
	close(resume)
	writer.Wait()
	if !x.Ping(t.Context()) {
		t.Error("Ping() = false after the sync has ended, want true")
	}
}
