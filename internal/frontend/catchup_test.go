package frontend

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestCatchUp: long work is limited, all of it is done, and short work doesn't wait for it.
func TestCatchUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &Frontend{catchUp: make(chan struct{}, 2)}
		var mu sync.Mutex
		working := 0
		most := 0
		done := 0
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() {
				f.CatchUp(ManyEvents, func() {
					mu.Lock()
					working++
					most = max(most, working)
					mu.Unlock()
					time.Sleep(time.Second) // simulated
					mu.Lock()
					working--
					done++
					mu.Unlock()
				})
			})
		}
		synctest.Wait()
		short := false
		f.CatchUp(ManyEvents-1, func() { short = true })
		mu.Lock()
		if !short || done != 0 {
			t.Errorf("%d long ones were done before the short one", done)
		}
		mu.Unlock()
		wg.Wait()
		if done != 20 || most != 2 {
			t.Errorf("%d were done, up to %d at a time", done, most)
		}
	})
}
