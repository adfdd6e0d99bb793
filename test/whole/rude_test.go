package whole

import (
	"context"
	"io"
	"net"
	"strings"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/test/workload"
)

// startRude starts clients that stop in the middle of something. They stay for a while, and then hang up. A member must serve the
// others meanwhile, and get back all that it has lent them.
func (w *world) startRude() {
	const host = " HTTP/1.1\r\nHost: localhost\r\n"
	for _, request := range []string{
		"GET /v1/nodes/large HT",
		"PUT /v1/nodes/rude" + host + "Content-Length: 500000\r\n\r\n" + strings.Repeat("x", 100_000),
		strings.Repeat("GET /v1/nodes/large"+host+"\r\n", 8),
		"GET /v1/watch/large?data" + host + "Accept: text/event-stream\r\n\r\n",
		"PUT /v1/groups/crew/members/rude?hold&replace&ttl=4s" + host + "Content-Length: 0\r\n\r\n",
	} {
		w.rude(workload.HTTP, workload.HTTPPort, func(conn net.Conn) { io.WriteString(conn, request) })
	}
	w.rude(workload.WebSocket, workload.HTTPPort, func(conn net.Conn) {
		dialer := websocket.Dialer{NetDial: func(string, string) (net.Conn, error) { return conn, nil }}
		if ws, _, err := dialer.Dial("ws://localhost/v1/ws", nil); err == nil {
			ws.WriteJSON(map[string]any{"id": 1, "op": "hello"})
			ws.WriteJSON(map[string]any{"id": 2, "op": "watch", "path": "/large"})
			for id := range 8 {
				ws.WriteJSON(map[string]any{"id": 3 + id, "op": "get", "path": "/large"})
			}
		}
	})
	w.rude(workload.ZooKeeper, workload.ZooKeeperPort, func(conn net.Conn) {
		if c, err := zkclient.Connect(conn, zkclient.Session{Timeout: holderTTL}); err == nil {
			for range 8 {
				c.Send(jute.OpGetData, jute.AppendBool(jute.AppendString(nil, "/large"), true))
			}
			c.Flush()
			c.Write(append(jute.AppendInt(nil, 500_000), make([]byte, 100_000)...))
		}
	})
}

// rude adds a client that connects, calls begin, and then neither reads nor writes.
func (w *world) rude(p workload.Protocol, port string, begin func(net.Conn)) {
	w.Repeat(p, "", 8*time.Second, func() bool {
		ctx, cancel := context.WithTimeout(w.Context(), w.UpTo(12*time.Second))
		defer cancel()
		conn, err := w.newDialer()(ctx, "tcp", w.members[w.Rand.IntN(w.size)].IP+port)
		if err != nil {
			return false
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		begin(conn)
		<-ctx.Done()
		w.count("clients that stalled")
		return true
	})
}
