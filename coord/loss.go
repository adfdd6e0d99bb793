package coord

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/recipe"
)

// A loss is logged after the contexts have ended, and without the engine's mutex, so that a slow
// log can't delay the stop of a holder, and a handler may call the client.

// holding is something that a session holds, such as a lock.
type holding struct {
	kind recipe.Kind
	name string
}

// kindSession is the key of lost sessions in Stats.Lost.
const kindSession recipe.Kind = "session"

// Holding implements recipe.LossReporter.
func (c conn) Holding(kind recipe.Kind, name string) (end func(lost error)) {
	e, h := c.t.e, &holding{kind, name}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.ended == nil {
		e.holdings[h] = true
	}

	return func(lost error) {
		e.mu.Lock()
		first, session := e.holdings[h], e.session
		delete(e.holdings, h)
		closing := e.p.bye != nil || e.work.Err() != nil // a recipe may take that for a loss
		e.mu.Unlock()

		if first && lost != nil && !closing {
			e.cfg.counters.lost[kind].Add(1)
			e.cfg.log.Warn(string(kind)+" lost", "name", name, "session", session, "error", lost)
		}
	}
}

// countLoss counts an engine that has just ended as a lost session, with all that it held, unless
// the program has closed it. The caller holds e.mu.
func (e *engine) countLoss() {
	holdings := e.holdings
	e.holdings = nil
	closed := e.ended == ErrClosed || (e.p.bye != nil && e.p.drained == nil)
	if e.session == 0 || closed {
		return
	}

	e.lost = true
	e.cfg.counters.lost[kindSession].Add(1)
	for h := range holdings {
		e.cfg.counters.lost[h.kind].Add(1)
		e.lostWith = append(e.lostWith, string(h.kind)+" "+h.name)
	}
}

// namedHoldings is the number of holdings that the warning of a lost session names.
const namedHoldings = 10

// logLoss logs what countLoss has counted.
func (e *engine) logLoss() {
	e.mu.Lock()
	lost, held := e.lost, e.lostWith
	e.mu.Unlock()
	if !lost {
		return
	}

	args := []any{"session", conn{tree{e}}.Session()}
	slices.Sort(held)
	if more := len(held) - namedHoldings; more > 0 {
		held = append(held[:namedHoldings], fmt.Sprintf("and %d more", more))
	}
	if len(held) > 0 {
		args = append(args, "held", strings.Join(held, ", "))
	}
	e.cfg.log.Warn("session lost", append(args, "error", e.state().Err)...)
}
