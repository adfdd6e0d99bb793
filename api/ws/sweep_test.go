package ws

import (
	"slices"
	"testing"
	"time"
)

// TestSlots: the due connections are found while others are added and removed. A removed connection can't change the
// time of the one that uses its slot now.
func TestSlots(t *testing.T) {
	var x slots
	var all []*conn
	come := func(next time.Duration) *conn {
		c := new(conn)
		x.add(c)
		c.sweep.next.Store(int64(next))
		all = append(all, c)
		return c
	}
	check := func(by time.Duration) {
		t.Helper()
		due := x.due(by, nil)
		for _, c := range all {
			if got, want := slices.Contains(due, c), time.Duration(c.sweep.next.Load()) <= by; got != want {
				t.Errorf("at %d: due %t, want %t", by, got, want)
			}
		}
		if (by == forever && len(due) != len(all)) || x.len != len(all) {
			t.Errorf("%d due and %d open, of %d", len(due), x.len, len(all))
		}
	}
	for i := range 2*blockLen + 1 {
		come(time.Duration(i % 7))
	}
	check(3)
	check(forever)
	for i := 0; i < len(all); i += 3 {
		gone := all[i]
		all = slices.Delete(all, i, i+1)
		x.remove(gone)
		gone.sweep.next.Store(0) // like a goroutine that doesn't know yet that the connection has ended
	}
	check(3)
	check(forever)
	blocks := len(x.blocks)
	for range blockLen / 2 {
		come(5)
	}
	check(3)
	check(forever)
	if len(x.blocks) != blocks {
		t.Errorf("%d blocks, %d before", len(x.blocks), blocks)
	}
	for _, c := range all {
		x.remove(c)
	}
	all = nil
	check(forever)
}
