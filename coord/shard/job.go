package shard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/internal/background"
	"github.com/coord-kv/coord/coord/internal/hold"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/recipe"
)

// The pause after a failure doubles while a shard keeps failing.
const (
	minPause = time.Second
	maxPause = 30 * time.Second
)

// result says how the job of a shard has ended.
type result struct {
	shard   int
	pause   time.Duration // before the next job; 0 unless this one has failed
	refusal error         // of the campaign

	term *election.Term // whose work has stopped, if the worker is leaving; see leave
}

// runJob campaigns for a shard after a pause, and serves it for one term or until wanted ends. ctx
// is that of the worker.
func (w *worker) runJob(ctx, wanted context.Context, shard int, pause time.Duration) result {
	if wakeup.Sleep(wanted, pause) != nil {
		return result{shard: shard}
	}

	longer := min(max(2*pause, minPause), maxPause)
	term, err := w.campaign(wanted, shard)
	switch {
	case err != nil && wanted.Err() != nil:
		return result{shard: shard}
	case err != nil:
		return result{shard: shard, pause: longer, refusal: fmt.Errorf("couldn't get shard %d of %s: %w", shard, w.name, err)}
	}

	began := time.Now()
	hangs := w.own(wanted, &Term{shard, w.session, term})
	if ctx.Err() != nil && !hangs { // work that hangs under a lock would keep the session open
		return result{shard: shard, term: term}
	}

	recipe.CleanupFailed(w.session.Conn(), term.Resign(ctx))
	switch {
	case wanted.Err() != nil:
		return result{shard: shard}
	case time.Since(began) > maxPause:
		return result{shard: shard, pause: minPause}
	}
	return result{shard: shard, pause: longer}
}

// campaign returns when the worker owns a shard. It counts for maxRequests until it is a candidate.
func (w *worker) campaign(ctx context.Context, shard int) (*election.Term, error) {
	select {
	case w.entering <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	entered := sync.OnceFunc(func() { <-w.entering })
	defer entered()

	return election.New(w.session, w.set.Election(shard),
		election.Candidate(w.self.ID), election.Value(w.self.Value), election.OnWait(func(int) { entered() })).Campaign(ctx)
}

// errReturned is the failure of a function that has returned nil too early.
var errReturned = errors.New("it has returned before its context ended")

// own calls the worker's function, and returns when that has returned, or has had its time to stop.
func (w *worker) own(wanted context.Context, t *Term) (hangs bool) {
	conn := w.session.Conn()
	ctx, cancel := hold.Within(wanted, t.Context())
	defer cancel()
	uncount, err := background.CountFunction(conn)
	if err != nil {
		return false // the session is closed
	}
	defer uncount()
	if ctx.Err() != nil {
		return false
	}

	returned := make(chan error, 1)
	go func() { returned <- w.serve(ctx, t) }()
	overdue, stop := background.After(ctx, w.stopTimeout)
	defer stop()

	select {
	case err := <-returned:
		if ctx.Err() == nil {
			recipe.Log(conn).Warn("the function of a shard has failed; the shard starts again after a pause",
				"shards", w.name, "shard", t.shard, "error", cmp.Or(err, errReturned))
		} else if err != nil && !errors.Is(err, ctx.Err()) && t.Context().Err() == nil {
			recipe.Log(conn).Warn("the function of a shard has failed while it stopped", "shards", w.name, "shard", t.shard, "error", err)
		}
		return false
	case <-overdue.Done():
		recipe.Log(conn).Warn("the function of a shard hasn't returned in time; the shard gets its next owner",
			"shards", w.name, "shard", t.shard, "timeout", w.stopTimeout)
		return true
	}
}
