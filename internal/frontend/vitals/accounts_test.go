package vitals

import (
	"strconv"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/op"
)

func TestFullestAccountsAreBounded(t *testing.T) {
	record(t, func(t *testing.T, m *machine, r *Recorder) {
		const accounts = 10_000
		ops := []op.Op{&op.SetLevel{Level: fsm.MaxLevel}}
		for i := range accounts {
			ops = append(ops, &op.SetAccount{Name: "a" + strconv.Itoa(i)})
		}
		m.write(t, ops...)

		reads := 0
		r.Use = func(_ *fsm.View, name string) limits.AccountUse {
			reads++
			n, _ := strconv.ParseInt(name[1:], 10, 64)
			return limits.AccountUse{Sessions: limits.Gauge{Used: n, Limit: 1}, Results: limits.Gauge{Used: 1, Limit: n}}
		}
		got := r.FullestAccounts()
		if len(got) != 2*MaxFullest || got["a9999"].Sessions.Used == 0 || got["a1"].Results.Used == 0 {
			t.Errorf("got %v, want the ten closest to each of two limits", got)
		}

		r.FullestAccounts()
		time.Sleep(time.Second)
		r.FullestAccounts()
		if reads/accounts != 2 {
			t.Errorf("%d searches, want one for each second", reads/accounts)
		}
	})
}
