package peer

import (
	"context"
	"net"
	"testing"

	"github.com/coord-kv/coord/internal/base/memnet"
)

// stoppingListener cancels the context of Serve during Accept, and still returns a connection.
type stoppingListener struct {
	*memnet.Listener
	stop context.CancelFunc
}

func (l stoppingListener) Accept() (net.Conn, error) {
	conn, _ := net.Pipe()
	l.stop()
	return conn, nil
}

func TestServeClosesListenerBeforeItReturns(t *testing.T) {
	n, err := New(config(1, 1, 2))
	if err != nil {
		t.Fatal(err)
	}

	ctx, stop := context.WithCancel(t.Context())
	ln := stoppingListener{memnet.Listen(nil), stop}
	check(t, n.Serve(ctx, ln))

	if !ln.Closed() {
		t.Error("Serve has returned, and its listener is open")
	}
}
