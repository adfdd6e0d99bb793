package check

import (
	"strings"
	"testing"
	"time"
)

func second(n int) time.Time { return time.Date(2000, 1, 1, 0, 0, n, 0, time.UTC) }

// TestContract changes a correct story, in which a holds a lock from second 10 to 20, while b waits from 15 and holds from 20 to 40.
func TestContract(t *testing.T) {
	type story struct {
		*Contract
		a, b *Hold
	}
	force := func(s story, f Force) {
		f.Thing = "lock"
		f.From, f.To = second(19), second(19)
		s.Forces = append(s.Forces, f)
	}
	for _, c := range []struct {
		name, want string
		change     func(story)
	}{
		{"correct", "", func(story) {}},

		{"two holders", "too many holders", func(s story) { s.a.Until = second(21) }},
		{"two of two", "", func(s story) {
			s.a.Until = second(21)
			s.a.Limit, s.b.Limit = 2, 2
		}},
		{"a writer beside a reader", "too many holders", func(s story) { s.a.Until, s.a.Limit = second(21), 100 }},
		{"two holders after a break", "", func(s story) {
			force(s, Force{Token: 1, Done: true})
			s.a.Until = second(23)
		}},
		{"two holders long after a removal", "too many holders", func(s story) {
			force(s, Force{})
			s.a.Until = second(30)
		}},
		{"two holders after the break of another grant", "too many holders", func(s story) {
			force(s, Force{Token: 7})
			s.a.Until = second(21)
		}},
		{"two holders after a handover", "too many holders", func(s story) {
			force(s, Force{Planned: true})
			s.a.Until = second(21)
		}},
		{"a renewal after a break", "false confirmation", func(s story) {
			force(s, Force{Token: 1, Done: true})
			s.a.Confirmed = second(20)
		}},
		{"a grant that arrives too late to be used", "", func(s story) {
			force(s, Force{Token: 1, Done: true})
			s.a.From, s.a.Until = second(50), second(50)
			s.Waits = nil
		}},
		{"a holder that the fence refuses", "unnoticed end", func(s story) {
			force(s, Force{})
			s.b.Ended = second(25)
		}},

		{"an early end", "end without a cause", func(s story) { s.a.Ended = second(19) }},
		{"an end after the time that was told", "", func(s story) { s.a.Ended, s.a.Valid = second(19), second(19) }},
		{"an end by a handover", "", func(s story) {
			force(s, Force{Planned: true})
			s.a.Ended = second(19)
		}},
		{"an end before the break", "end without a cause", func(s story) {
			force(s, Force{})
			s.a.Ended = second(18)
		}},

		{"a late grant", "free but not granted", func(s story) { s.b.From, s.Waits[0].To = second(30), second(30) }},
		{"a late grant during faults", "", func(s story) {
			s.b.From, s.Waits[0].To = second(30), second(30)
			s.Healthy = second(29)
		}},
		{"a late grant after a lost response", "", func(s story) {
			s.b.From, s.Waits[0].To = second(30), second(30)
			s.Holds = append(s.Holds, &Hold{Thing: "lock", From: second(20), Gone: second(29)})
		}},
		{"a late grant after a handover", "", func(s story) {
			force(s, Force{Planned: true})
			s.a.Ended, s.a.Gone = second(19), second(50)
			s.b.From, s.Waits[0].To = second(30), second(30)
		}},
		{"a late grant after a break", "free but not granted", func(s story) {
			force(s, Force{})
			s.a.Ended, s.a.Gone = second(19), second(50)
			s.b.From, s.Waits[0].To = second(30), second(30)
		}},
		{"a refusal of a free lock", "free but not granted", func(s story) {
			s.Waits = append(s.Waits, Wait{Thing: "lock", From: second(50), To: second(50), Refused: true})
		}},
		{"a refusal of a held lock", "", func(s story) {
			s.Waits = append(s.Waits, Wait{Thing: "lock", From: second(30), To: second(30), Refused: true})
		}},
	} {
		a := &Hold{Client: "a", Thing: "lock", Token: 1, Limit: 1, Asked: second(10), From: second(10), Valid: second(25), Until: second(20), Gone: second(20)}
		b := &Hold{Client: "b", Thing: "lock", Token: 2, Limit: 1, Asked: second(15), From: second(20), Valid: second(45), Until: second(40), Gone: second(40)}
		s := story{&Contract{
			Notice: 5 * time.Second, Grace: 10 * time.Second, Patience: 3 * time.Second, Holds: []*Hold{a, b},
			Waits: []Wait{{Client: "b", Thing: "lock", From: second(15), To: second(20)}},
		}, a, b}
		c.change(s)
		if err := s.Check(); (err == nil) != (c.want == "") || (err != nil && !strings.HasPrefix(err.Error(), c.want)) {
			t.Errorf("%s: Check() = %v, want %q", c.name, err, c.want)
		}
	}
}
