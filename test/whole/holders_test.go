package whole

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/group"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/once"
	"github.com/coord-kv/coord/test/workload"
)

// holderTTL is the timeout of the sessions of recipes.
const holderTTL = 4 * time.Second

// attemptTime limits one attempt of a client of a recipe. It is enough to outlast an abandoned session.
const attemptTime = 15 * time.Second

// holderLog has the contexts of those who were granted something. In virtual time, no program is late, so a context that hasn't ended
// means that its owner relies on the grant.
type holderLog struct {
	mu   sync.Mutex
	live []holder
}

type holder struct {
	ctx    context.Context
	weight int
}

// admit records a grant, and fails the run if the holders then weigh more than the capacity.
func (h *holderLog) admit(ctx context.Context, w *world, weight, capacity int, what string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.live = slices.DeleteFunc(append(h.live, holder{ctx, weight}), func(x holder) bool { return x.ctx.Err() != nil })
	sum := 0
	for _, x := range h.live {
		sum += x.weight
	}
	if sum > capacity {
		w.Violate("%d clients rely on %s at once: none of their contexts has ended", len(h.live), what)
	}
	w.count("grants to the Go client")
}

// hold relies on a grant for a moment, or until it is lost. Sometimes the moment is longer than a session's timeout.
func (h *holderLog) hold(ctx context.Context, w *world, weight, capacity int, what string) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	h.admit(ctx, w, weight, capacity, what)
	if w.Rand.IntN(8) == 0 {
		sleep(ctx, w.UpTo(2*holderTTL))
	}
	sleep(ctx, w.UpTo(time.Second))
}

// inSession adds a client that makes each attempt in a new session.
func (w *world) inSession(does string, attempt func(ctx context.Context, c *coord.Client, s *coord.Session) bool) {
	c := w.client(w.Machines)
	w.Repeat(workload.Go, does, 3*time.Second, func() bool {
		ctx, cancel := context.WithTimeout(w.Context(), attemptTime)
		defer cancel()
		s, err := c.Session(ctx, coord.TTL(holderTTL))
		if !w.Worked(err) {
			return false
		}
		defer func() {
			ctx, cancel := context.WithTimeout(context.Background(), holderTTL)
			defer cancel()
			w.Worked(s.Close(ctx))
		}()
		return attempt(ctx, c, s)
	})
}

// startHolders starts the clients of the recipes that grant something to one session at a time.
func (w *world) startHolders() {
	var readWrite, semaphore, leaders, runs holderLog
	take := func(all *holderLog, weight, capacity int, what string, mutex func(*coord.Session) *lock.Mutex) {
		w.inSession("takes "+what, func(ctx context.Context, _ *coord.Client, s *coord.Session) bool {
			return w.Worked(mutex(s).Do(ctx, func(ctx context.Context, _ coord.Token) error {
				all.hold(ctx, w, weight, capacity, what)
				return nil
			}))
		})
	}
	for range 2 {
		take(&readWrite, 2, 2, "a read-write lock", func(s *coord.Session) *lock.Mutex { return &lock.NewRW(s, "table").Mutex })
		take(&readWrite, 1, 2, "a read-write lock", func(s *coord.Session) *lock.Mutex { return lock.NewRW(s, "table").Reader() })
		w.inSession("leads", func(ctx context.Context, _ *coord.Client, s *coord.Session) bool {
			return w.Worked(election.New(s, "primary").Run(ctx, func(ctx context.Context, _ *election.Term) error {
				leaders.hold(ctx, w, 1, 1, "their leadership")
				return nil
			}))
		})
		w.inSession("runs a job once", func(ctx context.Context, _ *coord.Client, s *coord.Session) bool {
			err := once.New(s, "report", 2*time.Second).Do(ctx, func(ctx context.Context) error {
				runs.hold(ctx, w, 1, 1, "their run of a job")
				return nil
			})
			overdue := errors.Is(err, once.ErrOverdue) // a fault can hold a run up for that long
			return overdue || errors.Is(err, once.ErrDone) || errors.Is(err, once.ErrRunning) || w.Worked(err)
		})
	}
	for range 3 {
		take(&semaphore, 1, 2, "a semaphore", func(s *coord.Session) *lock.Mutex { return lock.NewSemaphore(s, "pool", 2) })
	}
	operator := w.client(w.Machines)
	w.inSession("loses a lock by force", func(ctx context.Context, _ *coord.Client, s *coord.Session) bool {
		return w.loseLock(ctx, s, operator)
	})
	w.inSession("is removed from a group", func(ctx context.Context, _ *coord.Client, s *coord.Session) bool {
		joined, err := group.Join(ctx, s, "crew", s.ID())
		if !w.Worked(err) || !w.Worked(group.Remove(ctx, operator, "crew", s.ID())) {
			return false
		}
		return w.expectNoticed(joined.Context(), "the removal from its group")
	})
}

// loseLock takes a lock, and lets an operator break it. It reports whether all of that has worked.
func (w *world) loseLock(ctx context.Context, s *coord.Session, operator *coord.Client) bool {
	held, err := lock.New(s, "broken").Lock(ctx)
	if !w.Worked(err) || !w.Worked(lock.Break(ctx, operator, "broken", held.Token().Zxid, "operator")) {
		return false
	}
	return w.expectNoticed(held.Context(), "that its lock was broken")
}

// noticeTime is the timeout of the session, and the time for which its member may be behind without being stale.
const noticeTime = holderTTL + 5*time.Second

// expectNoticed fails the run unless the context of something that was just taken away ends in time.
func (w *world) expectNoticed(held context.Context, what string) bool {
	if sleep(held, noticeTime) {
		w.Violate("a holder with a timeout of %v hasn't noticed %s within %v", holderTTL, what, noticeTime)
	}
	w.count("losses that a holder noticed")
	return true
}
