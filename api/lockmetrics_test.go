package api

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// counted is a fixture whose member reports lock events to its metrics.
func counted(t testing.TB) *fixture {
	f := newFixture(t)
	f.m.tell(func() { f.m.metrics = f.s.metrics })
	return f
}

func (f *fixture) wantMetrics(t *testing.T, wants ...string) {
	t.Helper()
	text := "\n" + string(f.must("GET", "/metrics", "").body)
	for _, want := range wants {
		if !strings.Contains(text, "\n"+want+"\n") {
			var like []string
			name, _, _ := strings.Cut(want, " ")
			name, _, _ = strings.Cut(name, "{")
			for line := range strings.Lines(text) {
				if strings.HasPrefix(line, name) {
					like = append(like, line)
				}
			}
			t.Errorf("there is no %s, but\n%s", want, strings.Join(like, ""))
		}
	}
}

// TestLockCounters: grants of locks and their ends are counted, for any client and request.
func TestLockCounters(t *testing.T) {
	f := counted(t)
	f.must("POST", "/v1/locks/a?owner=one", "")
	f.send("POST", "/v1/locks/a?owner=two", "") // not free: it gives up at once
	waits := f.follow(t, "/v1/locks/a?hold&ttl=4s&owner=three")
	waits.want("waiting 1")
	f.wantMetrics(t, `coord_locks_held{mode="exclusive"} 1`, `coord_lock_waiters 1`,
		`coord_lock_acquisitions_total{result="acquired"} 1`, `coord_lock_acquisitions_total{result="gave_up"} 1`)
	f.must("DELETE", "/v1/locks/a?force", "")
	waits.next()
	f.wantMetrics(t, `coord_lock_acquisitions_total{result="acquired"} 2`, `coord_lock_lost_total{reason="broken_by_admin"} 1`,
		`coord_lock_wait_duration_seconds_count 2`, `coord_lock_hold_duration_seconds_count 1`, `coord_lock_waiters 0`)
	f.must("POST", "/v1/locks/b?ttl=4s", "")
	f.m.pass(10 * time.Second) // both holders' sessions end
	f.wantMetrics(t, `coord_lock_lost_total{reason="session_expired"} 2`, `coord_locks_held{mode="exclusive"} 0`,
		`coord_lock_hold_duration_seconds_count 3`)
}

// TestElectionCounters: terms are counted, and so are elections with candidates.
func TestElectionCounters(t *testing.T) {
	f := counted(t)
	a := f.follow(t, "/v1/elections/e?hold&candidate=a")
	a.next()
	b := f.follow(t, "/v1/elections/e?hold&candidate=b")
	b.next()
	f.wantMetrics(t, `coord_elections 1`, `coord_election_leader_changes_total 1`)
	a.conn.Close()
	b.next()
	f.wantMetrics(t, `coord_elections 1`, `coord_election_leader_changes_total 2`, `coord_lock_acquisitions_total{result="acquired"} 0`)
}

// TestServiceGauge: instances are counted by their health.
func TestServiceGauge(t *testing.T) {
	f := counted(t)
	for i, status := range []string{"passing", "passing", "critical"} {
		target := fmt.Sprintf("/v1/services/web/instances/i%d", i)
		f.must("PUT", target, `{"address": "10.0.0.1", "port": 80, "ttl": "1m", "status": "`+status+`"}`)
	}
	f.must("PUT", "/v1/nodes/services/web/stray", "not an instance")
	f.wantMetrics(t, `coord_service_instances{state="passing"} 2`, `coord_service_instances{state="critical"} 1`, `coord_service_instances{state="warning"} 0`)
}

// TestLockEventsOfOtherMembers: lock events of requests to another member are tracked here, but counted there.
func TestLockEventsOfOtherMembers(t *testing.T) {
	f := newFixture(t)
	m := f.s.metrics
	report := func(kind fsm.LockEventKind, at op.Time, mine bool) {
		m.Turn(fsm.LockEvent{Kind: kind, Path: "/locks/x/a-lock-0000000001", Came: 1000, Why: fsm.Expired}, at, mine)
	}
	report(fsm.LockGranted, 2000, false)
	report(fsm.GrantEnded, 5000, true)
	report(fsm.WaitEnded, 5000, false)
	m.Turn(fsm.LockEvent{Kind: fsm.LockGranted, Path: "/queues/x/a-lock-0000000001"}, 1, true)
	m.Turn(fsm.LockEvent{Kind: fsm.TermBegan, Path: "/locks/x"}, 1, true)
	f.wantMetrics(t, `coord_lock_acquisitions_total{result="acquired"} 0`, `coord_lock_acquisitions_total{result="session_expired"} 0`,
		`coord_lock_hold_duration_seconds_sum 3`, `coord_lock_lost_total{reason="session_expired"} 1`, `coord_election_leader_changes_total 0`)
}

// TestDeliveryTimes: the delivery time of live events is measured for every transport. Events from the history aren't measured.
func TestDeliveryTimes(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		b.m.tell(func() { b.m.metrics = b.s.metrics })
		measured := func() float64 {
			synctest.Wait()
			return metric(t, b.s, "coord_watch_delivery_duration_seconds{}")
		}
		b.write(set("/a", "1"))
		b.ask("/v1/watch/a?since=0").body()
		if measured() != 0 {
			t.Error("an event was measured that happened before the watch")
		}
		c := b.events("/v1/watch/a")
		defer c.conn.Close()
		ws := b.wsDial(frame.Subprotocol)
		ws.open()
		ws.send(&frame.Watch{ID: 2, Path: "/a"})
		next[*frame.Watching](ws)
		answer := make(chan string, 1)
		poll := b.ask("/v1/watch/a?wait=10s")
		go func() { answer <- poll.body() }()
		synctest.Wait()
		b.write(set("/a", "2"))
		c.message()
		next[*frame.Events](ws)
		<-answer
		if measured() != 3 {
			t.Errorf("%v deliveries were measured", measured())
		}
		ws.ws.Close()
	})
}

// TestFenceMetric: a refused token counts as one rejection.
func TestFenceMetric(t *testing.T) {
	f := counted(t)
	f.must("POST", "/v1/fence/disk?token=7", "")
	f.send("POST", "/v1/fence/disk?token=6", "")
	f.wantMetrics(t, `coord_fencing_rejections_total 1`)
}
