package replica

import (
	"testing"
	"testing/synctest"
)

// A member whose driver is blocked becomes stale, although its core publishes nothing.
func TestStalledMemberIsStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, stop, _ := startReplica(t, &gatedDisk{})
		defer stop()
		r.driver.lock()
		defer r.driver.unlock()
		p := *r.Published()
		p.CurrentUntil = r.after(0) // as if the cluster had other voters
		r.pub.Store(&p)
		why, changed := r.Stale()
		if why != nil {
			t.Fatal(why)
		}
		<-changed
		why, _ = r.Stale()
		if why != errStalled {
			t.Errorf("the reason is %v", why)
		}
	})
}
