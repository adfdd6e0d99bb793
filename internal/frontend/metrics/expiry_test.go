package metrics

import (
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// TestExpired: the sessions of waiting requests expire when their member fails. No client is lost.
func TestExpired(t *testing.T) {
	state := fsm.New()
	state.Apply(&op.Batch{Requests: []*op.Request{
		{Op: &op.OpenSession{Timeout: time.Minute, Secret: op.Hash{1}}},
		{Op: &op.OpenSession{Timeout: time.Minute, Secret: op.Hash{2}, Lease: true}},
		{Op: &op.OpenSession{Timeout: time.Minute}},
	}})

	m := New()
	m.Expired([]op.SessionID{1, 2, 3}, state.View(), fsm.New().View())
	families, err := m.Registry().Gather()
	if err != nil {
		t.Fatal(err)
	}

	got := map[string]float64{}
	for _, f := range families {
		if f.GetName() == "coord_sessions_expired_total" {
			for _, series := range f.Metric {
				got[series.Label[0].GetValue()] = series.Counter.GetValue()
			}
		}
	}
	if got["session"] != 1 || got["lease"] != 1 {
		t.Errorf("the expiries are %v, want one session and one lease", got)
	}
}
