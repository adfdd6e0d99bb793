package coord

import (
	"context"
	"slices"

	"github.com/coord-kv/coord/internal/recipe"
)

// Members accept a release above the rate of its account. But a session's writes are ordered, so a
// worker's acknowledgement would wait behind its refused request for the next item. So a write that
// finishes work overtakes acquisitions, and is tried once without a pause. It overtakes no other
// write, which may rely on the lock that is being released.

// isUnwanted reports whether c is an acquisition whose caller has given up.
func (c *call) isUnwanted() bool {
	return c.role == recipe.Acquires && c.wanted != nil && c.wanted.Err() != nil
}

// giveWay applies the roles. During the pause, the requests that aren't in flight have no numbers,
// and have had no effect.
func (p *pipeline) giveWay() {
	refusal := p.rests.ordered.overRate
	if refusal == nil {
		return
	}

	unsent := slices.DeleteFunc(p.ordered[p.sent:], func(c *call) bool {
		switch {
		case c.role != recipe.Acquires || c.wanted == nil:
			return false
		case c.isUnwanted():
			c.finish(answer{err: interrupt("", false, context.Cause(c.wanted), refusal)})
		case p.bye != nil:
			c.finish(answer{err: interrupt("", false, ErrClosed, refusal)})
		default:
			return false
		}
		return true
	})
	p.ordered = p.ordered[:p.sent+len(unsent)]
	if len(p.ordered) == 0 {
		p.rests.ordered = rest{}
	}

	ahead := 0
	for i, c := range unsent {
		if c.role == recipe.Acquires {
			continue
		}
		if !p.skipsPause(c) {
			break
		}
		copy(unsent[ahead+1:i+1], unsent[ahead:i])
		unsent[ahead] = c
		ahead++
	}
}

// skipsPause reports whether c is sent although the ordered writes rest.
func (p *pipeline) skipsPause(c *call) bool {
	return p.rests.ordered.overRate != nil && c.role == recipe.Finishes && !c.overRate
}
