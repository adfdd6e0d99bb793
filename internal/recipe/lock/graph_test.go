package lock

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
)

// queue returns a wait queue of sessions, of which the first ones hold the lock.
func queue(name string, holders int, sessions ...op.SessionID) *Info {
	i := &Info{Name: name}
	for n, s := range sessions {
		c := Participant{Session: s, Owner: s.String()}
		if n < holders {
			i.Holders = append(i.Holders, c)
		} else {
			i.Waiters = append(i.Waiters, c)
		}
	}
	return i
}

func slotted(i *Info) *Info {
	i.Slots = len(i.Holders)
	return i
}

// reading makes the first n participants readers.
func reading(i *Info, n int) *Info {
	for at := range i.Holders[:min(n, len(i.Holders))] {
		i.Holders[at].Shared = true
	}
	return i
}

func TestDeadlocks(t *testing.T) {
	for name, test := range map[string]struct {
		locks []*Info
		want  string
	}{
		"nobody waits":          {[]*Info{queue("a", 1, 1), queue("b", 1, 2)}, ""},
		"a chain":               {[]*Info{queue("a", 1, 1, 2), queue("b", 1, 2, 3), queue("c", 1, 3, 4)}, ""},
		"two":                   {[]*Info{queue("a", 1, 1, 2), queue("b", 1, 2, 1)}, "s-1 for s-2 in b, s-2 for s-1 in a"},
		"two, one waits behind": {[]*Info{queue("a", 1, 1, 2), queue("b", 1, 2, 1, 9)}, "s-1 for s-2 in b, s-2 for s-1 in a"},
		"three": {
			[]*Info{queue("a", 1, 3, 1), queue("b", 1, 1, 2), queue("c", 1, 2, 3)},
			"s-1 for s-3 in a, s-3 for s-2 in c, s-2 for s-1 in b",
		},
		"two circles": {
			[]*Info{queue("a", 1, 1, 2), queue("b", 1, 2, 1), queue("c", 1, 7, 8), queue("d", 1, 8, 7)},
			"s-1 for s-2 in b, s-2 for s-1 in a; s-7 for s-8 in d, s-8 for s-7 in c",
		},
		"behind one who waits": {[]*Info{queue("a", 1, 5, 1, 2), queue("b", 1, 2, 1)}, "s-1 for s-2 in b, s-2 for s-1 in a"},
		"itself":               {[]*Info{queue("a", 1, 1, 1)}, ""},
		"threads of two":       {[]*Info{queue("a", 1, 1, 2, 1, 2)}, ""},
		"one stands between":   {[]*Info{queue("a", 1, 1, 9, 2), queue("b", 1, 2, 1)}, "s-1 for s-2 in b, s-2 for s-1 in a"},
		"both read and want to write": {
			[]*Info{reading(queue("a", 2, 1, 2, 1, 2), 2)}, "s-1 for s-2 in a, s-2 for s-1 in a",
		},
		"behind a reader": {
			[]*Info{reading(queue("a", 2, 1, 3, 2), 2), queue("b", 1, 2, 1)}, "s-1 for s-2 in b, s-2 for s-1 in a",
		},
		"two circles through one waiter": {
			[]*Info{queue("a", 1, 2, 1), queue("b", 1, 4, 1), queue("c", 1, 3, 2), queue("d", 1, 2, 3), queue("e", 1, 5, 4), queue("f", 1, 4, 5)},
			"s-2 for s-3 in c, s-3 for s-2 in d; s-4 for s-5 in e, s-5 for s-4 in f",
		},
		"a semaphore": {[]*Info{queue("a", 1, 1, 2), slotted(queue("s", 1, 2, 1))}, ""},
	} {
		var circles []string
		for _, circle := range Deadlocks(test.locks) {
			var words []string
			for _, w := range circle {
				words = append(words, fmt.Sprintf("%s for %s in %s", w.Session, w.For, w.Lock))
			}
			circles = append(circles, strings.Join(words, ", "))
		}
		if got := strings.Join(circles, "; "); got != test.want {
			t.Errorf("%s: %q, not %q", name, got, test.want)
		}
	}
}

// TestDeadlocksAreLinear checks that the number of edges is proportional to the number of participants.
func TestDeadlocksAreLinear(t *testing.T) {
	const n = 20_000
	var line, other []op.SessionID
	for s := range op.SessionID(n) {
		line, other = append(line, s+1), append(other, n-s)
	}
	locks := []*Info{queue("a", 1, line...), queue("b", 1, other...)}
	if circles := Deadlocks(locks); len(circles) != n/2 {
		t.Errorf("%d circles among %d sessions that wait for each other in pairs", len(circles), n)
	}
	g := newWaitGraph(locks)
	edges := 0
	for _, waits := range g.waits {
		edges += len(waits)
	}
	if edges > 2*2*n {
		t.Errorf("%d edges for %d requests", edges, 2*n)
	}
}

// TestFence checks that a register accepts the highest token so far and higher ones.
func TestFence(t *testing.T) {
	w := newWorld(t)
	c := w.open()
	if _, err := ReadFence(t.Context(), c, "db"); !errors.Is(err, &op.Error{Code: op.NoNode}) {
		t.Errorf("a register that was never used: %v", err)
	}
	for _, test := range []struct {
		token op.Zxid
		want  op.Code
	}{
		{41, op.OK}, {41, op.OK}, {40, op.StaleToken}, {57, op.OK}, {41, op.StaleToken}, {56, op.StaleToken}, {57, op.OK},
		{0, op.BadRequest},
	} {
		f, err := Pass(t.Context(), c, "db", test.token)
		e, _ := errors.AsType[*op.Error](err)
		if (err == nil) != (test.want == op.OK) || (err != nil && e.Code != test.want) {
			t.Errorf("token %d: %v", test.token, err)
		}
		if err == nil && f.Token != test.token {
			t.Errorf("token %d: %+v", test.token, f)
		}
	}
	// Another client passes a token in between.
	c.blur = func(op.Op) (bool, bool) {
		c.blur = nil
		if _, err := Pass(t.Context(), w.open(), "db", 90); err != nil {
			t.Error(err)
		}
		return true, false
	}
	if _, err := Pass(t.Context(), c, "db", 80); !errors.Is(err, &op.Error{Code: op.StaleToken}) {
		t.Errorf("80 after 90: %v", err)
	}
}

// TestRemake checks that an empty wait queue starts at 0 again when its numbers are nearly used up. With an ACL, it continues.
func TestRemake(t *testing.T) {
	defer func(n uint64) { recreateFrom = n }(recreateFrom)
	recreateFrom = 3
	w := newWorld(t)
	c := w.open()
	var names []string
	var last op.Zxid
	for i := range 8 {
		if i == 6 {
			acl := []op.ACL{{Perms: op.AllPerm &^ op.Admin, Scheme: "world", ID: "anyone"}}
			if _, err := c.Do(t.Context(), &op.SetACL{Path: "/locks/x", ACL: acl, Version: op.AnyVersion}); err != nil {
				t.Fatal(err)
			}
		}
		l, _ := NewLock(c, Spec{Name: "x", Rand: w})
		g, err := l.Acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if g.Token <= last {
			t.Errorf("token %d after %d", g.Token, last)
		}
		last = g.Token
		names = append(names, g.Path[len(g.Path)-1:])
		if err := g.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if got := strings.Join(names, ""); got != "01201234" {
		t.Errorf("the numbers were %s", got)
	}
}

// TestHistoryIsBounded checks that only the latest grants stay in the history.
func TestHistoryIsBounded(t *testing.T) {
	w := newWorld(t)
	c := w.open()
	for range keepRecords + 30 {
		l, _ := NewLock(c, Spec{Name: "x", Rand: w})
		g, err := l.Acquire(t.Context())
		if err == nil {
			err = g.Release(t.Context())
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	i, err := Inspect(t.Context(), c, "x")
	if err != nil || len(i.History) != keepRecords || i.History[0].Ended != Released {
		t.Errorf("%d tenures, %v", len(i.History), err)
	}
}
