package frontend

import (
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/budget"
	"github.com/coord-kv/coord/internal/protocol/condition"
)

// small returns a Frontend with 8 MiB for connections and watches, and counts that are out of reach.
func small() *Frontend {
	const many = 1_000_000
	f := New(Config{
		Conns: many, Requests: many, Polls: many, Watches: many, ZooKeeperWatches: many, BodyBytes: 1 << 20, AnswerBytes: 1 << 20,
		Logger: slog.New(slog.DiscardHandler), Refused: func(string) {},
	})
	f.Memory.Total = 8 << 20
	f.SetPressure(budget.Roomy)
	return f
}

var (
	leaking = ClientAt(netip.MustParseAddr("10.0.0.1"))
	modest  = ClientAt(netip.MustParseAddr("10.0.0.2"))
)

func leak(p *Pool, textBytes int) (n int, err error) {
	for ; n < 100_000; n++ {
		if err := p.TakeWith(leaking, textBytes); err != nil {
			return n, err
		}
	}
	return n, nil
}

func TestLeakEndsAtMemory(t *testing.T) {
	const share = 7 << 20 / 2
	for _, test := range []struct {
		pool            func(*Frontend) *Pool
		textBytes, want int
	}{
		{func(f *Frontend) *Pool { return f.Polls }, 0, share / pollBytes},
		{func(f *Frontend) *Pool { return f.Watches }, 0, share / watchBytes},
		{func(f *Frontend) *Pool { return f.Watches }, 60_000, share / (watchBytes + 120_000)},
		{func(f *Frontend) *Pool { return f.ZooKeeperWatches }, 0, share / ZooKeeperWatchBytes},
	} {
		f := small()
		p := test.pool(f)
		n, err := leak(p, test.textBytes)
		if n != test.want || err == nil || !strings.Contains(err.Error(), "give the member more memory") {
			t.Errorf("%s: refused after %d with %v; want after %d, with advice", p.Name, n, err, test.want)
		}
		if err := p.TakeWith(modest, test.textBytes); err != nil {
			t.Errorf("%s: another client got %v", p.Name, err)
		}
		if err := (&Listener{Conns: f.Conns, Bytes: HTTPConnBytes}).take(leaking); err != nil {
			t.Errorf("%s: the leaking client can't connect: %v", p.Name, err)
		}
		p.GiveWith(modest, test.textBytes)
		for range n {
			p.GiveWith(leaking, test.textBytes)
		}
		if used := f.Memory.Usage().Used; used != HTTPConnBytes || p.Usage().Used != 0 {
			t.Errorf("%s: %d bytes and %d units are left, want only the connection", p.Name, used, p.Usage().Used)
		}
	}
}

func TestLeakIsACondition(t *testing.T) {
	f, conditions := small(), condition.NewList(slog.New(slog.DiscardHandler))
	f.ReportLeaks(conditions)
	_, err := leak(f.Polls, 0)
	if got := conditions.Current(); len(got) != 1 || !strings.Contains(err.Error(), got[0].Cause) {
		t.Errorf("after %v, the conditions are %v; want one with that cause", err, got)
	}
}

func TestTightMemory(t *testing.T) {
	f := small()
	f.Exempt("max-subscriptions")
	if n, err := leak(f.Watches, 100); err != nil {
		t.Errorf("with an explicit option, watch %d was refused: %v", n, err)
	}
	f.SetPressure(budget.Tight)
	if n, err := leak(f.Polls, 0); n != 2<<20/pollBytes || !strings.Contains(err.Error(), "nearly used up") {
		t.Errorf("poll %d got %v; want the refusal after 2 MiB, with its reason", n, err)
	}
	if f.Watches.TryTake(modest, 1) || f.Bodies.TryTake(modest, 600<<10) || !f.Bodies.TryTake(modest, 400<<10) {
		t.Error("want no more exempt watches, and half of the share of bodies")
	}
	if why := f.refusesAll(); why != "" {
		t.Errorf("the member isn't ready: %s", why)
	}
	f.Bodies.Give(modest, 400<<10)
	f.SetPressure(budget.Full)
	if f.Bodies.TryTake(modest, 300<<10) || !f.Bodies.TryTake(modest, 200<<10) {
		t.Error("with full memory, want a quarter of the share of bodies")
	}
	f.SetPressure(budget.Roomy)
	if !f.Watches.TryTake(modest, 1) || !f.Bodies.TryTake(modest, 600<<10) {
		t.Error("the limits haven't come back")
	}
}
