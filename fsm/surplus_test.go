package fsm

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// TestFloodOfNames: for nine days, clients take more locks a day than the share has room for.
func TestFloodOfNames(t *testing.T) {
	const maxData, perDay = 2 << 20, 600
	rng := rand.New(rand.NewPCG(1, 1)) // only one row uses it
	for name, lockOf := range map[string]func(n int) string{
		"orders":          func(n int) string { return fmt.Sprint("/locks/order-", n) },
		"paths":           func(n int) string { return fmt.Sprintf("/orders/%d/a/lock", n) },
		"recurring users": func(int) string { return fmt.Sprint("/locks/user-", rng.IntN(perDay)) },
		"busy names":      func(n int) string { return fmt.Sprint("/locks/shard-", n%10) },
	} {
		if name != "orders" && testenv.Sample(t) {
			continue
		}

		t.Run(name, func(t *testing.T) {
			c := newOldClient(t, 8)
			c.maxData = maxData
			held, _ := c.lock("/locks/held")
			c.do(&op.Create{Path: "/history/locks/held/note", Kind: op.TTL, TTL: 2 * week})
			c.hold("/app/nightly", 0)
			c.wait(day)

			var nightly, flood []string
			for n := range 9 * perDay {
				if n%perDay == 0 {
					nightly = append(nightly, c.hold("/app/nightly", 0))
				}
				flood = append(flood, c.hold(lockOf(n), 50*time.Millisecond))
				c.advance(day / perDay)
				if n%10 > 0 {
					continue
				}

				c.reap()
				if size := c.m.Size(); size > maxData/7 {
					t.Fatalf("after %d locks, the state has %d bytes; want about an eighth of %d", n, size, maxData)
				}
			}

			c.expect("ttl", held, "/history/locks/held/note")
			c.expect("ttl", nightly[len(nightly)-6:]...)
			c.expect("ttl", flood[len(flood)-30:]...)
			c.expect("container", "/app")
			if size := c.m.Size(); size < maxData/10 {
				t.Errorf("the state has only %d bytes; want about an eighth of %d", size, maxData)
			}
		})
	}
}

func TestHoldersAreNoSurplus(t *testing.T) {
	c := newOldClient(t, 8)
	c.maxData = 2 << 20
	past := c.hold("/locks/nightly", 0)
	for n := range 500 {
		c.lock(fmt.Sprint("/locks/", n))
	}

	c.wait(day)
	c.expect("ttl", past)
}

func TestPastHoldersGiveWayToData(t *testing.T) {
	c := newOldClient(t, 8)
	c.maxData = 1 << 20
	for n := range 120 {
		c.hold(fmt.Sprint("/locks/", n), time.Second)
	}

	c.do(&op.Create{Path: "/data", Data: make([]byte, c.maxData*95/100)})
	c.reap()
	if size := c.m.Size(); size >= c.maxData {
		t.Errorf("the state has %d bytes, want less than %d", size, c.maxData)
	}
	c.expect("ttl", "/history/locks/119/t-0000000000")
}

// A lock that is never free loses its past holders too, oldest first.
func TestSurplusLeavesNoGap(t *testing.T) {
	c := newOldClient(t, 8)
	held, _ := c.lock("/locks/a")
	var records []string
	for range 900 {
		records = append(records, c.hold("/locks/a", time.Second))
	}

	c.maxData = 2 << 20
	c.reap()
	history, _ := c.m.nodes.Get("/history/locks/a")
	c.expect("ttl", held)
	c.expect("", records[0])
	c.expect("ttl", records[len(records)-history.children()+1:]...)
}

// The leader waits a tick between two rounds, so a round for each level would fall behind a flood.
func TestDeepPathsGoInFewRounds(t *testing.T) {
	const maxData, perRound = 1 << 20, 10
	c := newOldClient(t, 8)
	for n := range 1000 {
		c.hold(fmt.Sprintf("/orders/%d/a/b/c/lock", n), time.Millisecond)
		if n%perRound == 0 {
			c.do(&op.Reap{Paths: append(c.m.Due(0, 1000), c.m.surplus(maxData, 1000)...)})
		}

		if size := c.m.Size(); size > maxData/2 {
			t.Fatalf("after %d locks, the state has %d bytes; want under half of %d", n, size, maxData)
		}
	}
}

// Past holders give way to a lower limit only where that can make room for a write.
func TestLoweredLimit(t *testing.T) {
	for _, test := range []struct {
		data, locks int
		stay        bool
	}{{200_000, 50, true}, {90_000, 50, false}, {0, 3000, false}} {
		c := newOldClient(t, 8)
		c.do(&op.Create{Path: "/data", Data: make([]byte, test.data)})
		for n := range test.locks {
			c.hold(fmt.Sprint("/locks/", n), time.Second)
		}
		c.reap()
		before := c.m.Size()

		c.maxData = 110_000
		c.reap()
		if size := c.m.Size(); (test.stay && size != before) || (!test.stay && size >= c.maxData) {
			t.Errorf("%+v: with the limit %d, the state goes from %d to %d bytes", test, c.maxData, before, size)
		}
	}
}
