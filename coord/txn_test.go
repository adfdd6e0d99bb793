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

// The checks that guard Else must not show in results and positions.
func TestTxnFencedElse(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx := w.Context()
		held := clustertest.Must(lock.New(w.Session(), "nightly").Lock(ctx))
		fenced := coord.Fenced(held.Token())
		otherwise := func() *coord.Txn { return w.Client.Txn().Check("/missing").Set("/missing", nil, fenced).Else() }
		fails := func(x *coord.Txn, want error, index int32) {
			t.Helper()
			_, err := x.Commit(ctx)
			if e, _ := errors.AsType[*coord.Error](err); !errors.Is(err, want) || e.Index != index {
				t.Errorf("Commit returns %#v; want %v at the index %d", e, want, index)
			}
		}

		res := clustertest.Must(otherwise().Create("/a", nil, fenced).Commit(ctx))
		if !res.Else || len(res.Results) != 1 || res.Results[0].Path != "/a" {
			t.Errorf("Commit returns %+v; want only the result of Create", res)
		}
		fails(otherwise().Get("/a").Create("/a", nil), coord.ErrNodeExists, 3)

		if err := held.Unlock(ctx); err != nil {
			t.Fatal(err)
		}
		fails(otherwise().Delete("/a"), coord.ErrStaleToken, 1)

		for name, x := range map[string]*coord.Txn{
			"an Else that only reads": otherwise().Get("/a"),
			"a token as a check":      w.Client.Txn().Fenced(held.Token()).Delete("/a").Else().Create("/lost", nil),
		} {
			if res, err := x.Commit(ctx); err != nil || !res.Else {
				t.Errorf("with %s, Commit returns %+v, %v; want the result of Else", name, res, err)
			}
		}
	})
}

func TestUpdateWithKeyAfterConflict(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx := w.Context()
		clustertest.Must(w.Client.Create(ctx, "/a", nil))
		add := func(n *coord.Node) ([]byte, error) {
			if n.Stat.Version == 0 {
				clustertest.Must(w.Client.Set(ctx, "/a", []byte("theirs")))
			}
			return append(n.Data, " mine"...), nil
		}

		_, first := w.Client.Update(ctx, "/a", add, coord.IdempotencyKey("k"))
		_, second := w.Client.Update(ctx, "/a", add, coord.IdempotencyKey("k"))

		got := string(clustertest.Must(w.Client.Get(ctx, "/a")).Data)
		if first != nil || !errors.Is(second, coord.ErrKeyMismatch) || got != "theirs mine" {
			t.Errorf("two calls of Update return %v and %v, and leave %q; want one success", first, second, got)
		}
	})
}
