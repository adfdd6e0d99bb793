package ws

import (
	"testing"
	"testing/synctest"

	"github.com/coord-kv/coord/internal/front/frontend"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// quickMember decides a write before its Submitter has returned, as when another goroutine drives the core.
type quickMember struct {
	emptyMember
	then func(op.Request) // called between the two
}

func (m quickMember) NewSubmitter(done func(*op.Result)) frontend.Submitter {
	return func(r op.Request) func() bool {
		done(&op.Result{Path: "/a"})
		m.then(r)
		return func() bool { return false }
	}
}

// A write that is answered while the reader still submits it keeps its memory.
func TestWriteAnsweredWhileSubmitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, client := connectInMemory(t)
		synctest.Wait()
		answered, path := make(chan struct{}), make(chan string, 1)
		c.s.backend = quickMember{then: func(r op.Request) {
			<-answered
			path <- r.Op.(*op.Create).Path
		}}
		// The senders block on this frame. So they have the turn when the write is decided, and not the reader.
		c.mu.Lock()
		c.queueFrameLocked(&frame.Pong{ID: 7})
		c.mu.Unlock()
		synctest.Wait()
		client.send(&frame.Write{ID: 2, Op: &op.Create{Path: "/a"}})
		synctest.Wait()
		client.next()
		if r, ok := client.next().(*frame.Reply); !ok || r.Result.Path != "/a" {
			t.Errorf("got %+v", r)
		}
		synctest.Wait()
		close(answered)
		if got := <-path; got != "/a" {
			t.Errorf("the operation was released during its submission: its path is %q", got)
		}
	})
}
