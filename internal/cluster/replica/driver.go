package replica

import (
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"time"
)

// driver ensures that one goroutine at a time drives the core.
//
// There is a loop for this. But waking the loop for a single request, and then the goroutine that waits for the result,
// takes longer than syncing the request to a fast disk. So the goroutine that makes a request drives the core itself if
// no other goroutine does. It runs one iteration, which also processes the requests of others. The loop processes what
// arrives meanwhile, so that no goroutine works for others any longer. Under constant load, the loop does all the work
// in large batches. This is called flat combining (Hendler, Incze, Shavit, Tzafrir: Flat Combining and the
// Synchronization-Parallelism Tradeoff, SPAA 2010).
//
// The lock is a channel, because tests run in virtual time (testing/synctest). There, time passes while goroutines wait
// for a channel, but not while they wait for a mutex.
type driver struct {
	token   chan struct{} // contains a token, which the driving goroutine takes out
	running bool          // the loop is running
	quiet   atomic.Uint32 // iterations since the last one with several inputs
	err     error         // why the member can't continue
}

func (d *driver) init() {
	d.token = make(chan struct{}, 1)
	d.unlock()
}

func (d *driver) lock()   { <-d.token }
func (d *driver) unlock() { d.token <- struct{}{} }

func (d *driver) tryLock() bool {
	select {
	case <-d.token:
		return true
	default:
		return false
	}
}

// gather lets goroutines that are about to make a request join the next iteration. Yielding wakes another thread, which would
// cost a single client a tenth of its rate. So after some iterations with few inputs, it only yields from time to time, to find
// out whether there are others.
func (d *driver) gather() {
	if n := d.quiet.Load(); n < 2 || n%16 == 0 {
		runtime.Gosched()
	}
}

// count records the number of inputs of an iteration. A single client can cause two: the answers of two followers.
func (d *driver) count(inputs int) {
	if inputs > 2 {
		d.quiet.Store(0)
	} else {
		d.quiet.Add(1)
	}
}

// Drive processes the inbox, unless another goroutine is driving the core. In that case it returns immediately, and the
// other goroutine or the loop processes the inbox. If no input is due (see urgency), they all wait for a later iteration.
// The caller must not hold a lock that a callback of a request takes.
func (r *Replica) Drive() {
	if !r.inbox.isDue() {
		return
	}
	r.driver.gather()
	if !r.inbox.isDue() || !r.driver.tryLock() {
		return
	}
	if r.driver.running && r.driver.err == nil {
		r.driver.err = r.iterateOrCrash(false)
	}
	failed := r.driver.err != nil
	r.driver.unlock()
	// A goroutine that couldn't take the lock has added its input before it tried, so this check sees that input.
	if failed || r.inbox.isDue() {
		r.inbox.signal()
	}
}

// loop drives the core on every tick, and when no other goroutine does.
func (r *Replica) loop(ctx context.Context) error {
	ticks := r.opt.Ticks
	if ticks == nil {
		ticks = time.Tick(r.opt.Config.Tick)
	}
	r.setRunning(true)
	defer r.setRunning(false)
	for {
		tick := false
		select {
		case <-ctx.Done():
			return nil
		case <-r.inbox.wake:
		case <-ticks: // the ticker holds at most one tick, so missed ticks aren't made up for
			tick = true
		}
		if err := r.step(tick); err != nil {
			return err
		}
	}
}

// setRunning sets whether the loop is running. Without the loop, the core isn't driven.
func (r *Replica) setRunning(running bool) {
	r.driver.lock()
	defer r.driver.unlock()
	r.driver.running = running
}

// step runs one iteration, and wakes the loop if new inputs are due after it.
func (r *Replica) step(tick bool) error {
	r.driver.gather()
	r.driver.lock()
	if r.driver.err == nil {
		r.driver.err = r.iterateOrCrash(tick)
	}
	err := r.driver.err
	r.driver.unlock()
	if r.inbox.isDue() {
		r.inbox.signal()
	}
	return err
}

func (r *Replica) iterateOrCrash(tick bool) error {
	defer crash()
	return r.iterate(tick)
}

// crash ends the process after a panic. The core can't continue, and the driving goroutine may belong to a caller that
// recovers from panics.
func crash() {
	if p := recover(); p != nil {
		stack := debug.Stack()
		go panic(fmt.Sprintf("%v\n\n%s", p, stack))
		select {}
	}
}
