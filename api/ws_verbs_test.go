package api

import (
	"strconv"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/internal/protocol/support"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

func TestHandshakeNamesVerbs(t *testing.T) {
	f := newFixture(t)
	r := f.handshake("GET /v1/ws\nConnection: upgrade\nUpgrade: websocket\n" +
		"Sec-WebSocket-Version: 13\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==")
	if verbs := r.Header.Get(support.VerbsHeader); !strings.HasPrefix(verbs, "create,set,") || len(support.LackingIn(verbs)) > 0 {
		t.Errorf("the handshake names the verbs %q; want all", verbs)
	}
	for _, r := range []*response{r, f.send("GET", "/v1/nodes/missing", "")} {
		if got := r.Header.Get(support.VersionHeader); got != strconv.Itoa(stateversion.Newest) {
			t.Errorf("a response with the status %d names the state version %q; want %d", r.StatusCode, got, stateversion.Newest)
		}
	}
}

// A request with an unknown verb gets a reply, and the rest of its message is served. Its sequence number isn't used up.
func TestUnknownVerbKeepsConnection(t *testing.T) {
	inBubble(t, Limits{}, func(f *bubble) {
		b := f.wsDial(frame.Subprotocol)
		defer b.ws.Close()
		b.open()
		last := &op.ClearHistory{} // its encoding is its verb and one byte
		for i, request := range []frame.Frame{
			&frame.Write{ID: 2, Seq: 1, Ack: 1, Op: last},
			&frame.Write{ID: 3, Seq: 2, Ack: 2, Op: &op.Txn{Else: []op.Op{last}}},
			&frame.Read{ID: 4, Op: last},
			&frame.Await{ID: 5, Path: "/", Op: last},
		} {
			message, seq := frame.Append(nil, request), uint64(i+1)
			message[len(message)-2] = 250
			message = frame.Append(message, &frame.Write{ID: 10 + seq, Seq: seq, Ack: seq, Op: sequence("/a")})
			if err := b.ws.WriteMessage(websocket.BinaryMessage, message); err != nil {
				t.Fatal(err)
			}
			r := next[*frame.Reply](b)
			if e := r.Result.Err; r.ID != seq+1 || e == nil || e.Code != op.Unsupported || e.Outcome != op.Refused {
				t.Errorf("request %d gets the reply %d with %v; want that unsupported refuses it", seq+1, r.ID, e)
			}
			if r := next[*frame.Reply](b); r.Result.Err != nil {
				t.Errorf("the write after request %d: %v", seq+1, r.Result.Err)
			}
		}
	})
}
