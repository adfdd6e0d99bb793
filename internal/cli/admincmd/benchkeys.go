package admincmd

import (
	"context"
	"errors"
	"time"

	"github.com/coord-kv/coord/coord"
)

// Limits of a transaction that creates or deletes keys. They are far below those of a cluster, so that other requests needn't
// wait long.
const (
	batchKeys  = 1000
	batchBytes = 1 << 20
)

// fill creates the nodes that are read or written.
func (b *bench) fill(ctx context.Context) (err error) {
	b.filled, err = b.eachKey(ctx, "creating", b.keys, func(t *coord.Txn, key string) { t.Create(key, b.value) })
	return err
}

// cleanUp deletes the nodes of the benchmark, also after an interrupt.
func (b *bench) cleanUp() {
	_, err := b.eachKey(context.Background(), "deleting", b.filled, func(t *coord.Txn, key string) { t.Delete(key) })
	ctx, cancel := context.WithTimeout(context.Background(), b.Timeout)
	defer cancel()
	if err == nil || errors.Is(err, coord.ErrNoNode) {
		err = b.control.Delete(ctx, b.dir, coord.Recursive())
		b.control.Delete(ctx, "/coord-bench") // unless another one is running
	}
	if err != nil {
		b.Note("couldn't delete %s: %v; see: %s", b.dir, err, b.Advise("rm -R", b.dir))
	}
}

// eachKey executes an operation for each of the first n keys, in transactions, and prints the progress every second. It
// returns the number of keys that are done.
func (b *bench) eachKey(ctx context.Context, doing string, n int, add func(*coord.Txn, string)) (done int, err error) {
	batch, noted := min(batchKeys, batchBytes/(b.size+1)+1), time.Now()
	for done < n {
		t, end := b.control.Txn(), min(done+batch, n)
		for i := done; i < end; i++ {
			add(t, b.key(i))
		}
		limited, cancel := context.WithTimeout(ctx, b.Timeout)
		_, err = t.Commit(limited)
		cancel()
		switch {
		case errors.Is(err, coord.ErrTooLarge) && batch > 1: // the cluster has lower limits than the default
			batch /= 2
		case err != nil:
			return done, err
		default:
			done = end
		}
		if time.Since(noted) >= time.Second {
			b.Note("%s the nodes: %d of %d", doing, done, n)
			noted = time.Now()
		}
	}
	return done, nil
}
