package election

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/recipe/lock"
)

// RetryAfter makes Keep go on when its function returns an error. Keep then resigns, so that another candidate can lead, reports
// the error as a gap, and campaigns again after the pause. Run and Campaign ignore this option.
func RetryAfter(pause time.Duration) Option { return func(c *lock.Candidacy) { c.Retry = &pause } }

// Keep is like Run, but outlives a session: it campaigns again in a new one. k reports the times in which the program is no
// candidate. Keep returns when ctx ends, when lead returns while it is still the leader, or with an error of Campaign or
// coord.Keeper.Run.
//
// So one error of lead ends Keep, whose error then wraps it. A service should use RetryAfter.
func Keep(ctx context.Context, k *coord.Keeper, name string, lead func(ctx context.Context, term *Term) error, opts ...Option) error {
	var notBefore time.Time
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
		err := e.Run(ctx, func(ctx context.Context, term *Term) error {
			ready()
			if err := lead(ctx, term); err != nil {
				return &leadError{err}
			}
			return nil
		})
		if _, failed := errors.AsType[*leadError](err); failed && e.c.Retry != nil {
			notBefore = time.Now().Add(*e.c.Retry)
			_ = s.Close(ctx) // Run reports err and begins again, and the next session ends this one if necessary
		}
		return err
	})
	if _, failed := errors.AsType[*leadError](err); failed {
		return fmt.Errorf("%w; to campaign again after an error, use election.RetryAfter", err)
	}
	return err
}

// leadError tells the errors of Keep's function from those of the campaign.
type leadError struct{ err error }

func (e *leadError) Error() string { return "the leader's function has failed: " + e.err.Error() }

func (e *leadError) Unwrap() error { return e.err }
