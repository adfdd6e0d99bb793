package iolock

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Virtual time passes while goroutines wait for the lock, and they get it one at a time, in order.
func TestWaitersLetTimePass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Mutex
		var all sync.WaitGroup
		got := make([]time.Duration, 3)
		began := time.Now()
		for i := range got {
			all.Go(func() {
				m.Lock()
				defer m.Unlock()
				got[i] = time.Since(began)
				time.Sleep(time.Second)
			})
			synctest.Wait()
		}
		if m.TryLock() {
			t.Fatal("TryLock took a lock that is held")
		}
		all.Wait()
		if want := []time.Duration{0, time.Second, 2 * time.Second}; !slices.Equal(got, want) {
			t.Errorf("Lock returned after %v, want %v", got, want)
		}
		if !m.TryLock() {
			t.Error("TryLock didn't take a free lock")
		}
	})
}
