package frontend

import (
	"testing"
	"unique"
)

func withAnswers() *Frontend {
	return &Frontend{Answers: &Pool{Total: 16 << 20}, Rooms: &Pool{Total: 8 << 20}}
}

func TestRoomsKeepTheOrderOfAClient(t *testing.T) {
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
