package core

import (
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/limits/budget"
	"github.com/coord-kv/coord/op"
)

// TestMeasuredMemory: a follower whose memory is used up stops growth everywhere, however far the data is from max-data.
func TestMeasuredMemory(t *testing.T) {
	for _, maxData := range []int64{0, 1 << 30} {
		c := &cluster{t: t}
		c.found(3, Config{MaxData: maxData})
		measure := func(p budget.Pressure) {
			c.cores[3].SetMemoryUse(MemoryUse{Bytes: 400 << 20, Pressure: p})
			c.ticks(2)
		}
		expect := func(id uint64, o op.Op, refusal string) {
			t.Helper()
			if err := c.do(id, o).Err; (err == nil) != (refusal == "") || (err != nil && !strings.Contains(err.Error(), refusal)) {
				t.Errorf("max-data %d: %s at n%d got %v, want the refusal %q", maxData, o.Verb(), id, err, refusal)
			}
		}
		measure(budget.Tight)
		expect(1, &op.Create{Path: "/a", Data: make([]byte, 1000)}, "")
		measure(budget.Full)
		expect(1, &op.Create{Path: "/b"}, "memory limit of member 3")
		expect(3, &op.Create{Path: "/b"}, "the memory of member 3 is used up (400 MiB in use")
		expect(2, &op.Delete{Path: "/a", If: op.Always}, "")
		measure(budget.Full)
		expect(2, &op.Create{Path: "/b"}, "memory limit of member 3")
		measure(budget.Tight)
		expect(2, &op.Create{Path: "/b"}, "")
	}
}

// TestBorrowedMemory: what the clients of one member have borrowed lowers max-data everywhere, until they give it back.
func TestBorrowedMemory(t *testing.T) {
	c := &cluster{t: t}
	c.found(3, Config{MaxData: 100_000})
	create := func(id uint64, path string, borrowed int64) *op.Error {
		c.cores[3].SetBorrowed(borrowed)
		c.ticks(2)
		return c.do(id, &op.Create{Path: path, Data: make([]byte, 50_000)}).Err
	}
	if err := create(1, "/a", 40_000); err != nil {
		t.Fatalf("data that fits beside the clients got %v", err)
	}
	for id, want := range map[uint64]string{1: "its clients need a part", 3: "connections and watches at member 3"} {
		if err := create(id, "/b", 60_000); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("at n%d, more data got %v, want a refusal with %q", id, err, want)
		}
	}
	if err := create(1, "/b", 0); err != nil {
		t.Errorf("after the clients have gone, more data got %v", err)
	}
}

// TestMemoryWarningDoesNotFlap: steady use moves the size back and forth across the threshold.
func TestMemoryWarningDoesNotFlap(t *testing.T) {
	c := &cluster{t: t}
	c.found(1, Config{MaxData: 1_000_000})
	expect := func(size, ticks int, want *condition.Kind) {
		t.Helper()
		c.do(1, &op.Create{Path: "/a", Data: make([]byte, size), Replace: true})
		c.ticks(ticks)
		if got := c.cores[1].memory.raised; got != want {
			t.Errorf("%d ticks after a write of %d bytes, the condition is %v, want %v", ticks, size, got, want)
		}
	}

	expect(770_000, 1, nil)
	expect(810_000, 1, condition.MemoryNearlyFull)
	expect(770_000, 100, condition.MemoryNearlyFull)
	expect(770_000, settleTicks, nil)

	expect(810_000, 1, condition.MemoryNearlyFull)
	expect(600_000, 1, nil)
}
