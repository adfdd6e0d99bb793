//go:build unix

package child

import (
	"slices"
	"syscall"
)

// interrupts are the signals that ask a program to end.
var interrupts = []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM}

// interruption is what the supervisor knows of the interrupts that the program has received.
//
// A process in its own session may be a daemon, or a job that su has started. Only the program's end
// tells them apart: after an interrupt, such a process is unfinished work that needs the grant.
type interruption struct {
	unmatched [syscall.SIGTERM + 1]int  // seen by the witness, and not yet matched with an order
	forwarded [syscall.SIGTERM + 1]bool // by the supervisor
	received  [syscall.SIGTERM + 1]bool // in any way, and not ignored by the program
}

// witnessed records interrupts of the program's group.
func (s *supervisor) witnessed(signals ...syscall.Signal) {
	for _, sig := range signals {
		if !slices.Contains(interrupts, sig) {
			continue
		}
		s.unmatched[sig]++
		if !s.forwarded[sig] { // forward has recorded it, while the program still ran
			s.receive(sig)
		}
	}
}

func (s *supervisor) receive(sig syscall.Signal) {
	// An interactive shell ignores Ctrl-Z. For such a program, Ctrl-C only clears a line.
	ignored, _ := signalMask(s.pid, "SigIgn")
	if !ignored.has(sig) && !(sig == syscall.SIGINT && ignored.has(syscall.SIGTSTP)) {
		s.received[sig] = true
	}
}

// forward passes a signal of the caller on to the program's group.
func (s *supervisor) forward(sig syscall.Signal) {
	if !slices.Contains(interrupts, sig) {
		s.send(sig)
		return
	}
	s.forwarded[sig] = true
	s.receive(sig)

	// In the caller's group, the program has already received what was sent to the whole group.
	// Many programs take a second signal as the order to skip their cleanup.
	if s.together {
		s.witnessed(s.witness.catchUp()...)
		if s.unmatched[sig] > 0 {
			s.unmatched[sig]--
			return
		}
	}

	s.send(sig)
	s.send(syscall.SIGCONT) // a suspended process wouldn't receive it
}

// interrupted reports whether the program, which has exited, didn't come to a normal end.
func (s *supervisor) interrupted() bool {
	// A SIGTERM from within the group may be that of timeout(1), or a script's cleanup by "kill 0".
	terminated := s.received[syscall.SIGTERM] && (s.forwarded[syscall.SIGTERM] || s.status.ExitStatus() != 0)
	return terminated || s.status.Signaled() ||
		s.received[syscall.SIGINT] || s.received[syscall.SIGHUP] || s.received[syscall.SIGQUIT]
}

// gotCtrlC reports whether the program, which has exited, got a SIGINT that the caller didn't send.
func (s *supervisor) gotCtrlC() bool {
	return !s.forwarded[syscall.SIGINT] && (s.received[syscall.SIGINT] || s.status.Signal() == syscall.SIGINT)
}
