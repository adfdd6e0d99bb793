package handler

import (
	"context"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/op"
)

// What answers about locks and elections have in common.

// participant describes a participant, and with deadline when its session expires without a keep-alive.
func participant(ctx context.Context, x Request, p *lock.Participant, deadline bool) spec.Participant {
	out := spec.Participant{
		Owner: p.Owner, Token: p.Token, Session: p.Session, Label: p.Label, Priority: p.Priority, Shared: p.Shared,
		Since: p.Since, HeldFor: Since(x.Now(), p.Since),
	}
	if deadline {
		out.ExpiresIn = x.TimeLeft(ctx, p.Session)
	}
	return out
}

// Since returns how long before now t was, rounded to milliseconds for display.
func Since(now time.Time, t op.Time) *spec.Duration {
	d := spec.Duration(max(0, now.Sub(t.Std())).Round(time.Millisecond))
	return &d
}

func lockOf(ctx context.Context, x Request, i *lock.Info) spec.Lock {
	out := spec.Lock{Lock: i.Name, Mode: i.Mode, Limit: i.Slots}
	out.Holders, out.Waiters, out.History = participants(ctx, x, i)
	if i.Mode == "exclusive" && len(i.Holders) > 0 {
		out.Token = &i.Holders[0].Token
	}
	if i.MinHoldOf != 0 {
		out.KeptAfter = &i.MinHoldOf
	}
	if d := i.Delayed; d != nil {
		out.Delayed = &spec.Delayed{Owner: d.Owner, Token: d.Token, Since: d.Since, Until: d.Until}
	}
	return out
}

func participants(ctx context.Context, x Request, i *lock.Info) (holders, waiters []spec.Participant, past []spec.PastHolder) {
	holders, waiters = []spec.Participant{}, []spec.Participant{}
	for n := range i.Holders {
		holders = append(holders, participant(ctx, x, &i.Holders[n], true))
	}
	for n := range i.Waiters {
		p := participant(ctx, x, &i.Waiters[n], false)
		p.Position = n + 1
		p.Waiting = p.HeldFor
		p.HeldFor = nil
		waiters = append(waiters, p)
	}
	for _, t := range i.History {
		p := spec.PastHolder{
			Owner: t.Owner, Token: t.Token, Session: t.Session, Since: t.Since, Released: t.Ended, By: t.By, Transferred: t.Orderly,
		}
		if t.Until != 0 {
			p.Until = &t.Until
		}
		past = append(past, p)
	}
	return holders, waiters, past
}
