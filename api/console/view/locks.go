package view

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/spec"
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

// locks lists locks, the longest wait first. It reads only the wait queues of the page.
func locks(ctx context.Context, x handler.Request, q *Query) (any, error) {
	list, hidden, err := inUse(x, recipe.LocksDir, q)
	if err != nil {
		return nil, err
	}

	sortByWait(x, list)
	return describe(cut(list, hidden, q), func(name string) (contest, error) {
		i, err := lock.Inspect(ctx, x, name)
		if err != nil {
			return contest{}, err
		}
		i.History = nil
		return newContest(i, onlyFirst), nil
	})
}

func sortByWait(x handler.Request, locks []string) {
	since := make(map[string]op.Time, len(locks))
	for _, name := range locks {
		since[name] = cmp.Or(x.State().Line(op.Join(recipe.LocksDir, name)).Since, math.MaxInt64)
	}
	slices.SortStableFunc(locks, func(a, b string) int { return cmp.Compare(since[a], since[b]) })
}

// stuckLocks lists deadlocks, and then the long waits for other locks. A long hold with a waiter
// counts too, because a waiter that asks again looks like a new one.
func stuckLocks(ctx context.Context, x handler.Request) (all []concern, complete bool) {
	list, complete := ownNames(x, recipe.LocksDir, maxChecked)
	sortByWait(x, list)

	var infos []*lock.Info
	var waits []concern
	tokens, left := map[string]op.Zxid{}, int64(maxChecked)
	for _, name := range list {
		dir := op.Join(recipe.LocksDir, name)
		cost := childCount(x, dir)
		if cost < 2 { // nobody waits
			continue
		}

		line := x.State().Line(dir)
		c := concern{Name: name, Kind: "wait", Count: int64(line.Waiting), Since: line.Since}
		if cost > left { // a long line must not hide the next locks
			complete = false
		} else if i, err := lock.Inspect(ctx, x, name); err != nil {
			complete = complete && recipe.Unless(err, op.Denied) == nil
			continue
		} else {
			left -= cost
			c = waitFor(x, i)
			infos, tokens[name] = append(infos, i), c.Token
		}
		if c.Count > 0 && (c.Held != 0 || older(x, c.Since, longWait)) {
			waits = append(waits, c)
		}
	}

	deadlocked := map[string]bool{}
	for _, cycle := range lock.Deadlocks(infos) {
		c := concern{Name: cycle[0].Lock, Kind: "deadlock", Token: tokens[cycle[0].Lock]}
		for _, w := range cycle {
			c.Cycle, deadlocked[w.Lock] = append(c.Cycle, spec.Wait(w)), true
		}
		all = append(all, c)
	}
	return append(all, slices.DeleteFunc(waits, func(c concern) bool { return deadlocked[c.Name] })...), complete
}

// waitFor describes the wait for a lock, whether or not it is long.
func waitFor(x handler.Request, i *lock.Info) concern {
	c := concern{Name: i.Name, Kind: "wait", Count: int64(len(i.Waiters)), Token: i.MinHoldOf}
	if len(i.Waiters) > 0 {
		c.Since = i.Waiters[0].Since
	}
	if i.Delayed != nil {
		c.Token = i.Delayed.Token
	}
	if len(i.Holders) > 0 {
		c.Token = i.Holders[0].Token
		if i.Slots == 0 && older(x, i.Holders[0].Since, longHold) {
			c.Held = i.Holders[0].Since
		}
	}
	return c
}

func showLock(ctx context.Context, x handler.Request, q *Query) (any, error) {
	i, err := lock.Inspect(ctx, x, q.Name)
	if err != nil {
		return nil, err
	}
	return newContest(i, q), nil
}
