package journal

import (
	"fmt"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/op"
)

// job creates n nodes of about 300 bytes in a new directory, and deletes it. It returns the zxid
// before the deletion.
func (r *rig) job(dir string, n int) op.Zxid {
	for i := range n {
		r.do(put(fmt.Sprint(dir, "/", i), strings.Repeat("x", 200)))
	}

	before := r.m.Zxid()
	r.do(&op.Delete{Path: dir, If: op.Always, Recursive: true})
	r.Work(r.t.Context())
	return before
}

// reaches requires that a subtree can be read as it was at a zxid.
func (r *rig) reaches(path string, zxid op.Zxid) {
	r.t.Helper()
	if _, err := r.reader().At(r.t.Context(), path, true, history.Moment{Zxid: zxid}); err != nil {
		r.t.Fatalf("At(%s, %d) at zxid %d failed: %v", path, zxid, r.m.Zxid(), err)
	}
}

// TestAgedJournal: after any number of directories, a busy one leaves the history of a quiet one.
// That of the old directories is complete or refused.
func TestAgedJournal(t *testing.T) {
	for name, test := range map[string]struct {
		app         string
		jobs, nodes int
		pause       op.Time
	}{
		"in quick succession": {"/app", 150, 30, 0},
		"one a day":           {"/app", 150, 30, day},
		"deep in the tree":    {"/prod/eu/app", 40, 30, 0},
		"with space left":     {"/app", 40, 12, 0},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, 256<<10)
			dir := func(i int) string { return fmt.Sprint(test.app, "/run-", i) }
			var began []op.Zxid
			for i := range test.jobs {
				began = append(began, r.m.Zxid())
				r.pause += test.pause
				r.job(dir(i), test.nodes)
				if i%35 == 34 {
					r.save()
					r.restart()
				}
			}

			before := r.m.Zxid()
			r.do(put(test.app+"/config", "wrong"))
			r.beat(test.app+"/heartbeats", 1500)
			r.reaches(test.app+"/config", before)

			if n := len(r.groups[groupOf(test.app)]); n > maxLanes {
				t.Errorf("the group has %d lanes, want at most %d", n, maxLanes)
			}
			for i, zxid := range began {
				if all, h := r.scan(dir(i)); h.Zxid <= zxid && len(all) != 2*test.nodes+2 {
					t.Errorf("%s has %d records after %+v, want %d", dir(i), len(all), h, 2*test.nodes+2)
				}
			}
		})
	}
}

// TestIdleLanesGiveUpSpace: a deletion of a third of the journal fits, and a small history stays.
func TestIdleLanesGiveUpSpace(t *testing.T) {
	for name, prefix := range map[string]string{"in its group": "/app/run-", "in other groups": "/run-"} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, 256<<10)
			r.do(put("/quiet", "1"), put("/quiet", "2"))
			for i := range 20 {
				r.job(fmt.Sprint(prefix, i), 50)
			}
			r.save()
			r.restart()

			r.pause += 30 * day
			r.reaches("/app/orders", r.job("/app/orders", 250))
			r.has("/quiet", "1")
		})
	}
}

func TestDeletionOutlastsFlood(t *testing.T) {
	locks := func(r *rig) {
		for i := range 600 {
			for _, dir := range []string{"/locks/", "/history/locks/", "/app/orders/"} {
				r.job(fmt.Sprint(dir, i), 1)
			}
		}
	}
	for name, flood := range map[string]func(*rig){
		"lock names": locks,
		"directories": func(r *rig) {
			for i := range 40 {
				r.job(fmt.Sprint("/app/run-", i), 12)
			}
			r.beat("/app/heartbeats", 1500)
		},
		"six days later": func(r *rig) {
			r.pause += 6 * day
			r.beat("/app/heartbeats", 1500)
		},
		"the leader's clock is a year ahead": func(r *rig) {
			r.skew = 365 * day
			r.beat("/app/heartbeats", 1500)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, 256<<10)
			before := r.job("/app/users", 80)
			flood(r)
			r.reaches("/app/users", before)
		})
	}
}

// TestEndedLaneHidesOlderRecords: the lost records may have had an ACL that hides the first ones of
// the subtree, which are in the lane of its parent.
func TestEndedLaneHidesOlderRecords(t *testing.T) {
	r := newRig(t, 1<<20)
	r.beat("/app/jobs/first", 50)
	for i := range 16 {
		r.do(put(fmt.Sprint("/app/old/", i), strings.Repeat("x", 300)))
	}
	r.job("/app/old", 1)
	deleted := r.m.Zxid()

	r.pause += 8 * day
	for i := range 150 {
		r.job(fmt.Sprint("/app/jobs/", i), 20)
	}
	if all, h := r.scan("/app/old"); len(all) > 0 || h.Zxid < deleted {
		t.Errorf("/app/old has %d records and the horizon %+v, want none up to zxid %d", len(all), h, deleted)
	}
}

// TestOneRequestUsesFewLanes: a scan needs a segment of each in memory.
func TestOneRequestUsesFewLanes(t *testing.T) {
	r := newRig(t, 1<<20)
	for i := range 60 * 20 {
		r.do(put(fmt.Sprint("/app/", i%60, "/", i), strings.Repeat("x", 300)))
	}
	r.job("/app", 0)

	used := 0
	for l := range r.lanes() {
		if s := l.newest(); s != nil && s.last.Zxid == r.m.Zxid() {
			used++
		}
	}
	if used > ownLanes+openGuests {
		t.Errorf("the deletion is in %d lanes, want at most %d", used, ownLanes+openGuests)
	}
}
