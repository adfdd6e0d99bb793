package replica

import (
	"testing"
	"testing/synctest"
	"time"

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
