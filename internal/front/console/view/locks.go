package view

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/front/handler"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/op"
)

// contest is a lock or an election.
type contest struct {
	Name      string        `json:"name"`
	Mode      string        `json:"mode,omitempty"`
	Slots     int           `json:"slots,omitempty"`
	Holders   page[party]   `json:"holders"`
	Waiters   page[party]   `json:"waiters"`
	History   []party       `json:"history,omitempty"`
	Delayed   *spec.Delayed `json:"delayed,omitempty"`
	KeptAfter op.Zxid       `json:"kept_after,omitempty"`
}

// party is a holder, a waiter or a past holder.
type party struct {
	Owner   string       `json:"owner"`
	Token   op.Zxid      `json:"token"`
	Session op.SessionID `json:"session,omitzero"`
	Since   op.Time      `json:"since"`
	Until   op.Time      `json:"until,omitzero"`
	Ended   string       `json:"ended,omitempty"`
	By      string       `json:"by,omitempty"`
	Orderly bool         `json:"orderly,omitempty"`
}

// onlyFirst selects what a row of a list shows.
var onlyFirst = &Query{Limit: 1}

func newContest(i *lock.Info, q *Query) contest {
	c := contest{
		Name: i.Name, Mode: i.Mode, Slots: i.Slots, KeptAfter: i.MinHoldOf,
		Holders: parties(i.Holders, &Query{Limit: q.Limit}), Waiters: parties(i.Waiters, q),
	}
	for _, p := range i.History {
		c.History = append(c.History, party{p.Owner, p.Token, p.Session, p.Since, p.Until, p.Ended, p.By, p.Orderly})
	}
	if d := i.Delayed; d != nil {
		c.Delayed = &spec.Delayed{Owner: d.Owner, Token: d.Token, Since: d.Since, Until: d.Until}
	}
	return c
}

func parties(all []lock.Participant, q *Query) page[party] {
	out, _ := describe(cut(all, 0, q), func(p lock.Participant) (party, error) {
		return party{Owner: p.Owner, Token: p.Token, Session: p.Session, Since: p.Since}, nil
	})
	return out
}

// inUse is names without empty directories.
func inUse(x handler.Request, dir string, q *Query) ([]string, int, error) {
	list, hidden, err := names(x, dir, q)
	return slices.DeleteFunc(list, func(name string) bool {
		below, _ := x.State().Usage(op.Join(dir, name))
		return below.Nodes < 2
	}), hidden, err
}

type lockPage struct {
	page[contest]
	Deadlock []spec.Wait `json:"deadlock,omitempty"`
}

func locks(ctx context.Context, x handler.Request, q *Query) (any, error) {
	return longestWaits(ctx, x, q)
}

// longestWaits lists locks, the longest wait first. It reads only the wait queues of the page, and finds deadlocks among those.
func longestWaits(ctx context.Context, x handler.Request, q *Query) (out lockPage, err error) {
	list, hidden, err := inUse(x, recipe.LocksDir, q)
	if err != nil {
		return out, err
	}
	since := make(map[string]op.Time, len(list))
	for _, name := range list {
		since[name] = cmp.Or(x.State().Line(op.Join(recipe.LocksDir, name)).Since, math.MaxInt64)
	}
	slices.SortStableFunc(list, func(a, b string) int { return cmp.Compare(since[a], since[b]) })
	var infos []*lock.Info
	out.page, err = describe(cut(list, hidden, q), func(name string) (contest, error) {
		i, err := lock.Inspect(ctx, x, name)
		if err != nil {
			return contest{}, err
		}
		i.History, infos = nil, append(infos, i)
		return newContest(i, onlyFirst), nil
	})
	if cycles := lock.Deadlocks(infos); len(cycles) > 0 {
		for _, w := range first(cycles[0], q.Limit) {
			out.Deadlock = append(out.Deadlock, spec.Wait(w))
		}
	}
	return out, err
}

func showLock(ctx context.Context, x handler.Request, q *Query) (any, error) {
	i, err := lock.Inspect(ctx, x, q.Name)
	if err != nil {
		return nil, err
	}
	return newContest(i, q), nil
}
