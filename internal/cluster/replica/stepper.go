package replica

import (
	"context"
	"errors"

	"go.etcd.io/raft/v3/raftpb"
)

// Stepper drives a Replica without goroutines or timers. A simulator uses it in place of Run: it decides when things
// happen, and its clock stands still while a member works. Nothing but the Disk may block.
type Stepper struct {
	*Replica
	Core *Core // may be changed only in a function passed to Tell

	ended *func() error // takes the result of a write whose job has ended; points to nil if there is none
}

// Jobs runs what a replica does beside its loop. If a job returns an error, the member must stop.
type Jobs interface{ Go(job func() error) }

// Stepper returns a Stepper for a replica on which neither Run nor Drive is called. Each write is a job. accepted is called with
// the entries that the core adds to its log, before they are sent, written or applied.
func (r *Replica) Stepper(jobs Jobs, accepted func([]*raftpb.Entry)) Stepper {
	r.jobs = jobs
	r.jobsCtx = context.Background()
	r.accepted = accepted
	return Stepper{r, r.core, new(func() error)}
}

// Pending reports whether a Step is needed. Patient inputs need one, because no timer runs for them.
func (s Stepper) Pending() bool {
	s.inbox.mu.Lock()
	defer s.inbox.mu.Unlock()
	return *s.ended != nil || s.inbox.dueLocked() || (!s.inbox.held && s.inbox.counts[patient] > 0)
}

// Tell runs a function at the start of a later Step, in the order of the other inputs.
func (s Stepper) Tell(f func(*Core)) { s.enqueue(f) }

// Step runs one iteration of the loop. If it returns an error, the member must stop.
func (s Stepper) Step(tick bool) error {
	if ended := *s.ended; ended != nil {
		*s.ended = nil
		if err := ended(); err != nil {
			return err
		}
	}
	if tick || s.Pending() {
		if err := s.iterate(tick); err != nil {
			return err
		}
	}
	if s.hasWrite() {
		w := s.takeWrite()
		s.jobs.Go(func() error {
			err := s.write(&w)
			if err != nil && !errors.Is(err, ErrRefused) {
				return err
			}
			*s.ended = func() error { return s.written(w, err) }
			return nil
		})
	}
	return nil
}
