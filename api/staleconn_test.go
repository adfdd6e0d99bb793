package api

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/base/memnet"
	"github.com/coord-kv/coord/op"
)

// A stale member closes a connection after its 503 or 504, unless the connection is new. Other
// responses, and those of a current member, leave it open.
func TestStaleClosesConnection(t *testing.T) {
	const read, renewal = "GET /v1/nodes/", "PUT /v1/leases/s-1/keepalive"
	for _, test := range []struct {
		name, scheme, refused string
		http2                 bool
	}{
		{name: "fast path", scheme: "http", refused: read},
		{name: "net/http", scheme: "http", refused: "GET /v1/locks/x"},
		{name: "TLS", scheme: "https", refused: read},
		{name: "HTTP/2", scheme: "https", refused: read, http2: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			inBubble(t, Limits{}, func(b *bubble) {
				client, dials := b.countingClient(test.scheme == "https", test.http2)
				defer client.CloseIdleConnections()

				send := func(request string, status int, conn int32) {
					b.Helper()
					method, target, _ := strings.Cut(request, " ")
					req, _ := http.NewRequest(method, test.scheme+"://127.0.0.1"+target, nil)
					resp, err := client.Do(req)
					if err != nil {
						b.Fatal(err)
					}
					io.Copy(io.Discard, resp.Body)
					resp.Body.Close()
					synctest.Wait()

					if resp.StatusCode != status || dials.Load() != conn || (resp.ProtoMajor == 2) != test.http2 {
						b.Fatalf("%s: %s %d on connection %d; want %d on connection %d",
							request, resp.Proto, resp.StatusCode, dials.Load(), status, conn)
					}
				}

				send(read, 200, 1)
				time.Sleep(staleConnAge) // virtual time
				b.m.tell(func() { b.m.refuse = errCutOff })
				send(read, 503, 1)

				b.m.setStale(errCutOff)
				send(read+"?consistency=eventual", 200, 1)
				send(read+"none?consistency=eventual", 404, 1)
				send(test.refused, 503, 1) // a connection keeps its age when it leaves the fast path

				send(renewal, 503, 2)
				time.Sleep(staleRenewalAge)
				send(test.refused, 503, 2)
				send(renewal, 503, 2)

				b.m.tell(func() { b.m.refuse = op.Errorf(op.Timeout, "too late") })
				send(test.refused, 504, 3)
				time.Sleep(staleConnAge)
				send(test.refused, 504, 3)
				send(test.refused, 504, 4)
			})
		})
	}
}

// countingClient returns a client of the bubble's server, and the number of its dials.
func (b *bubble) countingClient(secure, http2 bool) (*http.Client, *atomic.Int32) {
	pipes, dials := b.pipes, new(atomic.Int32)
	transport := &http.Transport{ForceAttemptHTTP2: http2}
	if secure {
		cert, pool := selfSigned(b.T)
		transport.TLSClientConfig = &tls.Config{RootCAs: pool}
		pipes = memnet.Listen(&net.UnixAddr{Name: "secure"})

		var serving sync.WaitGroup
		serving.Go(func() { b.s.ServeTLS(b.Context(), pipes, &tls.Config{Certificates: []tls.Certificate{cert}}) })
		b.Cleanup(serving.Wait)
	}

	transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
		dials.Add(1)
		return pipes.Dial()
	}
	return &http.Client{Transport: transport}, dials
}
