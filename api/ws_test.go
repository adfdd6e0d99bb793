package api

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/api/ws"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/scenariofile"
)

// TestWebSocketScenarios runs conversations in JSON. Each shows the messages that are sent and the responses, up to that
// of a final ping. There are these commands, in addition to those of TestScenarios:
//
//	connect a                        open the connection a
//	send a                           send the messages, one per line, and wait for each response
//	request a                        send the messages without waiting
//	read a n                         read the next n messages
//	events a n                       read the next n events, in any number of messages
//	closed a                         read until the connection is closed, and show the close code
//
// In messages, $SECRET and $SESSION are replaced by the latest ones that any connection got.
func TestWebSocketScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata/ws", func(t *testing.T, path string) {
		f := newFixture(t, func(c *Config) {
			c.Limits.Bookmark = time.Hour
			c.Limits.ConnWatches = 3
			c.Super = frontend.Digest("root", "toor")
		})
		w := &wsScenario{fixture: f, conns: map[string]*websocket.Conn{}}
		scenariofile.Run(t, path, w.command)
	})
}

type wsScenario struct {
	*fixture
	conns           map[string]*websocket.Conn
	secret, session string
}

func (w *wsScenario) command(t *testing.T, d *datadriven.TestData) string {
	if d.Cmd == "connect" {
		w.conns[d.CmdArgs[0].Key] = w.dial(wsJSON)
		return ""
	}
	if !slices.Contains([]string{"send", "request", "read", "events", "closed"}, d.Cmd) {
		return w.fixture.command(t, d)
	}
	var out strings.Builder
	conn := w.conns[d.CmdArgs[0].Key]
	if conn == nil {
		d.Fatalf(t, "no connection %s", d.CmdArgs[0].Key)
	}
	switch d.Cmd {
	case "send", "request":
		for line := range strings.Lines(d.Input) {
			line = strings.NewReplacer("$SECRET", w.secret, "$SESSION", w.session).Replace(strings.TrimSpace(line))
			if err := conn.WriteMessage(websocket.TextMessage, []byte(line)); err != nil {
				d.Fatalf(t, "%v", err)
			}
			if d.Cmd == "send" {
				out.WriteString(w.next(t, d, conn))
			}
		}
	case "read":
		var n int
		fmt.Sscan(d.CmdArgs[1].Key, &n)
		for range n {
			out.WriteString(w.next(t, d, conn))
		}
	case "events":
		var n int
		fmt.Sscan(d.CmdArgs[1].Key, &n)
		for n > 0 {
			var m struct{ Events []json.RawMessage }
			if err := json.Unmarshal([]byte(w.next(t, d, conn)), &m); err != nil || len(m.Events) == 0 {
				d.Fatalf(t, "%v, %+v", err, m)
			}
			for _, e := range m.Events {
				fmt.Fprintf(&out, "%s\n", e)
			}
			n -= len(m.Events)
		}
	case "closed":
		for {
			conn.SetReadDeadline(time.Now().Add(wsPatience))
			_, p, err := conn.ReadMessage()
			if err != nil {
				fmt.Fprintf(&out, "%v\n", err)
				break
			}
			out.WriteString(w.mask(string(p)))
		}
	}
	return out.String()
}

// wsJSON is ws.JSON, for tests that have a variable ws.
const wsJSON = ws.JSON

// wsPatience is the maximum time for each step, longer than everything that is tested.
const wsPatience = 10 * time.Minute

func (w *wsScenario) next(t *testing.T, d *datadriven.TestData, conn *websocket.Conn) string {
	t.Helper()
	conn.SetReadDeadline(time.Now().Add(wsPatience))
	_, p, err := conn.ReadMessage()
	if err != nil {
		d.Fatalf(t, "%v", err)
	}
	return w.mask(string(p))
}

var (
	shownSecret  = regexp.MustCompile(`"secret":"([A-Za-z0-9_-]{22})"`)
	shownSession = regexp.MustCompile(`"session":"(s-[0-9a-f]+)"`)
	shownOldest  = regexp.MustCompile(`"oldest":"\d+"`) // changes with the clock
	wsDull       = regexp.MustCompile(`"(type|title|status|instance|zk_code|leader|hint|retryable|outcome|retry_after)":("(\\.|[^"\\])*"|[a-z0-9-]+),?`)
)

// mask shortens a message for the scenarios: it removes stats, and fields of problems that follow from the code.
func (w *wsScenario) mask(p string) string {
	if m := shownSecret.FindStringSubmatch(p); m != nil {
		w.secret = m[1]
		p = strings.Replace(p, m[1], "…", 1)
	}
	if m := shownSession.FindStringSubmatch(p); m != nil {
		w.session = m[1]
	}
	if before, after, ok := strings.Cut(p, `{"type":"urn:`); ok {
		p = before + wsDull.ReplaceAllString(`{"type":"urn:`+after, "")
	}
	p = shownOldest.ReplaceAllString(strings.ReplaceAll(p, ",}", "}"), `"oldest":"…"`)
	for _, m := range masks[1:] {
		p = m.re.ReplaceAllString(p, m.to)
	}
	return p + "\n"
}

// dial opens a connection with this subprotocol.
func (f *fixture) dial(subprotocol string, headers ...string) *websocket.Conn {
	f.t.Helper()
	h := http.Header{}
	for i := 0; i+1 < len(headers); i += 2 {
		h.Set(headers[i], headers[i+1])
	}
	d := websocket.Dialer{Subprotocols: []string{subprotocol}, HandshakeTimeout: wsPatience}
	d.NetDial = func(string, string) (net.Conn, error) { return f.connect() }
	conn, _, err := d.Dial("ws://"+f.addr+"/v1/ws", h)
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { conn.Close() })
	return conn
}

// binConn is a client that uses the binary format.
type binConn struct {
	t       testing.TB
	ws      *websocket.Conn
	decoder *frame.Decoder
}

func (f *fixture) dialBin() *binConn {
	return &binConn{t: f.t, ws: f.dial(frame.Subprotocol)}
}

// send sends frames in one message.
func (b *binConn) send(frames ...frame.Frame) {
	b.t.Helper()
	var p []byte
	for _, f := range frames {
		p = frame.Append(p, f)
	}
	b.ws.SetWriteDeadline(time.Now().Add(wsPatience))
	if err := b.ws.WriteMessage(websocket.BinaryMessage, p); err != nil {
		b.t.Fatal(err)
	}
}

// read returns the next frame, or the error that ended the connection.
func (b *binConn) read() (frame.Frame, error) {
	for {
		if b.decoder != nil {
			if f, err := b.decoder.Next(); err == nil {
				return f, nil
			}
		}
		b.ws.SetReadDeadline(time.Now().Add(wsPatience))
		_, p, err := b.ws.ReadMessage()
		if err != nil {
			return nil, err
		}
		b.decoder = frame.FromServer(p)
	}
}

// next returns the next frame, which must be an F.
func next[F frame.Frame](b *binConn) F {
	b.t.Helper()
	f, err := b.read()
	if err != nil {
		b.t.Fatal(err)
	}
	x, ok := f.(F)
	if !ok {
		b.t.Fatalf("a %s came: %+v", f.Kind(), f)
	}
	return x
}

// open sends hello and opens a session.
func (b *binConn) open() *frame.Welcome {
	b.t.Helper()
	b.send(&frame.Hello{ID: 1, Open: &frame.Open{Secret: []byte(binSecret), TTL: binTTL}})
	return next[*frame.Welcome](b)
}

const (
	binSecret = "0123456789abcdef"
	binTTL    = 2 * time.Minute // longer than any pause of the machine
)

// plain sends hello without a session.
func (b *binConn) plain() *frame.Welcome {
	b.t.Helper()
	b.send(&frame.Hello{ID: 1})
	return next[*frame.Welcome](b)
}

// closed reads until the connection has ended, and returns the close code.
func (b *binConn) closed() int {
	b.t.Helper()
	for {
		if _, err := b.read(); err != nil {
			if e, ok := err.(*websocket.CloseError); ok {
				return e.Code
			}
			b.t.Fatal(err)
		}
	}
}

func put(path, data string) op.Op {
	return &op.Create{Path: path, Data: []byte(data), Replace: true, Parents: true}
}

// wsOver does the WebSocket handshake on a connection.
func wsOver(conn net.Conn, subprotocol string) (*websocket.Conn, error) {
	d := websocket.Dialer{
		NetDial:      func(string, string) (net.Conn, error) { return conn, nil },
		Subprotocols: []string{subprotocol},
	}
	ws, _, err := d.Dial("ws://localhost/v1/ws", nil)
	return ws, err
}
