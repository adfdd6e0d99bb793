package recipecmd

import (
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/lock"
)

// TestHeldBy: the error for a busy semaphore shows the number of holders.
func TestHeldBy(t *testing.T) {
	at := time.Now().Add(time.Hour) // so that it is held for 0s
	two := &lock.HeldError{Info: &lock.Info{Holders: []coord.Contender{{Owner: "a", Token: 3, Since: at}, {Owner: "b", Token: 4, Since: at}}}}
	if got := heldBy(two); got != "is held by a for 0s, token 3, and by 1 more" {
		t.Error(got)
	}
	two.Info.Holders = two.Info.Holders[:1]
	if got := heldBy(two); got != "is held by a for 0s, token 3" {
		t.Error(got)
	}
}

// TestBlockedBy: a command is refused exactly if the commands under which it runs would keep it waiting.
func TestBlockedBy(t *testing.T) {
	type all = []coord.Contender
	outer := coord.Contender{Session: "s-1"}
	second := coord.Contender{Session: "s-2"}
	other := coord.Contender{Session: "s-3"}
	reads := func(c coord.Contender) coord.Contender { c.Shared = true; return c }
	for _, c := range []struct {
		shared           bool
		limit            int
		holders, waiters all
		want             bool
	}{
		{holders: all{other}},
		{holders: all{second}, want: true},
		{holders: all{reads(other), reads(outer)}, want: true},
		{shared: true, holders: all{other}},
		{shared: true, holders: all{outer}, want: true},
		{shared: true, holders: all{reads(outer)}},
		{shared: true, holders: all{reads(outer)}, waiters: all{other}, want: true},
		{limit: 2, holders: all{outer, other}},
		{limit: 2, holders: all{outer, second}, want: true},
	} {
		var o lockFlags
		o.Shared, o.Limit = c.shared, c.limit
		if o.blockedBy([]string{"s-1", "s-2"}, &lock.Info{Holders: c.holders, Waiters: c.waiters}) != c.want {
			t.Errorf("wrong for %+v", c)
		}
	}
}
