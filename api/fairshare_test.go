package api

import (
	"io"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/front/frontend"
	"github.com/coord-kv/coord/test/testenv"
)

// fillUp lets other clients take everything of a pool until empty is called.
func fillUp(p *frontend.Pool) (empty func()) {
	held := make(map[frontend.Client]int64)
	for i := byte(1); p.Share() > 0; i++ {
		client, n := frontend.ClientAt(netip.AddrFrom4([4]byte{192, 0, 2, i})), p.Share()
		if p.TryTake(client, n) {
			held[client] = n
		}
	}
	return func() {
		for c, n := range held {
			p.Give(c, n)
		}
	}
}

// TestReadiness: a member isn't ready if a new client couldn't be served, and is again when it could.
func TestReadiness(t *testing.T) {
	f := newFixture(t)
	for _, p := range []*frontend.Pool{f.s.frontend.Requests, f.s.frontend.Uploads, f.s.frontend.Bodies} {
		empty := fillUp(p)
		if r := f.send("GET", "/readyz", ""); r.StatusCode != 503 || !strings.Contains(string(r.body), "[-] serving: no more "+p.Unit) {
			t.Errorf("without %s: %s %s", p.Unit, r.Status, r.body)
		}
		f.must("GET", "/livez", "")
		empty()
		f.must("GET", "/readyz", "")
	}
}

// TestUnwantedBody: a response doesn't wait for a body that nobody will read.
func TestUnwantedBody(t *testing.T) {
	testenv.Long(t)
	f := newFixture(t, func(c *Config) { c.Limits.BodyTimeout = wsPatience })
	for request, want := range map[string]int{
		"PUT /v1/nodes/a HTTP/1.1\r\nHost: evil.example.com": 421, "GET /v1/nodes/ HTTP/1.1\r\nHost: localhost": 400,
		"PUT /v1/nonsense HTTP/1.1\r\nHost: localhost": 404,
	} {
		if got := f.raw(request + "\r\nContent-Length: 100\r\n\r\n"); got != want {
			t.Errorf("%s: %d", firstLine(request), got)
		}
	}
}

// TestSilentUploads: a client whose uploads have stalled doesn't block the uploads of others.
func TestSilentUploads(t *testing.T) {
	testenv.Long(t)
	testenv.NeedLoopbackRange(t)
	f := newFixture(t, func(c *Config) { c.Limits.Requests, c.Limits.BodyTimeout = 4, wsPatience })
	upload := func(from string) net.Conn {
		d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
		conn, err := d.Dial("tcp", f.addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		io.WriteString(conn, "PUT /v1/nodes/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 3\r\n\r\n")
		return conn
	}
	for range 10 {
		upload("127.0.0.2")
	}
	eventually(t, "uploads", func() bool { return f.s.frontend.Uploads.Usage().Used == 4 })
	f.must("PUT", "/v1/nodes/a", "abc")
	conn := upload("127.0.0.2")
	answer := make([]byte, 1000)
	n, _ := conn.Read(answer)
	if text := string(answer[:n]); !strings.HasPrefix(text, "HTTP/1.1 429 ") || !strings.Contains(text, "Retry-After: 1\r\n") ||
		!strings.Contains(text, "127.0.0.2 has used up its share of "+strconv.Itoa(4)) {
		t.Errorf("the client that has too many got %s", text)
	}
}
