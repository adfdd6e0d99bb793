package api

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/base/memnet"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/test/testenv"
)

// fillUp lets other clients take everything of a pool until empty is called.
func fillUp(p *frontend.Pool) (empty func()) {
	held := make(map[frontend.Client]int64)
	for i, n := byte(1), p.Total; n > 0; i++ {
		client := frontend.ClientAt(netip.AddrFrom4([4]byte{192, 0, 2, i}))
		if p.TryTake(client, n) {
			held[client] = n
		} else {
			n /= 2
		}
	}
	return func() {
		for c, n := range held {
			p.Give(c, n)
		}
	}
}

func (f *fixture) hasNoConns() bool {
	return metric(f.t, f.s, `coord_connections{transport="http"}`) == 0
}

// TestVitalRequestsPassLimits: whichever pool other clients have filled, probes, keep-alives, releases and the operator get through.
// Each request has a new connection.
func TestVitalRequestsPassLimits(t *testing.T) {
	f := newFixture(t)
	pools := f.s.frontend
	f.must("PUT", "/v1/nodes/team", "")
	for name, fill := range map[string]func() (empty func()){
		"requests":    func() func() { return fillUp(pools.Requests) },
		"uploads":     func() func() { return fillUp(pools.Uploads) },
		"bodies":      func() func() { return fillUp(pools.Bodies) },
		"connections": func() func() { return fillUp(pools.Conns) },
		"memory":      func() func() { return fillWithConns(pools) },
	} {
		lease := f.leaseOf()
		f.must("POST", "/v1/locks/"+name, "", lease...)
		eventually(t, "the end of all connections", f.hasNoConns) // also of those in spare places, whose requests count
		empty := fill()
		if r := f.send("PUT", "/v1/nodes/a", "x"); r.code() != "overloaded" {
			t.Errorf("without %s, a write got %s %s", name, r.Status, r.body)
		}
		f.must("PUT", "/v1/nodes/team?quota", `{"hard_count":10}`)
		for _, path := range []string{"/livez", "/readyz", "/metrics", "/v1/cluster", "/v1/sessions", "/v1/quotas", "/v1/nodes/team?quota"} {
			f.must("GET", path, "")
		}
		f.must("DELETE", "/v1/nodes/team?quota", "")
		f.must("POST", "/v1/cluster/level", "")
		f.must("PUT", "/v1/cluster/limits", `{"session_max":"1h"}`)
		f.must("PUT", "/v1/leases/"+strings.TrimPrefix(lease[0], "Coord-Session: ")+"/keepalive", "", lease[1])
		f.must("DELETE", "/v1/locks/"+name, "", lease...)
		empty()
	}
}

// TestSparePlaceAndVariants: at the limit of connections, the route that the query selects decides
// whether a request passes.
func TestSparePlaceAndVariants(t *testing.T) {
	f := newFixture(t)
	defer fillUp(f.s.frontend.Conns)()
	for _, target := range []string{"/v1/nodes/", "/v1/nodes/?quota=false", "/v1/nodes/?children", "/v1/nodes/?quota&%"} {
		if r := f.send("GET", target, ""); r.code() != "overloaded" {
			t.Errorf("GET %s got %s %s, want overloaded", target, r.Status, r.body)
		}
	}
}

// TestLeaveBarrierInSparePlace: a participant that can't leave would keep all others waiting.
func TestLeaveBarrierInSparePlace(t *testing.T) {
	f := newFixture(t)
	lease := f.leaseOf()
	f.must("POST", "/v1/barriers/step/enter?count=1", "", lease...)
	eventually(t, "the end of all connections", func() bool { return f.s.frontend.Conns.Usage().Used == 0 })
	defer fillUp(f.s.frontend.Conns)()
	f.must("POST", "/v1/barriers/step/leave", "", lease...)
}

// TestVitalBodiesAreCounted: a client can't stall any number of bodies by sending them to a route
// that passes an overload.
func TestVitalBodiesAreCounted(t *testing.T) {
	f := newFixture(t)
	defer fillUp(f.s.frontend.Uploads)()
	defer fillUp(f.s.frontend.Vital)()
	if r := f.send("PUT", "/v1/cluster/limits", `{"session_max":"1h"}`); r.code() != "overloaded" {
		t.Errorf("a body beyond both limits got %s %s, want overloaded", r.Status, r.body)
	}
}

// TestSparePlaceWithTLS: at the limit of connections, a probe is answered, another request gets the reason, and neither keeps its place.
func TestSparePlaceWithTLS(t *testing.T) {
	f := newFixture(t)
	cert, roots := selfSigned(t)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go f.s.ServeTLS(t.Context(), ln, &tls.Config{Certificates: []tls.Certificate{cert}})
	defer fillUp(f.s.frontend.Conns)()
	for _, http2 := range []bool{false, true} {
		for path, want := range map[string]string{"/livez": "ok\n", "/v1/nodes/": "(option max-connections)", "/v1/ws": "(option max-connections)"} {
			// A new one, because the previous one may not have noticed yet that its connection has ended.
			client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: http2}}
			r, err := client.Get("https://" + ln.Addr().String() + path)
			if err != nil {
				t.Fatal(err)
			}
			body, _ := io.ReadAll(r.Body)
			r.Body.Close()
			if !strings.Contains(string(body), want) {
				t.Errorf("%s with %s got %s, want %q", path, r.Proto, body, want)
			}
			eventually(t, "the end of the connection", f.hasNoConns)
		}
	}
}

// fillWithConns fills the pool Memory, with the part that only connections get.
func fillWithConns(pools *frontend.Frontend) (empty func()) {
	pipes := memnet.Listen(&net.UnixAddr{Name: "pipe"})
	go pipes.Dial()
	conn, _ := (&frontend.Listener{Listener: pipes, Conns: pools.Conns}).Accept()
	conn.(*frontend.Conn).Resize(pools.Memory.Total)
	return func() { conn.Close() }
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
		!strings.Contains(text, "127.0.0.2 has reached its per-client limit of "+strconv.Itoa(4)) {
		t.Errorf("the client that has too many got %s", text)
	}
}
