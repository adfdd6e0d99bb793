package whole

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/queue"
)

// smallMaxData is the option of a storm in which a backlog fills the cluster.
const smallMaxData = "--max-data=2MiB"

// startBacklog lets a producer whose workers are down fill a small max-data or a small quota, at some time during the storm. The
// result starts the workers after the last fault, and demands that writes resume.
func (w *world) startBacklog(within time.Duration) (workOff func()) {
	itemBytes, refusal := 50_000, coord.ErrNoSpace
	switch {
	case slices.Contains(w.options, smallMaxData):
		w.Filled.Store(true)
	case w.backlogQuota > 0:
		itemBytes, refusal = 100, coord.ErrQuotaExceeded
		w.mustRequest(w.members[0], "PUT", "/v1/nodes/queues/backlog?parents", "")
		w.mustRequest(w.members[0], "PUT", "/v1/nodes/queues/backlog?quota", fmt.Sprintf(`{"hard_count":%d}`, w.backlogQuota))
	default:
		return func() {}
	}
	q := queue.New(w.client(w.Machines), "backlog")
	push := func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, attemptTime)
		defer cancel()
		_, err := q.Push(ctx, make([]byte, itemBytes))
		return err
	}
	calm := w.between(0, within/2)
	stop := w.background(func(ctx context.Context) {
		for pause := calm; sleep(ctx, pause); {
			pause = 10 * time.Millisecond
			if err := push(ctx); errors.Is(err, refusal) {
				w.count(fmt.Sprint("pushes refused with ", refusal))
				pause = time.Second
			} else {
				w.Worked(err)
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
