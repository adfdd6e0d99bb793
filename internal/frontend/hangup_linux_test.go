package frontend

import (
	"io"
	"net"
	"runtime"
	"testing"

	"github.com/coord-kv/coord/internal/base/socket"
)

// TestAbandonedHandshake: what a client has sent before it hung up is served, except for a TLS handshake.
func TestAbandonedHandshake(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := &Listener{Listener: ln, Conns: newPool(10)}
	defer l.Close()
	for sent, want := range map[string]string{"ruok": "ruok", "\x16\x03\x01": ""} {
		client, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		io.WriteString(client, sent)
		c, err := l.Accept()
		if err != nil || socket.HungUp(c) {
			t.Fatal("no open connection:", err)
		}
		client.Close()
		for !socket.HungUp(c) {
			runtime.Gosched()
		}
		if got, _ := io.ReadAll(c); string(got) != want {
			t.Errorf("sent %q, and read %q", sent, got)
		}
		c.Close()
	}
}
