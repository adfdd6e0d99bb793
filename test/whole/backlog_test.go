package whole

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/queue"
)

// smallMaxData is the option of a storm in which a backlog fills the cluster. Quotas have only the table of full_test.go, because
// the model of test/check has none.
const smallMaxData = "--max-data=2MiB"

// startBacklog lets a producer whose workers are down fill a cluster with a small limit, at some time during the storm. The
// result starts the workers after the last fault, and demands that writes resume.
func (w *world) startBacklog(within time.Duration) (workOff func()) {
	if !slices.Contains(w.options, smallMaxData) {
		return func() {}
	}
	w.Filled.Store(true)
	q := queue.New(w.client(w.Machines), "backlog")
	push := func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, attemptTime)
		defer cancel()
		_, err := q.Push(ctx, make([]byte, 50_000))
		return err
	}
	calm := w.between(0, within/2)
	stop := w.background(func(ctx context.Context) {
		for pause := calm; sleep(ctx, pause); {
			pause = 10 * time.Millisecond
			if err := push(ctx); !w.Worked(err) && errors.Is(err, coord.ErrNoSpace) {
				w.count("pushes that a limit refused")
				pause = time.Second
			}
		}
	})
	return func() {
		stop()
		w.heal()
		w.Settle()
		w.keep("queue.Keep", func(ctx context.Context, k *coord.Keeper) error {
			return queue.Keep(ctx, k, "backlog", func(context.Context, *queue.Item) error { return nil })
		})
		w.within(resumeTime, "a worker has emptied the backlog, and writes resume", func() bool {
			info, err := q.Info(w.Context())
			return (errors.Is(err, coord.ErrNoNode) || (err == nil && info.Len == 0)) && push(w.Context()) == nil
		})
	}
}
