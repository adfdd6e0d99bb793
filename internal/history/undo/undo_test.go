package undo_test

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/internal/recipe/lock"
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

// TestElectionWithOwnPath: an undo doesn't end the term of an election that is outside of /elections.
func TestElectionWithOwnPath(t *testing.T) {
	r := newRig(t, 1, 16<<20)
	campaign := func() *lock.Term {
		e, _ := lock.NewElection(r.Open(), lock.Candidacy{Name: "/shop/leader"})
		term, err := e.Campaign(ctx)
		if err != nil {
			t.Fatal(err)
		}
		return term
	}
	r.do(put("/shop/leader/url", "right"))
	first := campaign()
	zxid := r.View().Zxid()
	r.do(put("/shop/leader/url", "wrong"))
	first.Resign(ctx)
	second := campaign()
	u, err := r.undoOf(r.reader().At(ctx, "/shop", true, history.Moment{Zxid: zxid}))
	if err == nil {
		_, err = u.Apply(ctx, func(int, int) {})
	}
	leader, _ := lock.LeaderOf(ctx, r.operator, "/shop/leader")
	if url := r.contents("/shop")["/shop/leader/url"]; err != nil || url != "right" || leader.Token != second.Token {
		t.Errorf("Apply() = %v; the url is %q, and the term %d, want %d", err, url, leader.Token, second.Token)
	}
}

// TestNewerTimerWithOwnPath: an undo doesn't open a lock that a minimum hold keeps closed. The timer of a transfer is the same node.
func TestNewerTimerWithOwnPath(t *testing.T) {
	r := newRig(t, 1, 16<<20)
	r.do(put("/shop/url", "right"))
	zxid := r.View().Zxid()
	l, _ := lock.NewLock(r.Open(), lock.Spec{Name: "/shop/job", AtLeast: time.Hour})
	g, err := l.Acquire(ctx)
	if err != nil {
		t.Fatal(err)
	}
	g.Release(ctx)
	u, err := r.undoOf(r.reader().At(ctx, "/shop", true, history.Moment{Zxid: zxid}))
	if err == nil {
		_, err = u.Apply(ctx, func(int, int) {})
	}
	if _, kept := r.contents("/shop")["/shop/job/at-least"]; err != nil || !kept {
		t.Errorf("Apply() = %v, and has left %v, want the minimum hold", err, r.contents("/shop"))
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

// TestRepeatedWithComparison: a repetition passes over what the first attempt has restored, and keeps newer nodes.
func TestRepeatedWithComparison(t *testing.T) {
	r := newRig(t, 1, 16<<20)
	r.do(put("/a", "old"))
	zxid := r.View().Zxid()
	r.do(put("/a", "wrong"))
	for attempt := range 2 {
		u, _ := r.undoOf(r.reader().At(ctx, "/a", true, history.Moment{Zxid: zxid}))
		u.Compared = zxid + 1
		err := u.Tree.EndAt(ctx, u.Compared)
		if err == nil {
			_, err = u.Apply(ctx, func(int, int) {})
		}
		r.do(put(fmt.Sprint("/a/", attempt), ""))
		if got := r.contents("/a"); err != nil || got["/a"] != "old" || len(got) != 2+attempt {
			t.Fatalf("attempt %d returns %v, and the nodes are %v; want the old data and the newer nodes", attempt, err, got)
		}
	}
}

// TestHiddenQuota: a refusal has the numbers of a quota only if the caller may read its node.
func TestHiddenQuota(t *testing.T) {
	r := newRig(t, 1, 16<<20)
	r.fill("/teams/shop/cart", 5)
	r.remove("/teams/shop/cart")
	r.do(&op.SetQuota{Path: "/teams", Quota: op.Quota{HardCount: 5}})
	if _, err := r.bringBack("/teams/shop"); !strings.Contains(fmt.Sprint(err), "room for 3 nodes") {
		t.Errorf("with the right to read /teams, the undo returns %v; want its room", err)
	}
	r.do(&op.SetACL{Path: "/teams", Version: op.AnyVersion, ACL: []op.ACL{{Scheme: "ip", ID: "10.0.0.1", Perms: op.AllPerm}}})
	if _, err := r.bringBack("/teams/shop"); !errors.Is(err, &op.Error{Code: op.QuotaExceeded}) || strings.ContainsAny(err.Error(), "0123456789") {
		t.Errorf("without that right, the undo returns %v; want quota_exceeded without numbers", err)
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

// TestHighestSequenceNumber: a directory comes back with the highest number of all its lives.
func TestHighestSequenceNumber(t *testing.T) {
	for _, lives := range [][]int{{5, 1, 1}, {1, 5, 1}, {1, 1, 5}} {
		r := newRig(t, 1, 16<<20)
		child := &op.Create{Path: "/a/n-", Sequence: true, Parents: true}
		for _, children := range lives {
			for range children {
				r.do(child)
			}
			r.first = 0
			r.remove("/a")
		}
		if _, err := r.bringBack("/a"); err != nil {
			t.Fatal(err)
		}
		if res, err := r.Guest().Do(ctx, child); err != nil || res.Path < "/a/n-0000000005" {
			t.Errorf("after lives with %v children, Create returns %+v, %v; want a number from 5 on", lives, res, err)
		}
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
