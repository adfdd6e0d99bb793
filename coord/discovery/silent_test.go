package discovery_test

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/coord/internal/clustertest"
)

// TestSilentInstance: if an instance drops connection attempts, requests go to another one. If it accepts a request and
// doesn't answer, that request isn't repeated, and the next ones avoid the instance.
func TestSilentInstance(t *testing.T) {
	for _, accepts := range []bool{false, true} {
		clustertest.Run(t, 1, func(w *clustertest.World) {
			s := w.Session()
			for port := range 2 {
				clustertest.Must(discovery.Register(w.Context(), s, discovery.Instance{Service: "web", Address: "127.0.0.1", Port: 1 + port}))
			}
			base := &http.Transport{DialContext: func(_ context.Context, _, addr string) (net.Conn, error) {
				silent := addr == "127.0.0.1:1"
				if silent && !accepts {
					<-w.Context().Done()
					return nil, context.Canceled
				}
				here, there := net.Pipe()
				go func() {
					defer there.Close()
					if req, err := http.ReadRequest(bufio.NewReader(there)); err == nil && !silent {
						body, _ := io.ReadAll(req.Body)
						io.WriteString(there, "HTTP/1.0 200 OK\r\n\r\n"+string(body))
						return
					}
					io.Copy(io.Discard, there)
				}()
				return here, nil
			}}
			b := discovery.NewBalancer(w.Client, "web")
			defer b.Close()
			client, failures := &http.Client{Transport: b.Transport(base), Timeout: time.Second}, 0
			for range 6 {
				res, err := client.Post("http://web/", "text/plain", strings.NewReader("hello"))
				if err != nil {
					failures++
					continue
				}
				if body, err := io.ReadAll(res.Body); string(body) != "hello" {
					t.Errorf("the response is %q, %v", body, err)
				}
				res.Body.Close()
			}
			if want := map[bool]int{true: 1}[accepts]; failures != want {
				t.Errorf("it accepts connections: %v; %d requests failed, not %d", accepts, failures, want)
			}
		})
	}
}
