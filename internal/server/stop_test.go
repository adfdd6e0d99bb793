package server

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A stop waits for a slow disk however long that takes, but not for one that hangs.
func TestStopWatch(t *testing.T) {
	for _, c := range []struct {
		name  string
		drain time.Duration // that the front ends take
		syncs int
		sync  time.Duration
		want  error
	}{
		{"a slow disk", 0, 100, 14 * time.Second, nil},
		{"long requests", time.Minute, 1, 14 * time.Second, nil},
		{"a disk that hangs", 0, 1, time.Hour, ErrHung},
		{"a front end that hangs", time.Hour, 0, 0, ErrHung},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour) // an idle disk is no fault before the stop
			defer cancel()
			var finished atomic.Uint64
			ended := make(chan struct{})
			err := stopWatch{time.Minute, finished.Load}.run(ctx, func(_ context.Context, endLife func()) error {
				defer close(ended)
				<-ctx.Done()
				time.Sleep(c.drain)
				endLife()
				for range c.syncs {
					time.Sleep(c.sync)
					finished.Add(1)
				}
				return nil
			})
			if !errors.Is(err, c.want) {
				t.Errorf("the stop with %s returns %v, want %v", c.name, err, c.want)
			}
			<-ended
		})
	}
}
