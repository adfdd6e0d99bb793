package election

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/lock"
)

// RetryAfter makes Keep go on when its function returns an error. Keep then resigns, so that another candidate can lead, reports
// the error as a gap, and campaigns again after the pause. Run and Campaign ignore this option.
func RetryAfter(pause time.Duration) Option { return func(c *lock.Candidacy) { c.Retry = &pause } }

// Keep is like Run, but outlives a session: it campaigns again in a new one. k reports the times in which the program is no
// candidate. Keep returns when ctx ends, when lead returns while it is still the leader, or with an error of Campaign or
// coord.Keeper.Run.
//
// So one error of lead ends Keep, which returns that error as it is. A service should use
// RetryAfter. After a step-down with Term.Resign, Keep campaigns again as Run does.
func Keep(ctx context.Context, k *coord.Keeper, name string, lead func(ctx context.Context, term *Term) error, opts ...Option) error {
	var notBefore time.Time
	var failure error // of lead; Run still begins again after some errors
	var log *slog.Logger

	err := k.Run(ctx, func(ctx context.Context, s *coord.Session, ready func()) error {
		if pause := time.Until(notBefore); pause > 0 {
			if err := wakeup.Sleep(ctx, pause); err != nil {
				return err
			}
		}

		e := New(s, name, opts...)
		waiting := e.c.Waiting
		e.c.Waiting = func(ahead int) {
			ready()
			if waiting != nil {
				waiting(ahead)
			}
		}

		var result error
		how, err := e.run(ctx, func(ctx context.Context, term *Term) error {
			ready()
			result = lead(ctx, term)
			return result
		})
		switch {
		case how == interrupted || result == nil:
			return err
		case e.c.Retry != nil:
			notBefore = time.Now().Add(*e.c.Retry)
		default:
			failure, log = result, recipe.Log(s.Conn())
			return err
		}

		_ = s.Close(ctx) // Run reports err and begins again, and the next session ends this one if necessary
		return fmt.Errorf("the leader's function has failed: %w", err)
	})

	if failure != nil && errors.Is(err, failure) {
		log.Warn("the leader's function has failed; to campaign again after an error, use election.RetryAfter",
			"election", name, "error", failure)
	}
	return err
}
