package frontend

import (
	"testing"
	"testing/synctest"
	"time"
	"unique"
)

// TestHolders: however many connections of a client take all they can, their neighbour finds room for a large request.
func TestHolders(t *testing.T) {
	const (
		share = 32 << 20
		chunk = 16 << 10
		large = 1 << 20
	)
	client := unique.Make("proxy")
	for _, n := range []int{1, 80, 1000} {
		p := &Pool{Total: 2 * share}
		greedy := make([]Holder, n)
		for taken := true; taken; {
			taken = false
			for i := range greedy {
				taken = p.TryTakeFor(&greedy[i], client, chunk) || taken
			}
		}
		u := p.Usage()
		if fits := p.TryTakeFor(new(Holder), client, large); !fits || u.Used < share/2 || u.Waits != int64(n) {
			t.Errorf("%d holders have %d bytes after %d waits, and the neighbour fits: %t; want half of the share, one wait each, and true", n, u.Used, u.Waits, fits)
		}
	}
	p := &Pool{Total: 2 * share}
	if p.TryTakeFor(new(Holder), client, share+1) || !p.TryTakeFor(new(Holder), client, share) {
		t.Error("TryTakeFor doesn't give a lone connection exactly its client's share")
	}
}

// TestHolderIsRemembered: a slow reader isn't new again before each of its responses, but it is after a pause.
func TestHolderIsRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 1 << 20
		p, client := &Pool{Total: 64 << 20}, unique.Make("proxy")
		var slow Holder
		p.TryTakeFor(&slow, client, size)
		for p.TryTakeFor(new(Holder), client, size) {
		}
		time.Sleep(10 * time.Second)
		p.GiveFor(&slow, client, size)
		if p.TryTakeFor(&slow, client, size) {
			t.Fatal("the slow reader got the room again at once, want it to wait")
		}
		time.Sleep(time.Hour)
		if !p.TryTakeFor(&slow, client, size) {
			t.Error("the slow reader still waits after an hour, want it to get the room")
		}
	})
}
