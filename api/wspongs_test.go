package api

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/internal/protocol/frame"
)

// TestWebSocketPongs: pings of many connections are answered, each with the timeout of its session, also if a message
// has many of them.
func TestWebSocketPongs(t *testing.T) {
	f := newFixture(t)
	conns := make([]*binConn, 20)
	ttl := func(i int) time.Duration { return binTTL + time.Duration(i)*time.Second }
	for i := range conns {
		conns[i] = f.dialBin()
		conns[i].send(&frame.Hello{ID: 1, Open: &frame.Open{Secret: []byte(binSecret), TTL: ttl(i)}})
		next[*frame.Welcome](conns[i])
	}
	for id := uint64(2); id < 100; id += 20 {
		for i, c := range conns {
			var pings []frame.Frame
			for j := range i + 1 {
				pings = append(pings, &frame.Ping{ID: id + uint64(j)})
			}
			c.send(pings...)
		}
		for i, c := range conns {
			for j := range i + 1 {
				if p := next[*frame.Pong](c); p.ID != id+uint64(j) || p.TTL != ttl(i) {
					t.Errorf("connection %d got %+v for the ping %d", i, p, id+uint64(j))
				}
			}
		}
	}
}

// TestWebSocketPongsJSON: the same in JSON, with one pong in each message.
func TestWebSocketPongsJSON(t *testing.T) {
	f := newFixture(t)
	ws := f.dial(wsJSON)
	say := func(text string) {
		t.Helper()
		if err := ws.WriteMessage(websocket.TextMessage, []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	hear := func() string {
		t.Helper()
		ws.SetReadDeadline(time.Now().Add(wsPatience))
		_, p, err := ws.ReadMessage()
		if err != nil {
			t.Fatal(err)
		}
		return string(p)
	}
	say(fmt.Sprintf(`{"op":"hello","id":1,"session":{"ttl":"%s"}}`, binTTL))
	if got := hear(); !strings.Contains(got, `"ok"`) {
		t.Fatal(got)
	}
	for id := 2; id < 20; id++ {
		say(fmt.Sprintf(`{"op":"ping","id":%d}`, id))
		if got, want := hear(), fmt.Sprintf(`{"id":%d,"ok":{"ttl":"2m0s"}}`, id); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
