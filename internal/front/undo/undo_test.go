package undo_test

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/protocol/history"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/op"
)

func put(path, data string) op.Op {
	return &op.Create{Path: path, Data: []byte(data), Parents: true, Replace: true}
}

func (r *rig) contents(root string) map[string]string {
	all := map[string]string{}
	for _, n := range r.nodes(root) {
		all[n.Path] = string(n.Data)
	}
	return all
}

func (r *rig) fill(dir string, nodes int) {
	txn := &op.Txn{}
	for i := range nodes {
		txn.Then = append(txn.Then, put(fmt.Sprintf("%s/%04d", dir, i), "v"))
	}
	r.do(txn)
}

// TestRollback: after random changes, a subtree is as it was, whatever the size of windows and transactions.
func TestRollback(t *testing.T) {
	for seed := range uint64(30) {
		r := newRig(t, seed, 16<<20)
		r.memory = 300 << r.Rand.IntN(6)
		change := func() {
			for i := range 25 {
				path := "/s"
				for range 1 + r.Rand.IntN(3) {
					path += []string{"/a", "/a-b", "/b"}[r.Rand.IntN(3)]
				}
				r.do(put(path, fmt.Sprint(i)))
				if r.Chance(4) {
					r.remove(op.Parent(path))
				}
			}
		}
		change()
		r.do(put("/s", "top"))
		want, zxid := r.contents("/s"), r.View().Zxid()
		change()
		r.do(&op.SetLimits{Limits: op.Limits{TxnOps: 8}})
		u, err := r.undoOf(r.reader().At(ctx, "/s", true, history.Moment{Zxid: zxid}))
		if err == nil {
			_, err = u.Apply(ctx, func(int, int) {})
		}
		if got := r.contents("/s"); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d: after the undo, the nodes are %v, %v; want %v", seed, got, err, want)
		}
	}
}

// TestWriteAfterComparison: what the user hasn't seen isn't overwritten.
func TestWriteAfterComparison(t *testing.T) {
	r := newRig(t, 1, 16<<20)
	r.do(put("/a", "old"))
	zxid := r.View().Zxid()
	r.do(put("/a", "seen"))
	r.do(put("/a", "unseen"))
	u, _ := r.undoOf(r.reader().At(ctx, "/a", true, history.Moment{Zxid: zxid}))
	u.Compared = zxid + 1
	if _, err := u.Apply(ctx, func(int, int) {}); !errors.Is(err, &op.Error{Code: op.BadVersion}) || r.contents("/a")["/a"] != "unseen" {
		t.Errorf("Apply() = %v, and the nodes are %v; want bad_version, and no change", err, r.contents("/a"))
	}
}

// TestBoundedMemory: the memory of an undo doesn't depend on its size. Another client has deleted the parent, which is alone in its window.
func TestBoundedMemory(t *testing.T) {
	r := newRig(t, 1, 16<<20)
	r.do(put("/a", "top"))
	r.do(put("/a/"+strings.Repeat("0", 2000)+"/x", ""))
	r.fill("/a/b", 4000)
	r.remove("/a/b")
	r.do(&op.Delete{Path: "/a", If: op.Always, Recursive: true})
	for _, memory := range []int{300 << 10, 2000} {
		reader, charged := r.reader(), 0
		reader.Memory = memory
		reader.Charge = func(bytes int) error {
			charged += bytes
			return nil
		}
		tree, err := reader.Deleted(ctx, "/a", r.first, r.last)
		if err != nil {
			t.Fatal(err)
		}
		if e, err := tree.Next(ctx, ""); err != nil || e.Path != "/a" {
			t.Fatalf("with %d bytes, the first entry is %+v, %v; want /a", memory, e, err)
		}
		if memory < 10_000 {
			continue
		}
		u, _ := r.undoOf(tree, nil)
		if report, err := u.Apply(ctx, func(int, int) {}); err != nil || report.Changes() != 4002 || charged == 0 || charged > memory {
			t.Errorf("Apply() = %+v, %v with %d bytes; want 4002 changes with up to %d", report, err, charged, memory)
		}
	}
}

// TestDeletionThatFillsJournal: the records of the undo don't push out those that it needs.
func TestDeletionThatFillsJournal(t *testing.T) {
	r := newRig(t, 1, 1<<20)
	dir := "/" + strings.Repeat("d", 300)
	r.fill(dir, 1900)
	r.do(&op.SetLimits{Limits: op.Limits{TxnOps: 100}})
	r.remove(dir)
	r.memory = 200 << 10
	defer r.journal.Stretch()()
	if report, err := r.bringBack(dir); err != nil || report.Changes() != 1901 {
		t.Errorf("the undo returns %+v, %v; want 1901 changes", report, err)
	}
}

// TestMaxData: an undo that doesn't fit changes nothing.
func TestMaxData(t *testing.T) {
	r := newRig(t, 1, 16<<20)
	r.fill("/a", 1000)
	used := r.View().Size()
	r.remove("/a")
	freed := used - r.View().Size()
	u, _ := r.undoOf(r.reader().Deleted(ctx, "/a", r.first, r.last))
	u.Free = freed / 2
	if _, err := u.Apply(ctx, func(int, int) {}); !errors.Is(err, &op.Error{Code: op.NoSpace}) || len(r.nodes("/a")) > 0 {
		t.Errorf("with half of the room, Apply() = %v; want no_space, and no change", err)
	}
	u.Free = freed * 5 / 4
	if _, err := u.Apply(ctx, func(int, int) {}); err != nil {
		t.Errorf("with enough room, Apply() = %v", err)
	}
}

// TestItemsWithOneID: one range of deletions has taken two items with the same id and data. Narrower ranges add nothing afterwards.
func TestItemsWithOneID(t *testing.T) {
	r := newRig(t, 1, 16<<20)
	q, _ := queue.New(r.Guest(), "q")
	for range 3 {
		if _, err := q.Push(ctx, []byte("same"), 0); err != nil {
			t.Fatal(err)
		}
		if r.first == r.last {
			r.remove("/queues/q")
		}
	}
	for _, r.first = range []op.Zxid{r.first, r.last, r.first} {
		_, err := r.bringBack("/queues")
		if info, _ := q.Info(ctx, newest); err != nil || info.Len != 3 {
			t.Fatalf("after the undo of %d-%d, the queue has %d items, %v; want 3", r.first, r.last, info.Len, err)
		}
	}
}

// TestLatchDeletedTwice: the counts of two rounds must not add up.
func TestLatchDeletedTwice(t *testing.T) {
	r := newRig(t, 1, 16<<20)
	for _, id := range []string{"first", "second"} {
		r.do(put("/latches/l", "2"))
		r.do(put("/latches/l/"+id, ""))
		r.remove("/latches/l")
	}
	report, err := r.bringBack("/latches")
	if want := map[string]string{"/latches/l": "2", "/latches/l/first": ""}; err != nil || report.Lost != 1 || !reflect.DeepEqual(r.contents("/latches/l"), want) {
		t.Errorf("the undo returns %+v, %v, and the latch is %v; want %v", report, err, r.contents("/latches/l"), want)
	}
}

// TestTwoAtOnce: beside a producer and another undo, each item comes back once, and no other item gets its delay.
func TestTwoAtOnce(t *testing.T) {
	for seed := range uint64(60) {
		r := newRig(t, seed, 16<<20)
		q, _ := queue.New(r.Guest(), "q")
		delay := time.Duration(seed%2) * time.Hour
		q.PushWith(ctx, []byte("old"), queue.Pushing{Delay: delay})
		r.remove("/queues/q")
		q.Push(ctx, []byte("new"), 0)
		r.Go(func() { q.Push(ctx, []byte("new"), 0) })
		for range 2 {
			r.Go(func() { r.bringBack("/queues/q") })
		}
		r.Run()
		items, _, _, _ := q.Items(ctx, queue.Page{}, newest)
		wrongDelay := func(x queue.Item) bool { return (x.Due != 0) != (string(x.Data) == "old" && delay > 0) }
		if len(items) != 3 || slices.ContainsFunc(items, wrongDelay) {
			t.Fatalf("seed %d: the items are %+v; want two new ones, and the old one with a delay of %s", seed, items, delay)
		}
	}
}
