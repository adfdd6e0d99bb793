package ws

import (
	"testing"
	"testing/synctest"

	"github.com/coord-kv/coord/internal/frontend"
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

// scriptedMember answers a write as its path says.
type scriptedMember struct{ emptyMember }

func (scriptedMember) NewSubmitter(done func(*op.Result)) frontend.Submitter {
	return func(r op.Request) func() bool {
		switch r.Op.(*op.Create).Path {
		case "/done":
			done(&op.Result{})
		case "/refused":
			done(&op.Result{Err: op.Errorf(op.NoSpace, "full")})
		case "/unknown":
			done(&op.Result{Err: &op.Error{Code: op.OutcomeUnknown, Outcome: op.Unknown}})
		}
		return func() bool { return false }
	}
}

// A refusal has an unknown outcome only if an earlier write with its number may have taken effect.
func TestRefusalOfReusedNumber(t *testing.T) {
	for first, want := range map[string]op.Outcome{
		"/refused": op.Refused, "/done": op.Unknown, "/unknown": op.Unknown, "/pending": op.Unknown, "/timed-out": op.Unknown,
	} {
		synctest.Test(t, func(t *testing.T) {
			c, client := connectInMemory(t)
			synctest.Wait()
			c.s.backend = scriptedMember{}
			client.send(&frame.Write{ID: 2, Seq: 1, Op: &op.Create{Path: first}})
			if first != "/pending" {
				client.next()
			}

			for id := range uint64(2) {
				client.send(&frame.Write{ID: 3 + id, Seq: 1, Op: &op.Create{Path: "/refused"}})
				if got := client.next().(*frame.Reply).Result.Err.Outcome; got != want {
					t.Errorf("after %s, refusal %d has the outcome %v, want %v", first, id, got, want)
				}
			}
		})
	}
}
