package peer

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/health/condition"
)

// startPair starts the members 1 and 2, named n1 and n2.
func startPair(t *testing.T, m medium, change func(a, b *Config)) (a, b *node) {
	one, two := config(1, 1, 2), config(2, 1, 1)
	for _, cfg := range []*Config{&one, &two} {
		cfg.NameOf = func(id uint64) string { return []string{"", "n1", "n2"}[id] }
		cfg.Conditions, cfg.SlowRoundTrip = condition.NewList(slog.New(slog.DiscardHandler)), 250*time.Millisecond
	}
	if change != nil {
		change(&one, &two)
	}
	return startWith(t, m, one), startWith(t, m, two)
}

// expect checks that the member has exactly this condition about the link, or none if kind is nil.
func (n *node) expect(t *testing.T, kind *condition.Kind) {
	t.Helper()
	all := n.cfg.Conditions.Current()
	if (kind == nil && len(all) == 0) || (len(all) == 1 && all[0].Kind == kind && strings.Contains(all[0].Cause, "from n1 to n2")) {
		return
	}
	for _, c := range all {
		t.Errorf("got %s: %s", c.Problem, c.Cause)
	}
	t.Fatalf("want %+v", kind)
}

func (n *node) expectNoBreak(t *testing.T, class string) {
	t.Helper()
	if slices.ContainsFunc(n.history(), func(e string) bool { return strings.Contains(e, "down") && strings.HasSuffix(e, class) }) {
		t.Errorf("a stream broke: %q", n.history())
	}
}

func TestLargePacketsAreLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sim := newSimnet()
		a, b := startPair(t, sim, nil)
		awaitUp(t, a, b)
		sim.set(func() { sim.mtu = true })
		large := make([]byte, 4000)
		a.Send(2, Bulk, 1, large)
		a.Send(2, Urgent, 2, large)
		time.Sleep(11 * time.Second)
		a.expect(t, condition.PeerLosesLarge)
		a.expectNoBreak(t, "urgent")
		if got := b.received(); len(got) != 1 || got[0].Kind != 2 {
			t.Fatalf("%d frames have arrived, want the urgent one", len(got))
		}

		a.Send(2, Bulk, 1, large) // may still go to a stream with large packets
		time.Sleep(10 * time.Second)
		before := len(b.received())
		a.Send(2, Bulk, 1, large)
		b.awaitFrames(t, before+1)
		time.Sleep(time.Minute)
		a.expect(t, condition.PeerLosesLarge)

		sim.set(func() { sim.mtu = false })
		time.Sleep(15 * time.Second)
		a.expect(t, nil)
	})
}

func TestSnapshotFindsLostPackets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sim := newSimnet()
		sim.mtu = true
		a, b := startPair(t, sim, nil)
		b.onSnapshot = discardSnapshot
		awaitUp(t, a, b)
		send := func() error {
			return a.SendSnapshot(t.Context(), 2, nil, 1<<20, bytes.NewReader(make([]byte, 1<<20)), nil)
		}
		if send() == nil {
			t.Fatal("the network has lost nothing")
		}
		time.Sleep(10 * time.Second)
		check(t, send())
	})
}

func discardSnapshot(_ context.Context, _ uint64, t *Transfer) error {
	_, err := io.Copy(io.Discard, t)
	return err
}

// TestStalledReceiverIsNoLostPacket: a stream also stands still while its receiver waits for a disk, or is frozen.
func TestStalledReceiverIsNoLostPacket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sim := newSimnet()
		a, b := startPair(t, sim, func(a, b *Config) {
			a.SilenceTimeout = time.Hour // a new stream would wait for a mutex, which stops the time of the test
			b.Handler.(*recorder).onReceive = func(uint64, Frame) { time.Sleep(30 * time.Second) }
		})
		awaitUp(t, a, b)
		a.Send(2, Bulk, 1, nil)
		for i := range 60 {
			if i == 40 {
				time.AfterFunc(4*time.Second, sim.freeze(t))
			}
			time.Sleep(time.Second)
			if a.peer(2).losesLarge.Load() {
				t.Fatalf("the MTU is blamed after %d s", i)
			}
		}
	})
}

// TestThawDuringTheTestOfALink: a peer that thaws just too late for the large packets still answers the small ones.
func TestThawDuringTheTestOfALink(t *testing.T) {
	for frozen := time.Second; frozen <= 6*time.Second; frozen += 250 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			sim := newSimnet()
			sim.delay = 50 * time.Millisecond
			t.Cleanup(func() { time.Sleep(time.Minute) }) // for the packets on their way
			a, b := startPair(t, sim, func(a, _ *Config) { a.SilenceTimeout = time.Hour })
			awaitUp(t, a, b)
			time.AfterFunc(frozen, sim.freeze(t))
			a.peer(2).testLink(t.Context())
			if a.peer(2).losesLarge.Load() {
				t.Errorf("the MTU is blamed for a peer that was frozen for %v", frozen)
			}
		})
	}
}

// TestSlowLinkBreaksNothing: 300 ms of round trip, lost packets, 100 kB/s, and a socket buffer of 4 MiB.
func TestSlowLinkBreaksNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sim := newSimnet()
		sim.delay = 150 * time.Millisecond
		sim.lose = 9
		sim.rate = 100_000
		sim.buffer = 4 << 20
		a, b := startPair(t, sim, nil)
		b.onSnapshot = discardSnapshot
		awaitUp(t, a, b)
		time.Sleep(15 * time.Second)
		a.expect(t, condition.PeerDistant)

		large := make([]byte, 4<<20)
		a.Send(2, Bulk, 1, large)
		a.Send(2, Bulk, 1, large)
		time.Sleep(15 * time.Second)
		a.expect(t, condition.PeerBacklog)
		check(t, a.SendSnapshot(t.Context(), 2, make([]byte, maxHeader), 4<<20, bytes.NewReader(large), nil))
		b.awaitFrames(t, 2)
		time.Sleep(15 * time.Second)
		a.expect(t, condition.PeerDistant)
		a.expectNoBreak(t, "")
		b.expectNoBreak(t, "")
	})
}

// TestBusyLinkIsNoBacklog: a stream that is never idle, but keeps up, is no condition.
func TestBusyLinkIsNoBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sim := newSimnet()
		sim.rate = 200 << 10
		a, b := startPair(t, sim, nil)
		awaitUp(t, a, b)
		a.Send(2, Bulk, 1, make([]byte, 400<<10))
		for range 60 {
			a.Send(2, Bulk, 1, make([]byte, 100<<10))
			time.Sleep(time.Second / 2)
			a.expect(t, nil)
		}
	})
}

func TestSlowNameServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sim := newSimnet()
		sim.resolve = 5 * time.Second // the first server doesn't answer
		a, b := startPair(t, sim, nil)
		awaitUp(t, a, b)
	})
}

// filtered is a network in which a function decides about each connection.
type filtered struct {
	*simnet
	dial Dial
}

func (f filtered) Dial(ctx context.Context, addr string) (net.Conn, error) { return f.dial(ctx, addr) }

// TestMissingStreamNamesTheLink: a proxy that accepts and then closes is a broken link, also if only one stream is affected.
func TestMissingStreamNamesTheLink(t *testing.T) {
	for _, onlyBulk := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			sim := newSimnet()
			a, _ := startPair(t, filtered{sim, func(ctx context.Context, addr string) (net.Conn, error) {
				if onlyBulk && packetSizeOf(ctx) == smallPackets {
					return sim.Dial(ctx, addr)
				}
				here, there := net.Pipe()
				go func() { _, _ = readOpening(there); there.Close() }()
				return here, nil
			}}, func(a, _ *Config) {
				if onlyBulk {
					a.PingInterval, a.SilenceTimeout = time.Minute, time.Hour // no test of the link, which would find a way
				}
			})
			time.Sleep(4*time.Second + 2*a.cfg.MaxBackoff)
			a.expect(t, condition.PeerUnreachable)
		})
	}
}

// TestNameWithOldAddress: a member whose name still leads to its old address is reached at the address from which it connects.
func TestNameWithOldAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sim := newSimnet()
		sim.source = "192.0.2.4"
		a, b := startPair(t, filtered{sim, func(ctx context.Context, addr string) (net.Conn, error) {
			switch addr {
			case addrOf(2):
				<-ctx.Done()
				return nil, ctx.Err()
			case "192.0.2.4:7071":
				addr = addrOf(2)
			}
			return sim.Dial(ctx, addr)
		}}, nil)
		began := time.Now()
		awaitUp(t, a, b)
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("it took %v", took)
		}
	})
}

func TestOnlyNamesAreReplacedBySource(t *testing.T) {
	p := new(peer)
	known := []string{"192.0.2.1:1", "name:2"}
	for source, want := range map[string][]string{"192.0.2.4": {"192.0.2.4:2"}, "[2001:db8::4]": {"[2001:db8::4]:2"}, "127.0.0.6": nil} {
		forget := p.noteSource(sourced{ip: source})
		if got := p.candidates(known); !slices.Equal(got, slices.Concat(known, want)) {
			t.Errorf("from %s: %q", source, got)
		}
		forget()
		if len(p.candidates(known)) != len(known) {
			t.Errorf("%s is still tried without a stream", source)
		}
	}
}
