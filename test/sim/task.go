package sim

import (
	"errors"
	"iter"
	"time"
)

// task is a client, or another sequence of steps. It is a coroutine, and others run while it waits.
type task struct {
	w     *world
	next  func() (struct{}, bool)
	stop  func()
	yield func(struct{}) bool
	over  bool
}

var errStopped = errors.New("the run has ended")

// spawn starts a task.
func (w *world) spawn(f func(t *task)) {
	t := &task{w: w}
	t.next, t.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if p := recover(); p != nil && p != errStopped {
				panic(p)
			}
		}()
		t.yield = yield
		f(t)
	})
	w.tasks = append(w.tasks, t)
	w.after(0, t.resume)
}

func (t *task) resume() {
	if !t.over {
		_, more := t.next()
		t.over = !more
	}
}

func (t *task) park() {
	if !t.yield(struct{}{}) {
		panic(errStopped)
	}
}

func (t *task) sleep(d time.Duration) {
	t.w.after(d, t.resume)
	t.park()
}

// await calls begin, and waits until begin's argument is called or the time limit is over.
func (t *task) await(limit time.Duration, begin func(done func())) bool {
	fired, ok := false, false
	fire := func(in bool) {
		if !fired {
			fired, ok = true, in
			t.w.after(0, t.resume)
		}
	}
	begin(func() { fire(true) })
	t.w.after(limit, func() { fire(false) })
	t.park()
	return ok
}
