package check

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coord-kv/coord/op"
)

// Contract is what clients were told about the things that can be held: locks, terms, items, instances, members of groups, places in
// barriers, and runs. Unlike a History, it has nothing from the log, so it also shows a response that promises too much.
// All times are from one clock, which must be virtual.
type Contract struct {
	Notice   time.Duration // how long a holder may go on after its grant was taken from it
	Grace    time.Duration // how long a handover may wait for a holder that doesn't release
	Patience time.Duration // how long a free thing may stay ungranted
	Healthy  time.Time     // from when free things must be granted

	Holds  []*Hold
	Waits  []Wait
	Forces []Force
}

// Hold is a grant as its holder sees it. Without Until, it is one that a client may have without relying on it, such as after a lost response.
type Hold struct {
	Client string
	Thing  string // "" for every thing
	Token  op.Zxid
	Limit  int // how many may hold the thing while this one does, including this one

	Asked     time.Time
	From      time.Time // when the client was told of the grant
	Confirmed time.Time // the grant still existed at this time or later, according to a response
	Valid     time.Time // the grant can't expire before this time, according to a response
	Until     time.Time // when the client stopped relying on the grant
	Gone      time.Time // by when it was released, or its session must have ended

	Ended time.Time // when a client was first told that the grant has ended, if that was before its release
	News  string    // what that client was told
}

func (h *Hold) String() string {
	return fmt.Sprintf("%s (token %d, from %s to %s)", h.Client, h.Token, clock(h.From), clock(h.Until))
}

func clock(t time.Time) string { return t.Format("04:05.000") }

// Wait is a request for a thing.
type Wait struct {
	Client, Thing string
	From, To      time.Time
	Refused       bool // the client was told that the thing is taken
}

// Force is an act of an operator that may end grants, according to the manual.
type Force struct {
	Thing    string
	Token    op.Zxid // of the grant; 0 for any that exists
	From, To time.Time
	Done     bool // the operator was told that the grant with Token has ended
	Planned  bool // a handover, whose successor must wait for the holder
}

func (f Force) mayEnd(h *Hold, by time.Time) bool {
	meant := f.Thing == h.Thing && (f.Token == 0 || f.Token == h.Token)
	return meant && !f.From.After(by) && !h.Asked.After(f.To)
}

// Check returns the first violation of each rule.
func (c *Contract) Check() error {
	return errors.Join(c.exclusive(), c.noticed(), c.caused(), c.granted())
}

// exclusive checks that no more clients rely on a thing than may hold it, except for the time of notice after a forced end.
func (c *Contract) exclusive() error {
	for _, h := range c.Holds {
		if err := c.exclusiveAt(h.Thing, h.From); err != nil {
			return err
		}
	}
	for _, f := range c.Forces {
		if err := c.exclusiveAt(f.Thing, f.To.Add(c.Notice)); err != nil {
			return err
		}
	}
	return nil
}

func (c *Contract) exclusiveAt(thing string, at time.Time) error {
	var relying []*Hold
	for _, h := range c.Holds {
		excuses := func(f Force) bool { return !f.Planned && f.mayEnd(h, at) && at.Before(f.To.Add(c.Notice)) }
		if h.Thing == thing && !h.From.After(at) && h.Until.After(at) && !slices.ContainsFunc(c.Forces, excuses) {
			relying = append(relying, h)
		}
	}
	if slices.ContainsFunc(relying, func(h *Hold) bool { return len(relying) > h.Limit }) {
		return fmt.Errorf("too many holders: at %s, these rely on %s: %v", clock(at), thing, relying)
	}
	return nil
}

// noticed checks that no response confirms a grant that has ended, and that its holder stops in time.
func (c *Contract) noticed() error {
	for _, h := range c.Holds {
		ended, news := h.Ended, h.News
		for _, f := range c.Forces {
			known := f.Done && f.Token != 0 && f.mayEnd(h, f.To)
			if known && (ended.IsZero() || f.To.Before(ended)) {
				ended, news = f.To, "the operator has ended it"
			}
		}
		switch {
		case ended.IsZero():
		case h.Confirmed.After(ended):
			return fmt.Errorf("false confirmation: %s was confirmed to %v at %s, but at %s, %s", h.Thing, h, clock(h.Confirmed), clock(ended), news)
		case h.Until.After(h.From) && h.Until.Sub(ended) > c.Notice: // a paused client may never rely on its grant
			return fmt.Errorf("unnoticed end: %v has relied on %s for more than %v after %s, when %s", h, h.Thing, c.Notice, clock(ended), news)
		}
	}
	return nil
}

// caused checks that a grant ends only by its release, after the time that its holder was told, or by an operator.
func (c *Contract) caused() error {
	for _, h := range c.Holds {
		early := !h.Ended.IsZero() && h.Ended.Before(h.Valid)
		if early && !slices.ContainsFunc(c.Forces, func(f Force) bool { return f.mayEnd(h, h.Ended) }) {
			return fmt.Errorf("end without a cause: %v has lost %s: at %s, %s", h, h.Thing, clock(h.Ended), h.News)
		}
	}
	return nil
}

// transit is how long a grant may exist before its holder is told, in a healthy cluster.
const transit = time.Second

// granted checks that no client waits for a thing, or is refused it, after nobody can have had it for the time of patience.
func (c *Contract) granted() error {
	holds := slices.SortedFunc(slices.Values(c.Holds), func(a, b *Hold) int { return a.From.Compare(b.From) })
	for _, w := range c.Waits {
		free := w.From
		if w.Refused {
			free = earlier(free, w.To.Add(-c.Patience))
		}
		free = later(free, c.Healthy)
		for _, h := range holds {
			if (h.Thing == w.Thing || h.Thing == "") && !h.From.Add(-transit).After(free.Add(c.Patience)) {
				free = later(free, c.gone(h))
			}
		}
		if w.To.Sub(free) >= c.Patience {
			return fmt.Errorf("free but not granted: %s has asked for %s from %s to %s, and nobody had it after %s",
				w.Client, w.Thing, clock(w.From), clock(w.To), clock(free))
		}
	}
	return nil
}

// gone returns from when a grant must not keep others out. One that has ended may do so while its holder stops.
func (c *Contract) gone(h *Hold) time.Time {
	if h.Ended.IsZero() {
		return h.Gone
	}
	limit := h.Ended.Add(c.Notice)
	for _, f := range c.Forces {
		if f.Planned && f.mayEnd(h, limit) {
			limit = later(limit, f.To.Add(c.Grace))
		}
	}
	return earlier(h.Gone, limit)
}

func earlier(a, b time.Time) time.Time { return slices.MinFunc([]time.Time{a, b}, time.Time.Compare) }
func later(a, b time.Time) time.Time   { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }
