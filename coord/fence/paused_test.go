package fence_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/coord/fence"
)

// pipes is a listener whose connections work in virtual time.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	if c, ok := <-p; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (p pipes) Close() error { close(p); return nil }
func (pipes) Addr() net.Addr { return &net.TCPAddr{} }

// send opens a connection, and sends a request up to the given part of its body, which has four bytes.
func (p pipes) send(token, body string) net.Conn {
	client, server := net.Pipe()
	p <- server
	fmt.Fprintf(client, "PUT / HTTP/1.1\r\nHost: a\r\n%s: %s\r\nContent-Length: 4\r\n\r\n%s", fence.Header, token, body)
	return client
}

// TestPausedClient: a former holder that stops sending its request, or reading its response, doesn't block its successor.
func TestPausedClient(t *testing.T) {
	for _, body := range []string{"da", "data"} {
		synctest.Test(t, func(t *testing.T) {
			server := &http.Server{Handler: fence.New("nightly", new(fence.Memory)).Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				io.Copy(io.Discard, r.Body)
				w.Write(make([]byte, 64<<10))
			}))}
			listener := make(pipes)
			go server.Serve(listener)
			defer time.Sleep(time.Minute) // virtual; the server lingers after it has closed a connection
			defer server.Close()
			defer listener.send("nightly=1", body).Close()
			synctest.Wait()
			next := listener.send("nightly=2", "data")
			defer next.Close()
			next.SetReadDeadline(time.Now().Add(time.Hour))
			if res, err := http.ReadResponse(bufio.NewReader(next), nil); err != nil || res.StatusCode != http.StatusOK {
				t.Errorf("after the old holder has sent %q, the new one gets %v, %v; want 200", body, res, err)
			}
		})
	}
}
