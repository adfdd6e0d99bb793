package zk

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/base/memnet"
)

type failingListener struct{ *memnet.Listener }

func (failingListener) Accept() (net.Conn, error) { return nil, errors.New("too many open files") }

// endingContext is a context in the middle of its cancellation: it has its error, but hasn't
// started the functions of context.AfterFunc.
type endingContext struct{ context.Context }

func (endingContext) Err() error { return context.Canceled }

func TestServeClosesListenerBeforeItReturns(t *testing.T) {
	run(t, nil, func(w *world) {
		ln := failingListener{memnet.Listen(nil)}
		w.server.Serve(endingContext{context.Background()}, ln, nil)

		if !ln.Closed() {
			w.Error("Serve has returned, and its listener is open")
		}

		// In virtual time. The test fails if the goroutine that accepts outlives its pause.
		time.Sleep(time.Second)
	})
}
