package replica

import (
	"context"
	"time"
)

// Stepper drives a Replica without goroutines or timers. A simulator uses it in place of Run: it decides when things
// happen, and its clock stands still while a member works. Nothing but the Disk may block.
type Stepper struct {
	*Replica
	Core *Core // may be changed only in a function passed to Tell
}

// Jobs runs what a replica does beside its loop. If a job returns an error, the member must stop.
type Jobs interface{ Go(job func() error) }

// Stepper returns a Stepper for a replica on which neither Run nor Drive is called.
func (r *Replica) Stepper(jobs Jobs) Stepper {
	r.jobs, r.jobsCtx = jobs, context.Background()
	return Stepper{r, r.core}
}

// Pending reports whether inputs need a Step. Patient ones do, because no timer runs for them.
func (s Stepper) Pending() bool {
	s.inbox.mu.Lock()
	defer s.inbox.mu.Unlock()
	return s.inbox.dueLocked() || s.inbox.counts[patient] > 0
}

// Tell runs a function at the start of the next Step, in the order of the other inputs.
func (s Stepper) Tell(f func(*Core)) { s.enqueue(f) }

// CheckStall does what Run does on a timer beside the loop, and returns when to call it again. It may be called while a
// Step waits for the Disk.
func (s Stepper) CheckStall() time.Duration {
	s.checkStall()
	return stallCheck
}

// Step runs one iteration of the loop. If it returns an error, the member must stop.
func (s Stepper) Step(tick bool) error { return s.iterate(tick) }
