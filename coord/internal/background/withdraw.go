package background

import (
	"context"

	"github.com/coord-kv/coord/internal/recipe"
)

// Withdraw precedes the close of a session that may be kept for a function; see [Work.Keep]. Such
// a session refuses requests, so its waiters must leave their lines first. Otherwise they would get
// grants that nobody uses.
//
// It reports whether a function runs. If so, the calls of Obtain give up, which [Wait] waits for.
// The caller must then end the session's context, because only then do these calls return.
func Withdraw(c recipe.Conn) bool {
	w := WorkOf(c.Context())
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.holders > 0 && w.wanted.Err() == nil {
		w.withdraw()
		abandonedOf(c).add(w.acquisitions.Wait)
	}
	return w.holders > 0
}

// unlessWithdrawn calls get. After Withdraw, it leaves nothing behind, and fails with the cause of
// the session's context. An earlier error would let a job count an attempt before the session
// refuses requests.
func unlessWithdrawn[T any](
	ctx context.Context, c recipe.Conn, get func(context.Context) (T, error), undo func(context.Context, T) error,
) (none T, _ error) {
	if w := WorkOf(c.Context()); w.beginAcquisition() {
		wanted, cancel := context.WithCancel(ctx)
		defer cancel()
		stop := context.AfterFunc(w.wanted, cancel)
		got, err := get(recipe.WantedUntil(wanted, wanted))
		withdrawn := !stop()
		if withdrawn && err == nil {
			recipe.CleanupFailed(c, undo(c.Context(), got))
		}
		w.acquisitions.Done()
		if !withdrawn {
			return got, err
		}
	}

	select {
	case <-c.Context().Done():
		return none, context.Cause(c.Context())
	case <-ctx.Done(): // as abandoned work, it would delay the end of the session's context
		return none, context.Cause(ctx)
	}
}

// beginAcquisition counts an acquisition, unless Withdraw was called.
func (w *Work) beginAcquisition() bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.wanted.Err() != nil {
		return false
	}
	w.acquisitions.Add(1)
	return true
}
