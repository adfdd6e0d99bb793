package fsm

import (
	"slices"
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
)

const hour = 3_600_000

// withTTLs returns a state with three TTL nodes of an hour. Its last batch was at the time 1000.
func withTTLs(stateVersion uint32) *machine {
	m := initial()
	m.Apply(&op.Batch{Requests: []*op.Request{{Op: &op.SetLevel{Level: stateVersion}}}})
	b := &op.Batch{Latest: 1000}
	for _, path := range []string{"/a", "/at-least", "/lock-0000000001"} {
		b.Requests = append(b.Requests, &op.Request{Op: &op.Create{Path: path, Kind: op.TTL, TTL: time.Hour}})
	}
	m.Apply(b)
	return m
}

func TestCalendar(t *testing.T) {
	later := op.Batch{Earliest: 1001 + hour, Latest: 1002 + hour}
	for name, test := range map[string]struct {
		stateVersion uint32
		before       func(*machine)
		next         op.Batch
		want         []string
	}{
		"proved time counts, but not for locks": {stateVersion: 3, next: later, want: []string{"/a"}},
		"not in state version 2":                {stateVersion: 2, next: later},
		"not beyond Earliest":                   {stateVersion: 3, next: op.Batch{Earliest: 1000 + hour, Latest: 2 * hour}},
		"not in addition to Age":                {stateVersion: 3, next: op.Batch{Age: hour, Earliest: 1000 + hour}},
		"a clock that goes back delays nothing": {stateVersion: 3, next: op.Batch{Age: hour + 1, Earliest: 5}, want: []string{"/a", "/at-least", "/lock-0000000001"}},
		"not after a batch without bounds":      {stateVersion: 3, next: later, before: func(m *machine) { m.Apply(&op.Batch{}) }},
		"not after a change of members":         {stateVersion: 3, next: later, before: func(m *machine) { m.SetRole(2, op.Voter) }},
		"also after a restore":                  {stateVersion: 3, next: later, before: func(m *machine) { m.Rebase(100) }, want: []string{"/a"}},
		"a change starts the time again": {stateVersion: 3, next: op.Batch{Age: 5}, before: func(m *machine) {
			m.Apply(&op.Batch{Earliest: 2 * hour, Requests: []*op.Request{{Op: &op.Set{Path: "/a", If: op.Always}}}})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			m := withTTLs(test.stateVersion)
			if test.before != nil {
				test.before(m)
			}
			audit(t, m)
			m = revive(t, m)
			if due := slices.Sorted(slices.Values(m.DueAt(&test.next, 10))); !slices.Equal(due, test.want) {
				t.Errorf("DueAt(%+v, 10) = %q, want %q", test.next, due, test.want)
			}
			test.next.Requests = []*op.Request{{Op: &op.Reap{Paths: []string{"/a", "/at-least", "/lock-0000000001"}}}}
			if n := m.Apply(&test.next).Results[0].Count; n != int64(len(test.want)) {
				t.Errorf("%d nodes were deleted, want %q", n, test.want)
			}
			audit(t, m)
		})
	}
}
