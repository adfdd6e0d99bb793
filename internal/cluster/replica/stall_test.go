package replica

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/cluster/replica/core"
	"github.com/coord-kv/coord/op"
)

// A request's goroutine drives the core while the disk stalls. The loop holds one tick meanwhile, and the ticker another, so three
// ticks follow each other quickly. A session must still live for its timeout, counted from the call of KeepAlive.
func TestSessionAfterStalledDriver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &gatedDisk{}
		born := time.Now()
		r, stop, _ := startReplica(t, disk)
		defer stop()
		id := r.Do(t.Context(), &op.Request{Op: &op.OpenSession{Timeout: 4 * time.Second}}).Session.ID
		time.Sleep(time.Until(born.Add(1010 * time.Millisecond))) // 10 ms after a tick
		gate := make(chan struct{})
		disk.set(func() { disk.gate = gate })
		go r.Do(t.Context(), create("/slow"))
		time.Sleep(235 * time.Millisecond)
		time.AfterFunc(time.Millisecond, func() { close(gate) })
		sent := time.Now()
		timeout, err := r.KeepAlive(t.Context(), id)
		if err != nil {
			t.Fatal(err)
		}
		for r.Published().View.Alive(id) {
			time.Sleep(time.Millisecond)
		}
		if lived := time.Since(sent); lived < timeout {
			t.Errorf("the session was confirmed for %v, and ended after %v", timeout, lived)
		}
	})
}

// While the disk stalls, a request ends at its deadline, reads are answered, and the status names the cause.
func TestStalledDiskBlocksNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, gate := &gatedDisk{}, make(chan struct{})
		r, stop, _ := startReplica(t, disk)
		defer stop()
		defer close(gate)
		disk.set(func() { disk.gate = gate })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if res := r.Do(ctx, create("/a")); res.Err == nil || res.Err.Outcome != op.Unknown {
			t.Errorf("the write ended with %v", res.Err)
		}
		if _, _, err := r.View(t.Context(), op.ReadOptions{Level: op.Linearizable}); err != nil {
			t.Error(err)
		}
		time.Sleep(5 * time.Second)
		if s := r.Status(); s.Ready || !strings.Contains(s.Reason, "disk has stalled") {
			t.Errorf("Status() with a stalled disk: Ready = %v, Reason = %q; want false and \"disk has stalled\"", s.Ready, s.Reason)
		}
	})
}

// An iteration can be stuck too, in a read of the log.
func TestStatusOfABlockedDriver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, stop, _ := startReplica(t, &gatedDisk{})
		defer stop()
		before := r.Status()
		r.driver.lock()
		defer r.driver.unlock()
		if s := r.Status(); s.Leader != 1 || s.Applied != before.Applied {
			t.Errorf("the status is %+v, and was %+v", s, before)
		}
	})
}

// Another program can take the space that the log was promised. The member then waits for space, and doesn't stop.
func TestWriteWaitsForSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &gatedDisk{}
		r, stop, _ := startReplica(t, disk)
		defer stop()
		disk.set(func() { disk.err = ErrNoSpace })
		time.AfterFunc(10*time.Second, func() {
			if r.Status().Ready {
				t.Error("the member is ready although it can't write")
			}
			disk.set(func() { disk.err = nil })
		})
		if res := r.Do(t.Context(), create("/a")); res.Err != nil {
			t.Error(res.Err)
		}
	})
}

// However long the disk is away, frames and questions don't fill the inbox, which would block the streams and may-stop.
func TestInboxOfPausedCore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &gatedDisk{}
		r, stop, _ := startReplica(t, disk)
		defer stop()
		disk.set(func() { disk.err = ErrNoSpace })
		go r.Do(t.Context(), create("/a"))
		time.Sleep(6 * time.Second)
		for range maxInbox + 1 {
			r.Receive(2, core.FrameMemberState, nil, true)
		}
		if _, err := r.ChangingMembers(t.Context()); err != errBlocked {
			t.Errorf("ChangingMembers returns %v, want that the member can't write", err)
		}
	})
}

// A write that reaches the disk during a suspension is acknowledged only after it.
func TestSuspensionHoldsAcknowledgements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, gate := &gatedDisk{}, make(chan struct{})
		r, stop, _ := startReplica(t, disk)
		defer stop()
		disk.set(func() { disk.gate = gate })
		result := make(chan *op.Result, 1)
		go func() { result <- r.Do(t.Context(), create("/a")) }()
		synctest.Wait()
		disk.suspended.Store(true)
		close(gate)
		time.Sleep(time.Second)
		if len(result) > 0 || r.Status().Ready {
			t.Fatal("a suspended member has answered a write, or is ready")
		}
		disk.suspended.Store(false)
		if res := <-result; res.Err != nil {
			t.Error(res.Err)
		}
	})
}
