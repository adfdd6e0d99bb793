//go:build unix

package child

import (
	"slices"
	"syscall"
	"time"
)

// killTimeout is the maximum time that a killed process takes to end. After that, it is taken for
// one that hangs in the kernel.
const killTimeout = 10 * time.Second

// ending is the state in which the supervisor stops the program, or what it has left behind.
type ending struct {
	ends bool
	why  endReason
	kill time.Duration // time of SIGKILL

	sparesDaemons bool // the program was stopped for ErrInterrupted

	hasKilled bool
	stopped   family // processes in other sessions that the supervisor has signalled
	remaining family // processes that it has given up on

	keepsGrant bool // see Command.Grant
	saidWait   bool
}

// end sends SIGTERM, unless that was done before, and sets the time of SIGKILL.
func (s *supervisor) end(why endReason, kill time.Duration) {
	if s.ends {
		s.kill = min(s.kill, kill)
		return
	}

	if why == byItself {
		s.markAtEnd(s.surveyNow())
	} else {
		s.lookClosely()
		s.markWork(s.lastLook)
	}

	s.ends = true
	s.why = why
	s.kill = kill
	left := s.left()
	switch {
	case s.serviceStops(): // they have just got it
	case why != byItself:
		s.signal(left, syscall.SIGTERM)
	default:
		s.terminate(left, s.session)
	}
	s.signal(left, syscall.SIGCONT) // a suspended process wouldn't receive SIGTERM
}

// deadline returns the time of SIGKILL.
func (s *supervisor) deadline() time.Duration { return earlier(s.kill, s.until) }

// cutShort reports whether the program was stopped or interrupted.
func (s *supervisor) cutShort() bool { return s.why != byItself || s.interrupted() }

// stopsDaemons reports whether the program's daemons end with it.
func (s *supervisor) stopsDaemons() bool {
	switch {
	case s.underInit: // they end with their container anyway, and would get no SIGTERM
		return s.cutShort()
	case s.why != byItself:
		return !s.sparesDaemons
	}
	return s.reload != 0 && endedBySignal(s.status, s.reload) && s.cutShort() // a restart follows
}

// mustEnd returns the processes of f that the supervisor stops and waits for.
func (s *supervisor) mustEnd(f family) family {
	s.survey(f)
	withDaemons, withWork := s.stopsDaemons(), s.cutShort()

	return f.running(func(p process) bool {
		switch {
		case p.session != s.session && !s.isWork(p) && p.otherUser: // waiting would be in vain
			return false
		case p.session == s.session, p.pid == s.pid, withDaemons, s.recordOf(p).abandoned:
			return true
		}
		return withWork && s.isWork(p)
	})
}

// terminate sends SIGTERM to the processes in one session that get it in no other way. Many
// programs would take a second one as the order to skip their cleanup.
func (s *supervisor) terminate(left family, session int) {
	all := left.running(func(p process) bool { return p.session == session })
	chosen := all.running(func(p process) bool {
		return !slices.ContainsFunc(left.ancestry(p), func(above process) bool {
			// The child of a process that has got the signal may be a step of its cleanup.
			return above.isSupervisor || (above.group == p.group && s.recordOf(above).terminated)
		})
	})
	s.signalSome(all, chosen, syscall.SIGTERM)
}

// terminateSessions sends SIGTERM to each other session once it has no parent. Until then, the
// parent most likely passes its own signal on, as su does. In case it doesn't, the session gets the
// signal when half of the grace period is over.
func (s *supervisor) terminateSessions(left family, now time.Duration) {
	due, hasParent := map[int]bool{}, map[int]bool{}
	for _, p := range left {
		if p.session != s.session && !s.recordOf(p).terminated {
			due[p.session] = true
		}
		if parent, ok := left[p.parent]; ok && parent.session != p.session {
			hasParent[p.session] = true
		}
	}

	for session := range due {
		if !hasParent[session] || now >= s.deadline()-s.grace/2 {
			s.terminate(left, session)
		}
	}
}

// stopRest takes the next step against the processes that are left. It reports whether the
// supervisor is done.
func (s *supervisor) stopRest(now time.Duration) (done bool) {
	if now >= s.deadline() && !s.hasKilled {
		s.hasKilled = true
		s.markKilled()
	}

	left := s.left()
	switch {
	case s.exited && len(left) == 0:
		return true
	case now < s.deadline():
		s.terminateSessions(left, now)
		return false
	}

	jobs := s.keepers(left)
	spared := nestedCommands(left, jobs)
	s.signalSome(left, left.running(func(p process) bool { return !spared[p.pid] }), syscall.SIGKILL)

	if len(jobs) > 0 {
		if !s.saidWait {
			s.saidWait = true
			s.out.Encode(report{WaitsFor: jobs.String()})
		}
		return false
	}

	// A server of another user won't end soon, but a killed process or a cut off job may.
	mayEnd := left.running(func(p process) bool {
		r := s.recordOf(p)
		likeDaemon := r.mark == maybeWork && p.session != s.session && !r.wasLongAwaited()
		likelyJob := r.mark != unmarked && !likeDaemon
		return !p.otherUser || (likelyJob && (s.cutShort() || s.status != 0))
	})
	done = (s.exited && len(mayEnd) == 0) || now >= s.deadline()+killTimeout
	if done {
		s.remaining = left
	}
	return done
}

// nestedCommands returns the commands above the jobs, which keep their own grants for them.
func nestedCommands(left, jobs family) map[int]bool {
	commands := map[int]bool{}
	for _, job := range jobs {
		for _, p := range left.ancestry(job) {
			if p.isSupervisor {
				commands[p.pid], commands[p.parent] = true, true
			}
		}
	}
	return commands
}

// markKilled marks the children that SIGKILL is about to make orphans.
func (s *supervisor) markKilled() {
	f := s.surveyNow()
	for _, p := range f {
		if parent, ok := f[p.parent]; ok && !parent.otherUser && s.recordOf(p).detached == 0 {
			s.recordOf(p).mark = work
		}
	}
}

// keepers returns the processes of other users for which the grant is kept. What a normal end
// leaves behind doesn't count, because it may be a server under nohup.
func (s *supervisor) keepers(left family) family {
	isJob := func(p process) bool {
		r := s.recordOf(p)
		return r.abandoned || (r.mark == work && s.cutShort())
	}
	return left.running(func(p process) bool {
		return s.keepsGrant && p.otherUser && slices.ContainsFunc(left.ancestry(p), isJob)
	})
}
