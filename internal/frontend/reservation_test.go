package frontend

import (
	"testing"
	"testing/synctest"
	"time"
	"unique"
)

func withAnswers() *Frontend {
	return &Frontend{Answers: &Pool{Total: 16 << 20}, Rooms: &Pool{Total: 8 << 20}}
}

func TestRoomsKeepTheOrderOfAClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := withAnswers()
		shop, bank := unique.Make("shop"), unique.Make("bank")
		f.Reserve(shop, 2<<20)
		f.Reserve(shop, 1<<20)

		large, small := f.Reserve(shop, 2<<20), f.Reserve(shop, LargeAnswer)
		if other := f.Reserve(bank, LargeAnswer); large.Granted() || small.Granted() || !other.Granted() {
			t.Errorf("granted: large %t, small %t, of another client %t; want only the last", large.Granted(), small.Granted(), other.Granted())
		}

		large.Release()
		if !small.Granted() {
			t.Error("the small room still waits after the large one has given up")
		}
	})
}

func TestOverdraftSparesOthers(t *testing.T) {
	f := withAnswers()
	shop, bank := unique.Make("shop"), unique.Make("bank")

	var all int64
	for range 100 {
		taken, _ := f.Overdraw(shop, nil, 1<<20)
		all += taken
	}
	if other := f.Answers.TryTake(bank, 1<<20); all != 32<<20 || !other {
		t.Errorf("shop got %d bytes, and bank some: %t; want twice the pool, and true", all, other)
	}

	f.Answers.Give(shop, all)
	f.Answers.Give(bank, 1<<20)
	if p := f.Answers; p.used != 0 || p.overdrawn != 0 || len(p.overdrafts) != 0 {
		t.Errorf("%d bytes are used and %v overdrawn, want none", p.used, p.overdrafts)
	}
}

func TestWaitingRoomStopsNoOtherClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := withAnswers()
		f.Rooms.TryTake(unique.Make("frozen"), 4<<20)
		f.Rooms.TryTake(unique.Make("slow"), 1<<20)
		large := f.Reserve(unique.Make("shop"), 2<<20)

		for i := range 1000 {
			small := f.Reserve(unique.Make("bank"), LargeAnswer)
			if large.Granted() || !small.Granted() {
				t.Fatalf("granted in round %d: large %t, small %t; want only the small one", i, large.Granted(), small.Granted())
			}
			small.Release()
		}
	})
}

// keepRooms takes rooms of n bytes until one is refused.
func keepRooms(t *testing.T, f *Frontend, n int) (kept []*Room) {
	for range 100 {
		r := f.Reserve(unique.Make("shop"), n)
		select {
		case <-r.over:
			kept = append(kept, r)
		case <-time.After(time.Minute):
			r.Release()
			return kept
		}
	}
	t.Fatal("rooms are granted without end")
	return nil
}

func TestOverdueRoomsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := withAnswers()
		for size, want := range map[int]int{1 << 20: 16 + 4, 8 << 20: 2 + 2} { // overdue, and in the share
			kept := keepRooms(t, f, size)
			other := f.Reserve(unique.Make("bank"), size)
			if len(kept) != want || !other.Granted() {
				t.Errorf("shop has %d rooms of %d bytes, and bank one: %t; want %d and true", len(kept), size, other.Granted(), want)
			}

			for _, r := range append(kept, other) {
				r.Release()
				r.Release()
			}
			if used := f.Rooms.Usage().Used; used != 0 {
				t.Errorf("%d bytes are held for nobody", used)
			}
		}
	})
}

func TestRoomsStayInShareWhileMuchIsUnread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, bank := withAnswers(), unique.Make("bank")
		for range 25 {
			f.Overdraw(bank, nil, 1<<20)
		}
		before := len(keepRooms(t, f, 1<<20))

		f.Answers.Give(bank, 25<<20)
		if after := len(keepRooms(t, f, 1<<20)); before != 4 || after != 16 {
			t.Errorf("got %d rooms, and %d more once bank has read; want 4 and 16", before, after)
		}
	})
}
