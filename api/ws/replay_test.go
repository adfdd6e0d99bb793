package ws

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// slowHistory is a member at which each watch needs a second to read one old event from disk.
type slowHistory struct {
	emptyMember
	packed []byte
}

func (m slowHistory) Chunk(uint64) ([]byte, error) {
	time.Sleep(time.Second)
	return m.packed, nil
}

func (m slowHistory) Watch(f watch.Filter, from op.Zxid) (*watch.Stream, error) {
	h := watch.New(watch.Limits{ChunkBytes: 1, MemoryBytes: 1 << 10}, nil, 0, 0)
	h.Publish([]op.Event{{Zxid: 1, Type: op.Deleted, Path: f.Path, ACL: &op.ACLRef{List: op.OpenACL}}}, 1)
	stored, _ := h.Sealed(0)
	m.packed, stored[0].Bytes = stored[0].Bytes, nil

	h, err := watch.Restore(watch.Limits{}, m, 0, stored, 1)
	if err != nil {
		return nil, err
	}
	return h.Subscribe(f, from)
}

func (slowHistory) ViewLater(_ op.ReadOptions, done func(*fsm.View, op.ReadInfo, error)) func() bool {
	done(fsm.New().View(), op.ReadInfo{}, nil)
	return nil
}

// A pong waits for one turn of a replay, and doesn't overtake the news of a holder's loss.
func TestReplaysGiveWay(t *testing.T) {
	const replays = 4
	const holder, ping = 100, 101
	for kind, request := range map[string]func(id uint64) frame.Frame{
		"watch": func(id uint64) frame.Frame { return &frame.Watch{ID: id, Path: "/a", Start: frame.FromSince} },
		"await": func(id uint64) frame.Frame { return &frame.Await{ID: id, Path: "/a", Op: &op.Exists{Path: "/a"}} },
	} {
		synctest.Test(t, func(t *testing.T) {
			c, client := connectInMemory(t)
			synctest.Wait()
			c.s.backend = slowHistory{}

			var all []byte
			for i := range uint64(replays) {
				all = frame.Append(all, request(2+i))
			}
			all = frame.Append(all, &frame.Watch{ID: holder, Path: "/lock", Types: watch.TypesOf(op.Deleted), Start: frame.FromSince})
			client.ws.WriteMessage(websocket.BinaryMessage, all)
			time.AfterFunc(time.Second/2, func() { client.send(&frame.Ping{ID: ping}) })

			var order []uint64
			for began := time.Now(); len(order) < replays+2; {
				switch f := client.next().(type) {
				case *frame.Events:
					order = append(order, f.Watch)
				case *frame.Reply:
					order = append(order, f.ID)
				case *frame.Pong:
					if took := time.Since(began); took > 3*time.Second || !slices.Contains(order, holder) {
						t.Errorf("%s: the pong came after %v and the events of %v, want at most 3s, and %d among them", kind, took, order, holder)
					}
					order = append(order, f.ID)
				case *frame.Failed:
					t.Fatal(f.Err)
				}
			}
		})
	}
}
