package coord_test

import (
	"errors"
	"testing"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/coord/lock"
)

// TestTxnFenced: a transaction with a token is executed only while the lock is held.
func TestTxnFenced(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx := w.Context()
		held := clustertest.Must(lock.New(w.Session(), "nightly").Lock(ctx))
		clustertest.Must(w.Client.Txn().Fenced(held.Token()).Create("/a", []byte("held")).Commit(ctx))
		if err := held.Unlock(ctx); err != nil {
			t.Fatal(err)
		}
		if _, err := w.Client.Txn().Fenced(held.Token()).Set("/a", []byte("stale")).Commit(ctx); !errors.Is(err, coord.ErrStaleToken) {
			t.Errorf("with a stale token: %v", err)
		}
		if n := clustertest.Must(w.Client.Get(ctx, "/a")); string(n.Data) != "held" {
			t.Errorf("the node has %q", n.Data)
		}
	})
}

// TestTxnIdempotencyKey: a repeated transaction returns its first result, and a different one can't use the key.
func TestTxnIdempotencyKey(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		create := func(path string) (*coord.TxnResult, error) {
			return w.Client.Txn().IdempotencyKey("order-7").Create(path, nil).Commit(w.Context())
		}
		first := clustertest.Must(create("/a"))
		if again, err := create("/a"); err != nil || again.Zxid != first.Zxid {
			t.Errorf("first %+v, then %+v, %v", first, again, err)
		}
		if _, err := create("/b"); !errors.Is(err, coord.ErrKeyMismatch) {
			t.Errorf("another transaction with the key: %v", err)
		}
	})
}
