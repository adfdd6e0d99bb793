package api

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/base/memnet"
	"github.com/coord-kv/coord/internal/frontend"
)

// closeIdleWhenFull returns how many connections a full member closes.
func (b *bubble) closeIdleWhenFull() int64 {
	synctest.Wait()
	f := b.s.frontend
	defer fillUp(f.Conns)()

	before := f.Conns.Usage().Used
	f.CloseIdle()
	synctest.Wait()
	return before - f.Conns.Usage().Used
}

func TestFullMemberClosesIdleConnections(t *testing.T) {
	cert, _ := selfSigned(t)
	for name, url := range map[string]string{
		"fast path": "http://localhost/v1/nodes/", "net/http": "http://localhost/v1/locks",
		"TLS": "https://localhost/v1/nodes/", "HTTP/2": "https://localhost/v1/nodes/",
	} {
		inBubble(t, Limits{}, func(b *bubble) {
			ln := b.pipes
			if strings.HasPrefix(url, "https") {
				ln = memnet.Listen(&net.UnixAddr{Name: "tls"})
				go b.s.ServeTLS(b.Context(), ln, &tls.Config{Certificates: []tls.Certificate{cert}})
			}
			client := &http.Client{Transport: &http.Transport{
				DialContext:       func(context.Context, string, string) (net.Conn, error) { return ln.Dial() },
				ForceAttemptHTTP2: name == "HTTP/2", TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
			}}
			defer client.CloseIdleConnections()

			get := func(url string) {
				r, err := client.Get(url)
				if err != nil || r.StatusCode != http.StatusOK || (r.ProtoMajor == 2) != (name == "HTTP/2") {
					t.Errorf("%s: got %v and %v", name, r, err)
					return
				}
				io.Copy(io.Discard, r.Body)
			}
			after := func(d time.Duration, want int64) {
				time.Sleep(d)
				b.s.frontend.CloseIdle() // with room
				if got := b.closeIdleWhenFull(); got != want {
					t.Errorf("%s: closed %d connections after %s, want %d", name, got, d, want)
				}
			}

			for range 2 {
				get(url)
				after(9*time.Second, 0)
			}
			after(2*time.Second, 1)

			get(url)
			host, _, _ := strings.Cut(url, "/v1")
			go get(host + "/v1/watch/a?wait=20s")
			after(15*time.Second, 0)
			after(16*time.Second, 1)
		})
	}
}

func TestFullMemberKeepsConnectionsInUse(t *testing.T) {
	inBubble(t, Limits{HeaderTimeout: 15 * time.Second}, func(b *bubble) {
		open := func(text string) net.Conn {
			conn := b.connect()
			go io.Copy(io.Discard, conn)
			io.WriteString(conn, text)
			synctest.Wait()
			return conn
		}
		first, stream := onWire("GET /v1/locks"), onWire("GET /v1/watch/a\nAccept: text/event-stream")
		for _, text := range []string{
			stream, first + stream, onWire("POST /v1/locks/a?hold&ttl=1h"), onWire("POST /v1/locks/a?wait=1m&ttl=1h"),
			first + onWire("PUT /v1/nodes/a\nContent-Length: 9\n\npart"),
		} {
			defer open(text).Close()
		}
		defer b.burstSocket().Close()

		slow := []net.Conn{open(first), open(onWire("GET /v1/nodes/"))}
		time.Sleep(7 * time.Second)
		for _, conn := range slow {
			defer conn.Close()
			io.WriteString(conn, "GET /v1/nod")
		}

		time.Sleep(frontend.MinIdle + time.Second)
		if closed, left := b.closeIdleWhenFull(), b.s.frontend.Conns.Usage().Used; closed != 0 || left != 8 {
			t.Errorf("closed %d connections and left %d, want all 8 left", closed, left)
		}
	})
}
