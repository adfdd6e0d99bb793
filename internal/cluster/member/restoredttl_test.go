package member

import (
	"bytes"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/backup"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

// stateWithTTLs returns a state whose nodes were created ten seconds before its last write, which
// is now. The session of lingering and lock-0000000002 is alive.
func stateWithTTLs(t *testing.T, version uint32) *fsm.Machine {
	m := fsm.New()
	m.Apply(&op.Batch{Requests: []*op.Request{{Op: &op.SetLevel{Level: version}}}})
	requests := []*op.Request{{Op: &op.OpenSession{Timeout: time.Minute}}}
	for _, o := range []*op.Create{
		{Path: "/expired", Kind: op.TTL, TTL: 15 * time.Second},
		{Path: "/period", Kind: op.TTL, TTL: 90 * time.Second},
		{Path: "/due-0000000001", Kind: op.TTL, TTL: 90 * time.Second}, // the delay of a queue's item
		{Path: "/at-least", Kind: op.TTL, TTL: 40 * time.Second},
		{Path: "/lock-0000000001", Kind: op.TTL, TTL: 40 * time.Second}, // a lock delay
		{Path: "/lingering", Kind: op.Ephemeral, TTL: 40 * time.Second},
		{Path: "/lock-0000000002", Kind: op.Ephemeral, TTL: 40 * time.Second},
	} {
		requests = append(requests, &op.Request{Op: o, Session: 1})
	}
	for _, res := range m.Apply(&op.Batch{Requests: requests}).Results {
		if res.Err != nil {
			t.Fatal(res.Err)
		}
	}
	m.Apply(&op.Batch{Age: uint64((10 * time.Second).Milliseconds()), Latest: op.Time(time.Now().UnixMilli())})
	return m
}

// Each state is restored a minute after its backup. The time is simulated.
func TestRestoreContinuesTTLs(t *testing.T) {
	// The seconds that each node has left at the restore.
	current := map[string]int{
		"expired": 0, "period": 20, "due-0000000001": 20, "at-least": 30, "lock-0000000001": 30, "lingering": 40, "lock-0000000002": 40,
	}
	unproved := map[string]int{
		"expired": 5, "period": 80, "due-0000000001": 80, "at-least": 30, "lock-0000000001": 30, "lingering": 40, "lock-0000000002": 40,
	}
	for name, test := range map[string]struct {
		members, running int
		version          uint32
		imported         bool
		want             map[string]int
	}{
		"one member":                {members: 1, running: 1, version: fsm.MaxLevel, want: current},
		"three members":             {members: 3, running: 3, version: fsm.MaxLevel, want: current},
		"two of three members":      {members: 3, running: 2, version: fsm.MaxLevel, want: current},
		"an older state version":    {members: 1, running: 1, version: stateversion.CalendarClock, want: current},
		"before the calendar clock": {members: 1, running: 1, version: stateversion.CalendarClock - 1, want: unproved},
		"an import from ZooKeeper":  {members: 3, running: 3, imported: true, want: map[string]int{"period": 15}},
	} {
		t.Run(name, func(t *testing.T) {
			inRack(t, test.members, func(s *rack) {
				var file bytes.Buffer
				var err error
				if test.imported {
					_, err = backup.WriteImported(&file, importWithTTL(s.t).View(), time.Now())
				} else {
					_, err = backup.Write(&file, stateWithTTLs(s.t, test.version).View(), 7, time.Now())
				}
				must(s.t, err)
				time.Sleep(time.Minute)

				state, info, err := backup.Load(&file, "backup")
				must(s.t, err)
				first := s.machines[0]
				first.cfg.Disk.Dir = "/n1"
				must(s.t, backup.Restore(state, info, backup.Target{Disk: first.cfg.Disk, Name: "n1", Members: s.list, Now: time.Now()}))
				for i := range test.running {
					s.restart(i)
				}
				s.expectEnds(test.want)
			})
		})
	}
}

// importWithTTL returns a state from ZooKeeper with a node of 15 s, which was last set long ago. Its
// client can't set it during the move, so it gets its full time, as a session does.
func importWithTTL(t *testing.T) *fsm.Machine {
	source := fsm.New()
	source.Apply(&op.Batch{Wall: 1, Requests: []*op.Request{{Op: &op.Create{Path: "/period", Kind: op.TTL, TTL: 15 * time.Second}}}})
	m, err := fsm.Import(2<<56, nil, source.Nodes(), new(sync.WaitGroup))
	must(t, err)
	return m
}

// expectEnds checks that no child of the root ends before its seconds are over, or much later.
func (s *rack) expectEnds(seconds map[string]int) {
	s.t.Helper()
	const late = 8 * time.Second // for the start of the cluster, and for the reaper
	start := time.Now()
	for left := true; left; time.Sleep(time.Second) {
		v, _, err := s.machines[0].View(s.t.Context(), op.ReadOptions{Level: op.Linearizable})
		passed := time.Since(start)
		if err != nil && passed < late {
			continue
		}
		must(s.t, err)

		left = false
		names := slices.Collect(v.ChildNames(op.Root))
		for name, n := range seconds {
			end, exists := time.Duration(n)*time.Second, slices.Contains(names, name)
			if (!exists && passed < end) || (exists && passed > end+late) {
				s.t.Fatalf("%s after the restore, /%s exists: %t; want it to end after %s", passed, name, exists, end)
			}
			left = left || exists
		}
	}
}
