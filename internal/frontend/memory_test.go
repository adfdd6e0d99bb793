package frontend

import (
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/limits/budget"
	"github.com/coord-kv/coord/op"
)

// small returns a Frontend with 8 MiB for connections and watches, and counts that are out of reach.
func small() *Frontend {
	const many = 1_000_000
	f := New(Config{
		Backend: &sizedMember{bytes: 1 << 50}, // leaves nothing to borrow
		Conns:   many, Requests: many, Polls: many, Watches: many, ZooKeeperWatches: many,
		Budget: budget.For(1<<30, budget.Options{Bodies: 1 << 20, Answers: 1 << 20}),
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
	f.ReportRefusals(conditions)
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
	if got, want := f.ClientBytes(), int64(100_000*watchBytes); got != want {
		t.Errorf("ClientBytes() = %d, want %d for the exempt watches", got, want)
	}
	f.SetPressure(budget.Tight)
	if n, err := leak(f.Polls, 0); n != 2<<20/pollBytes || !strings.Contains(err.Error(), "nearly used up") {
		t.Errorf("poll %d got %v; want the refusal after 2 MiB, with its reason", n, err)
	}
	if f.Watches.TryTake(leaking, 1) || !f.Watches.TryTake(modest, 500) {
		t.Error("want no more exempt watches for the client that has the most, and some for another")
	}
	f.SetPressure(budget.Tight)
	if f.Watches.TryTake(modest, 100) {
		t.Error("the next measurement has raised the limit of exempt watches")
	}
	if f.Bodies.TryTake(modest, 600<<10) || !f.Bodies.TryTake(modest, 400<<10) {
		t.Error("want half of the share of bodies")
	}
	f.Bodies.Give(modest, 400<<10)
	f.SetPressure(budget.Full)
	if f.Bodies.TryTake(modest, 300<<10) || !f.Bodies.TryTake(modest, 200<<10) {
		t.Error("with full memory, want a quarter of the share of bodies")
	}
	f.SetPressure(budget.Roomy)
	if !f.Watches.TryTake(leaking, 1) || !f.Bodies.TryTake(modest, 600<<10) {
		t.Error("the limits haven't come back")
	}
}

// sizedMember is a member whose state has this size.
type sizedMember struct {
	Backend
	bytes int64
}

func (m *sizedMember) StateMemory() int64 { return m.bytes }

func (*sizedMember) ViewNow(op.ReadOptions) (*fsm.View, op.ReadInfo, error, bool) {
	return fsm.New().View(), op.ReadInfo{}, nil, true
}

// TestClientsBorrowFromData: clients get what the data leaves free, and keep it. Neither a leak nor a crowd takes all room for writes.
func TestClientsBorrowFromData(t *testing.T) {
	const mib = 1 << 20
	b, member := budget.Of(1024*mib), new(sizedMember)
	f := New(Config{Backend: member, Budget: b, Conns: 1000, Logger: slog.New(slog.DiscardHandler), Refused: func(string) {}})
	fill := func(clients int) (used int64) {
		for more := true; more; {
			more = false
			for i := range clients {
				more = f.Memory.TryTake(testClient(i), mib) || more
			}
		}
		return f.Memory.Usage().Used
	}
	if leaked := fill(1); b.Borrowed(leaked) != 0 {
		t.Errorf("one client has %d MiB, of which %d are the data's", leaked/mib, b.Borrowed(leaked)/mib)
	}
	if err := (&Listener{Conns: f.Conns, Bytes: 2 * mib}).take(testClient(0)); err != nil {
		t.Errorf("the leaking client can't connect: %v", err)
	}
	member.bytes = b.Data
	if used := fill(200); used > b.Clients {
		t.Errorf("beside the largest data, clients have %d MiB, want at most %d", used/mib, b.Clients/mib)
	}
	member.bytes = mib
	used := fill(200)
	if room := b.Data - b.Borrowed(used) - member.bytes; used < 450*mib || room < b.Data/8 {
		t.Errorf("beside little data, clients have %d MiB and leave it %d; want 450, and an eighth of its part", used/mib, room/mib)
	}
	if pool, load := f.Fullest(); pool != f.Memory || load < 1 {
		t.Errorf("the fullest pool is %s with the load %.2f, want the full memory", pool.Name, load)
	}
	member.bytes = b.Data / 4
	if err := f.Memory.Take(modest, 1000); err == nil || !strings.Contains(err.Error(), "more memory") {
		t.Errorf("after the data has grown, a new client got %v; want a refusal with advice", err)
	}
	member.bytes = 0
	f.Memory.withhold(b.Clients/2, true) // as under pressure
	if total := f.Memory.Usage().Total; total != b.Clients {
		t.Errorf("under pressure, clients may have %d MiB, want only their own part", total/mib)
	}
}

// TestRefusalAfterDataHasGrown: the refusal names the data as the cause, and no limit of 0. Only a
// large client is refused for its own use, which decides between 429 and 503.
func TestRefusalAfterDataHasGrown(t *testing.T) {
	const mib, clients = 1 << 20, 12
	b, member := budget.Of(1024*mib), new(sizedMember)
	f := New(Config{Backend: member, Budget: b, Conns: 1000, Logger: slog.New(slog.DiscardHandler), Refused: func(string) {}})
	for i := range clients {
		if err := f.Memory.Take(testClient(i), 35*mib); err != nil {
			t.Fatal(err)
		}
	}

	member.bytes = b.Data
	const cause = " bytes for connections, watches and waiting requests at this member, which has lowered its limits because its data has grown; "
	for _, test := range []struct {
		client int
		own    bool
		want   string
	}{
		{1, true, "192.0.2.1 would have more than an equal part, and gets no more" + cause + "close some, or give the member more memory"},
		{clients, false, "other clients have used up the capacity, and leave 192.0.2.12 no" + cause + "give the member more memory"},
	} {
		r, ok := errors.AsType[*Refusal](f.Memory.Take(testClient(test.client), 1))
		if !ok || r.OwnUse != test.own || r.Err.Detail != test.want {
			t.Errorf("Take() of client %d = %+v; want OwnUse %t, and %q", test.client, r, test.own, test.want)
		}
	}
}

// TestRefusalNamesMemory: if the memory sets a limit, raising its option alone changes nothing, and the refusal says so.
func TestRefusalNamesMemory(t *testing.T) {
	for memory, want := range map[int64]bool{192 << 20: true, 8 << 30: false} {
		f := New(Config{Backend: &sizedMember{bytes: memory}, Budget: budget.Of(memory), Conns: 16_384, Logger: slog.New(slog.DiscardHandler), Refused: func(string) {}})
		for _, p := range []*Pool{f.Conns, f.Bodies, f.Answers} {
			if err := p.Take(leaking, p.Total); strings.Contains(err.Error(), "more memory") != want {
				t.Errorf("with %d MiB, %s refuses with %v; want advice to add memory: %v", memory>>20, p.Name, err, want)
			}
		}
	}
}
