package coord

import (
	"context"
	"slices"

	"github.com/coord-kv/coord/internal/protocol/locknode"
	"github.com/coord-kv/coord/op"
)

// Members accept a release above the rate of its account. But a session's writes are ordered, so a
// worker's acknowledgement would wait behind its refused request for the next item. Acquisitions
// therefore give way. Writes of data don't: they may rely on the lock that is being released.

// role says what an ordered write does while the rate refuses the session's writes.
type role uint8

const (
	keepsPlace role = iota
	finishing       // goes ahead of acquisitions, and is tried once without a pause
	acquiring       // ends when it is no longer wanted
)

// roleOf returns the role of a recipe's write.
func roleOf(o op.Op) role {
	switch {
	case contains(o, acquires):
		return acquiring
	case contains(o, storesData):
		return keepsPlace
	}
	return finishing
}

func contains(o op.Op, match func(op.Op) bool) bool {
	if x, ok := o.(*op.Txn); ok {
		return slices.ContainsFunc(x.Then, match) || slices.ContainsFunc(x.Else, match)
	}
	return match(o)
}

func acquires(o op.Op) bool {
	x, ok := o.(*op.Create)
	return o.Verb() == op.VerbReceive || (ok && x.Kind == op.Ephemeral && !locknode.IsMarker(x.Path))
}

func storesData(o op.Op) bool {
	x, ok := o.(*op.Create)
	return o.Verb() == op.VerbSet || (ok && x.Kind == op.Persistent && x.Sequence)
}

// isUnwanted reports whether c is an acquisition whose caller has given up.
func (c *call) isUnwanted() bool {
	return c.role == acquiring && c.wanted != nil && c.wanted.Err() != nil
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
		case c.role != acquiring || c.wanted == nil:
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
		if c.role == acquiring {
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
	return p.rests.ordered.overRate != nil && c.role == finishing && !c.overRate
}
