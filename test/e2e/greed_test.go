package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
)

// greed is several clients that each take as much of a member as it gives them, and keep that. Each has a loopback address of its own,
// so that together they get nearly all of each pool, and the test's own requests still have a share.
type greed struct {
	t      *testing.T
	suffix string // of the watched paths
	large  int    // number of large values that can be read

	mu    sync.Mutex
	conns []net.Conn

	uploads map[*process][]net.Conn // each lacks its last byte
}

func newGreed(t *testing.T, pathBytes, large int) *greed {
	return &greed{t: t, suffix: strings.Repeat("w", pathBytes), large: large, uploads: map[*process][]net.Conn{}}
}

// dial connects from the address of a client.
func (g *greed) dial(client int, addr string) net.Conn {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, byte(2+client))}}
	conn, err := d.Dial("tcp", addr)
	if err != nil {
		return nil
	}
	conn.(*net.TCPConn).SetReadBuffer(16 << 10)
	return g.keep(conn)
}

// keep lets a connection stay open until the end.
func (g *greed) keep(conn net.Conn) net.Conn {
	conn.SetDeadline(time.Now().Add(slowest))
	g.mu.Lock()
	defer g.mu.Unlock()
	g.conns = append(g.conns, conn)
	return conn
}

func (g *greed) end() {
	for _, conn := range g.conns {
		conn.Close()
	}
}

// useUp returns when the member has refused each client. bodyBytes is the size of its pools for bodies and for responses.
func (g *greed) useUp(p *process, bodyBytes float64) {
	var streams, watches, zooKeeperWatches int
	var clients sync.WaitGroup
	clients.Go(func() { streams = g.openStreams(p, 1) })
	clients.Go(func() { watches = g.watchByWebSocket(p, 2) })
	clients.Go(func() { zooKeeperWatches = g.watchByZooKeeper(p, 3) })
	clients.Wait()
	for i := range int(bodyBytes / largeValue) {
		if conn := g.dial(4+i%2, p.http); conn != nil {
			request := "GET /v1/nodes" + largePath(i%g.large) + "?consistency=eventual HTTP/1.1\r\nHost: localhost\r\n\r\n"
			io.WriteString(conn, strings.Repeat(request, 8)) // the kernel's buffers take the first few responses
		}
		if conn := g.dial(6+i%3, p.http); conn != nil {
			fmt.Fprintf(conn, "PUT /v1/nodes%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%*s", largePath(0), largeValue, largeValue-1, "")
			g.uploads[p] = append(g.uploads[p], conn)
		}
	}
	g.t.Logf("%s: %d streams, %d WebSocket and %d ZooKeeper watches with paths of %d bytes", p.name, streams, watches,
		zooKeeperWatches, len(g.path(0)))
	if streams == 0 || watches == 0 || zooKeeperWatches == 0 {
		g.t.Error("a client got nothing, so the test shows too little")
	}
}

// finishUploads completes all uploads at the same moment.
func (g *greed) finishUploads(p *process) {
	for _, conn := range g.uploads[p] {
		conn.SetDeadline(time.Time{})
		io.WriteString(conn, " ")
	}
}

func (g *greed) path(i int) string { return fmt.Sprintf("/watched/%07d%s", i, g.suffix) }

// ask sends a request whose response nobody reads.
func (g *greed) ask(p *process, target string) {
	if conn := g.dial(0, p.http); conn != nil {
		fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n", target)
	}
}

// askForBackup begins a backup that nobody reads. The member refuses it unless it has ended the previous one.
func (g *greed) askForBackup(p *process) {
	if conn, err := net.Dial("unix", filepath.Join(p.dir, "admin.sock")); err == nil {
		io.WriteString(g.keep(conn), "GET /v1/cluster/backup HTTP/1.1\r\nHost: localhost\r\n\r\n")
	}
}

// begins reports whether a request is accepted. It doesn't read the body.
func (g *greed) begins(p *process, client int, target, accept string) bool {
	conn := g.dial(client, p.http)
	if conn == nil {
		return false
	}
	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: localhost\r\nAccept: %s\r\n\r\n", target, accept)
	r, err := http.ReadResponse(bufio.NewReaderSize(conn, 512), nil)
	return err == nil && r.StatusCode == http.StatusOK
}

func (g *greed) openStreams(p *process, client int) (n int) {
	for g.begins(p, client, "/v1/watch"+g.path(n)+"?consistency=eventual", "text/event-stream") {
		n++
	}
	return n
}

func (g *greed) watchByWebSocket(p *process, client int) (n int) {
	for {
		conn := g.dial(client, p.http)
		if conn == nil {
			return n
		}
		ws, _, err := (&websocket.Dialer{NetDial: func(_, _ string) (net.Conn, error) { return conn, nil }}).Dial("ws://"+p.http+"/v1/ws", nil)
		if err != nil {
			return n
		}
		ws.WriteMessage(websocket.TextMessage, []byte(`{"id":1,"op":"hello"}`))
		ws.ReadMessage()
		const batch, perConn = 50, 5000
		for id := 2; id < perConn; id += batch {
			for i := range batch {
				ws.WriteJSON(map[string]any{"id": id + i, "op": "watch", "path": g.path(n + i), "consistency": "eventual"})
			}
			for answered := 0; answered < batch; {
				var reply struct {
					ID    int
					Error any
				}
				if ws.ReadJSON(&reply) != nil || reply.Error != nil {
					go discard(ws)
					return n
				}
				if reply.ID != 0 {
					answered++
					n++
				}
			}
		}
		go discard(ws)
	}
}

// discard reads a connection, which answers its pings.
func discard(ws *websocket.Conn) {
	ws.SetReadDeadline(time.Time{})
	ws.NetConn().SetWriteDeadline(time.Time{})
	for err := error(nil); err == nil; {
		_, _, err = ws.NextReader()
	}
}

// watchByZooKeeper uses many connections, because the one that exceeds the share is closed. Each also leaves a large value unread.
func (g *greed) watchByZooKeeper(p *process, client int) (n int) {
	perConn := max(1, 400_000/(len(g.path(0))+100))
	for {
		conn := g.dial(client, p.flags[slices.Index(p.flags, "--zk-listen")+1])
		if conn == nil {
			return n
		}
		c, err := zkclient.Connect(conn, withoutPings)
		if err != nil {
			return n
		}
		paths := make([]string, perConn)
		for i := range paths {
			paths[i] = g.path(n + i)
		}
		none := func(b []byte) []byte { return jute.AppendStrings(b, nil) }
		if _, _, err := c.Call(jute.OpSetWatches, none(jute.AppendStrings(none(make([]byte, 8)), paths))); err != nil {
			return n
		}
		n += perConn
		c.Send(jute.OpGetData, jute.AppendBool(jute.AppendString(nil, largePath(n%g.large)), false))
		c.Flush()
		go func() { // slowly enough to keep the value, and fast enough not to count as stalled
			conn.SetReadDeadline(time.Time{})
			for err := error(nil); err == nil; time.Sleep(time.Second) {
				_, err = io.CopyN(io.Discard, conn, 8<<10)
			}
		}()
	}
}
