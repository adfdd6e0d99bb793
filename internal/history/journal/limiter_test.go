package journal

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
)

// TestTurns: a client waits for one scan of each other client at most, however many those have sent.
func TestTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := &scanLimiter{running: make(chan struct{}, maxScans), clients: map[any]*line{}}
		ctx, giveUp := context.WithCancel(t.Context())
		began, end := make(chan string, 100), make(chan struct{})
		for _, client := range slices.Concat(slices.Repeat([]string{"shop", "crm"}, 20), []string{"hr"}) {
			go func() {
				if done, err := limiter.await(ctx, client); err == nil {
					began <- client
					<-end
					done()
				}
			}()
			synctest.Wait()
		}
		end <- struct{}{}
		synctest.Wait()
		var got []string
		for len(began) > 0 {
			got = append(got, <-began)
		}
		if want := []string{"shop", "crm", "hr"}; !slices.Equal(got, want) {
			t.Errorf("after one scan has ended, those of %q have begun; want %q", got, want)
		}
		giveUp()
		close(end)
		synctest.Wait()
		if len(limiter.clients) > 0 || len(limiter.running) > 0 {
			t.Errorf("at the end, %d clients and %d scans are left; want none", len(limiter.clients), len(limiter.running))
		}
	})
}
