package command

import (
	"errors"
	"log/slog"
	"time"

	"github.com/coord-kv/coord/op"
)

// refusal is an attempt that a limit of the account has refused. The client retries it without
// returning, so a note about the wait has to take the reason from the client's log.
type refusal struct {
	err *op.Error
	at  time.Time
}

// refusalLife outlasts the client's longest pause between two attempts.
const refusalLife = 5 * time.Second

func (g *Globals) recordRefusal(r slog.Record) {
	for a := range r.Attrs {
		err, _ := a.Value.Any().(error)
		if e, ok := errors.AsType[*op.Error](err); ok && e.Code == op.RateLimited {
			g.refused.Store(&refusal{e, r.Time})
		}
	}
}

// refusalOr returns the reason of a recent refusal, or else other.
func (g *Globals) refusalOr(other string) string {
	if r := g.refused.Load(); r != nil && time.Since(r.at) < refusalLife {
		return g.AdviseIn(Reason(r.err))
	}
	return other
}
