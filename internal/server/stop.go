package server

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// hangSeconds is for how long a stop waits for a disk that finishes nothing. A slow disk gets as much time as it needs.
const hangSeconds = 15

// ErrHung is the error of a stop that has given up. The caller must end the process, which has the same effect as a kill.
var ErrHung = errors.New("the stop hangs")

// stopWatch limits the wait for a stop, because a system call on a dead disk can't be interrupted.
type stopWatch struct {
	drain    time.Duration // that the front ends may take
	finished func() uint64 // counts the calls that the disk has finished
}

// run returns the result of serve, or ErrHung. serve must stop its front ends when ctx ends, then call endLife, and stop the members when
// life ends. A failure may begin these steps too.
func (w stopWatch) run(ctx context.Context, serve func(life context.Context, endLife func()) error) error {
	life, endLife := context.WithCancel(context.WithoutCancel(ctx))
	defer endLife()
	result := make(chan error, 1)
	go func() {
		defer endLife()
		result <- serve(life, endLife)
	}()
	select {
	case <-life.Done():
	case <-ctx.Done():
	}
	select {
	case <-life.Done():
	case <-time.After(w.drain + time.Second): // a front end hangs, for example in a write to the audit log
		endLife()
	}
	// The seconds are counted in ticks, so that a pause of the process doesn't count.
	seen, tick := w.finished(), time.Tick(time.Second)
	for idle := 0; idle < hangSeconds; idle++ {
		select {
		case err := <-result:
			return err
		case <-tick:
		}
		if now := w.finished(); now != seen {
			seen, idle = now, -1
		}
	}
	return fmt.Errorf("%w: the disk has finished no read or sync for %d s", ErrHung, hangSeconds)
}
