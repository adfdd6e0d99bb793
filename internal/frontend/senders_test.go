package frontend

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
)

type sendFunc func()

func (f sendFunc) SendAll() { f() }

// TestBlockedSenders: connections that were woken together all get their turn, although each of them blocks its sender.
func TestBlockedSenders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var began atomic.Int32
		blocked := sendFunc(func() {
			began.Add(1)
			<-t.Context().Done()
		})
		s := Senders{woken: []Sender{blocked, blocked, blocked, blocked}} // as if no goroutine had run since they were added
		s.Add(blocked)
		synctest.Wait()
		if n := began.Load(); n != 5 {
			t.Errorf("%d of 5 connections have begun to send", n)
		}
	})
}
