package coord

import (
	"context"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/internal/base/memnet"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/protocol/frame"
)

// TestPongDoesNotStopReading: a member may read nothing until the client has read its response.
func TestPongDoesNotStopReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pong := make(chan struct{})
		member := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			upgrader := websocket.Upgrader{Subprotocols: []string{frame.Subprotocol}}
			ws, err := upgrader.Upgrade(w, r, nil)
			if err != nil {
				return
			}
			defer ws.Close()
			ws.SetPongHandler(func(string) error {
				close(pong)
				return nil
			})
			ws.WriteMessage(websocket.PingMessage, nil)
			ws.WriteMessage(websocket.BinaryMessage, []byte("response"))
			ws.ReadMessage()
		})}
		listener := memnet.Listen(&net.TCPAddr{})
		go member.Serve(listener)
		defer member.Close()

		cfg := &config{dialer: func(context.Context, string, string) (net.Conn, error) { return listener.Dial() }}
		to := target{Endpoint: must(endpoint.Parse("member", false))(t)}
		conn := must(cfg.dialWebSocket(t.Context(), to, func(int) {}))(t)
		defer conn.close()
		if got, err := conn.read(); string(got) != "response" {
			t.Fatalf("read() = %q, %v; want the response", got, err)
		}
		select {
		case <-pong:
		case <-time.After(time.Minute):
			t.Error("the member has got no pong; want one")
		}
	})
}
