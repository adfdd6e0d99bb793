package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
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
// A write runs without the lock, on the loop or on a caller of Drive. The loop runs on two goroutines, so one of them is always
// free for ticks and inputs, whatever the disk does.
//
// The lock is a channel, because tests run in virtual time (testing/synctest). There, time passes while goroutines wait
// for a channel, but not while they wait for a mutex.
type driver struct {
	token   chan struct{}  // contains a token, which the driving goroutine takes out
	running bool           // the loop is running
	quiet   atomic.Uint32  // iterations since the last one with several inputs
	writing sync.WaitGroup // counts the write in progress
	err     error          // why the member can't continue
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

// lockWithin is like lock, but gives up after some time and returns false.
func (d *driver) lockWithin(limit time.Duration) bool {
	if d.tryLock() {
		return true
	}
	select {
	case <-d.token:
		return true
	case <-time.After(limit):
		return false
	}
}

// works reports whether the core may be used. The caller must hold the lock.
func (d *driver) works() bool { return d.running && d.err == nil }

// gather lets goroutines that are about to make a request join the next iteration. Yielding wakes another thread, which would
// cost a single client a tenth of its rate. So after some iterations with few inputs, it only yields from time to time, to find
// out whether there are others.
func (d *driver) gather() {
	if n := d.quiet.Load(); n < 2 || n%16 == 0 {
		runtime.Gosched()
	}
}

// count records the number of inputs of an iteration. A single client can cause two: the responses of two followers.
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
//
// On the only voter of a cluster, Drive also does the resulting write if the disk has been quick. With other voters it never does:
// they can commit while this disk pauses, and the caller would be stuck with a result that it can't send.
func (r *Replica) Drive() { r.drive(true) }

// drive is Drive. A caller with a deadline, or with a stream of another member to read, leaves the write to the loop.
func (r *Replica) drive(mayWait bool) {
	if !r.inbox.isDue() {
		return
	}
	r.driver.gather()
	// Another goroutine may have taken the inputs during gather.
	if !r.inbox.isDue() || !r.driver.tryLock() {
		return
	}
	r.turn(false, mayWait && r.core.OnlyVoter() && r.core.QuickDisk())
	if r.release() {
		r.inbox.signal()
	}
}

// turn runs an iteration, and then a write if there is one and it is allowed. The caller must hold the lock.
func (r *Replica) turn(tick, mayWrite bool) {
	defer crash()
	d := &r.driver
	if d.works() {
		d.err = r.iterate(tick)
	}
	if !d.works() || !mayWrite || !r.hasWrite() {
		return
	}
	w := r.takeWrite()
	d.writing.Add(1)
	defer d.writing.Done()
	// The write runs without the lock, so that ticks and inputs go on while the disk works.
	if r.release() {
		r.inbox.signal()
	}
	err := r.write(&w)
	d.lock()
	if d.works() {
		if err == nil && w.Sync {
			r.expectClients()
		}
		d.err = r.written(w, err)
	} else if !errors.Is(err, ErrRefused) { // a member that stops needn't repeat the write
		d.err = cmp.Or(d.err, err)
	}
}

// expectClients lets the next batch wait after a write, if that can pay. A disk that isn't quick
// holds back no input, so the next write has its requests already.
func (r *Replica) expectClients() {
	r.batch.timeWrite(r.syncTime)
	if r.batch.pays() && r.core.QuickDisk() && r.Leads() {
		r.inbox.put(endOfWrite{}, passive)
	}
}

// release gives up the lock, and reports whether another turn is needed.
func (r *Replica) release() (more bool) {
	more = r.driver.err != nil || r.hasWrite()
	r.driver.unlock()
	// A goroutine that couldn't take the lock has added its input before it tried, so this check sees that input.
	return r.inbox.isDue() || more
}

// run drives the core until ctx ends or the member fails, and then waits for the last write.
func (r *Replica) run(ctx context.Context) error {
	ticks := r.opt.Ticks
	if ticks == nil {
		ticks = time.Tick(r.opt.Config.Tick)
	}
	d := &r.driver
	d.lock()
	d.running = true
	d.unlock()

	loops, ctx := errgroup.WithContext(ctx)
	// One of the two may be blocked in a write.
	for range 2 {
		loops.Go(func() error { return r.loop(ctx, ticks) })
	}
	<-ctx.Done()
	d.lock()
	d.running = false
	d.unlock()
	err := loops.Wait()
	// A caller of Drive may still be writing. It needs the lock to finish, so this waits without it.
	d.writing.Wait()

	d.lock()
	defer d.unlock()
	if err = cmp.Or(err, d.err); err != nil {
		return err
	}
	if r.core.Writing() { // the commit index may be ahead of the log
		return nil
	}
	if err := r.write(new(r.core.LastWrite())); !errors.Is(err, ErrRefused) { // the next start doesn't need this write
		return err
	}
	return nil
}

// loop drives the core on every tick, and when no other goroutine does.
func (r *Replica) loop(ctx context.Context, ticks <-chan time.Time) error {
	more := false
	for ctx.Err() == nil {
		wake := r.inbox.wake
		if more {
			wake = atOnce // a signal would wake the other goroutine of the loop, which is slower than going on
		}
		tick := false
		select {
		case <-ctx.Done():
			return nil
		case <-wake:
		case <-ticks: // the ticker holds at most one tick, so missed ticks aren't made up for
			tick = true
		}
		r.driver.gather()
		r.driver.lock()
		r.turn(tick, true)
		err := r.driver.err
		more = r.release()
		if err != nil {
			return err
		}
	}
	return nil
}

// atOnce is a channel that is always ready.
var atOnce = func() chan struct{} {
	ch := make(chan struct{})
	close(ch)
	return ch
}()

// crash ends the process after a panic. The core can't continue, and the driving goroutine may belong to a caller that
// recovers from panics.
func crash() {
	if p := recover(); p != nil {
		stack := debug.Stack()
		// Nothing can recover on a new goroutine. This one must not return meanwhile, and keeps the lock if it has it.
		go panic(fmt.Sprintf("%v\n\n%s", p, stack))
		select {}
	}
}
