package replica

import (
	"math"
	"testing"
	"testing/synctest"

	"github.com/coord-kv/coord/op"
)

// A member whose driver is blocked becomes stale, although its core publishes nothing. One that is starting doesn't blame its disk.
func TestStalledMemberIsStale(t *testing.T) {
	for serving, want := range map[bool]*op.Error{true: errStalled, false: errApplying} {
		synctest.Test(t, func(t *testing.T) {
			r, stop, _ := startReplica(t, &gatedDisk{})
			defer stop()
			r.driver.lock()
			defer r.driver.unlock()
			p := *r.Published()
			p.Serving, p.CurrentUntil = serving, r.after(0) // as if the cluster had other voters
			r.pub.Store(&p)
			why, changed := r.Stale()
			if why != nil {
				t.Fatalf("serving=%t: Stale() = %v before CurrentUntil has passed, want nil", serving, why)
			}
			<-changed
			why, _ = r.Stale()
			if why != want {
				t.Errorf("serving: %v; the reason is %v", serving, why)
			}

			r.updateStale(&p) // as during a replay, in which the core's clock stands still
			why, _ = r.Stale()
			if why != want {
				t.Errorf("serving=%t: Stale() = %v after an overdue verdict, want %v", serving, why, want)
			}
			p.CurrentUntil = math.MaxUint64
			r.updateStale(&p)
			why, _ = r.Stale()
			if why != nil {
				t.Errorf("serving=%t: Stale() = %v after a current verdict, want nil", serving, why)
			}
		})
	}
}
