package api

import (
	"bytes"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// TestWebSocketReadsAtOnce: if the reader answers many reads of one message itself, each is answered once and in order,
// and other output isn't lost.
func TestWebSocketReadsAtOnce(t *testing.T) {
	inBubble(t, Limits{}, func(f *bubble) {
		f.m.apply(&op.Request{Op: &op.Create{Path: "/a", Data: bytes.Repeat([]byte("x"), 1000)}})
		b := f.wsDial(frame.Subprotocol)
		b.open()
		b.send(&frame.Watch{ID: 2, Path: "/a"})
		next[*frame.Watching](b)
		synctest.Wait() // until that frame's sender is done, reads are queued, and may be overtaken
		now := op.ReadOptions{Level: op.Eventual}
		const reads = 300 // ten times as much as fits into one message
		var all []frame.Frame
		for i := range reads {
			all = append(all, &frame.Read{ID: uint64(10 + i), Options: now, Op: &op.Get{Path: "/a"}})
		}
		all = append(all, &frame.Write{ID: 3, Seq: 1, Op: put("/a", "y")}, &frame.Read{ID: 4, Options: now, Op: &op.Get{Path: "/none"}})
		var sending sync.WaitGroup
		sending.Go(func() { b.send(all...) }) // in the background, because the pipe has no buffer
		id := uint64(10)
		written := false
		told := false
		missed := false
		for id < 10+reads || !written || !told || !missed {
			x, err := b.read()
			if err != nil {
				t.Fatalf("after %d reads: %v", id-10, err)
			}
			switch x := x.(type) {
			case *frame.Events:
				told = true
			case *frame.Reply:
				switch {
				case x.ID == 3 && x.Result.Err == nil:
					written = true
				case x.ID == 4 && x.Result.Err != nil && x.Result.Err.Code == op.NoNode:
					missed = true
				case x.ID == id && len(x.Result.Data) == 1000:
					id++
				default:
					t.Fatalf("after %d reads: %+v", id-10, x)
				}
			}
		}
		sending.Wait()
		b.ws.Close()
	})
}

// TestWebSocketReadUnderAnIDInUse: a read with the id of a request in progress ends the connection, even if it could be
// answered at once.
func TestWebSocketReadUnderAnIDInUse(t *testing.T) {
	inBubble(t, Limits{}, func(f *bubble) {
		b := f.wsDial(frame.Subprotocol)
		b.open()
		f.m.tell(func() { f.m.silent = true })
		b.send(&frame.Write{ID: 2, Seq: 1, Op: put("/a", "1")}, &frame.Read{ID: 2, Options: op.ReadOptions{Level: op.Eventual}, Op: &op.Get{Path: "/"}})
		if code := b.closed(); code != frame.CloseProtocol {
			t.Errorf("closed with %d", code)
		}
	})
}
