//go:build unix

package child

import (
	"os"
	"os/signal"
	"slices"
	"sync/atomic"
	"syscall"
)

// interrupts are the signals that ask a program to end.
var interrupts = []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM}

// timedOut is the exit code of timeout(1) after it has interrupted its own program.
const timedOut = 124

// cutOff has the exit codes with which timeout(1) or a shell reports that its own program was
// stopped.
var cutOff = []int{timedOut, Signalled + int(syscall.SIGKILL), Signalled + int(syscall.SIGTERM)}

// interruption is what the supervisor knows of the interrupts that the program has received.
//
// A process in its own session may be a daemon, or a job that su has started. Only the program's
// end tells them apart: after an interrupt, such a process is unfinished work that needs the grant.
type interruption struct {
	// ignored is from the last look. After a signal it would be too late to read it, because many
	// handlers begin by ignoring that signal.
	ignored signalSet

	// ignoredAtEnd is a signalSet that reap reads while the program is still a zombie.
	ignoredAtEnd atomic.Uint64

	witness   int  // process id, or 0; see startWitness
	isTimeout bool // the program is timeout(1), which sends its signal to its whole group

	witnessed signalSet // pending in the witness at the last look
	forwarded signalSet // by the supervisor
	received  signalSet // in any way
	heeded    signalSet // received while the program may not have ignored it

	// direct holds an interrupt of the supervisor itself, which means that a whole service is being
	// stopped. Its processes are signalled in turn, so the program may ignore the signal, or exit,
	// before the witness has it or the caller forwards it. Waiting for the caller instead would
	// delay healthy scripts, and swallow a Ctrl-C in that time.
	direct chan os.Signal
}

// recordDirect begins to record the interrupts of the supervisor itself.
func (s *supervisor) recordDirect() {
	s.direct = make(chan os.Signal, 1)
	for _, sig := range interrupts {
		if sig != s.reload && !signal.Ignored(sig) { // the program must inherit what is ignored
			signal.Notify(s.direct, sig)
		}
	}
}

// look records what the program's group has received since the last call.
func (s *supervisor) look() {
	// The ignored signals are read first. Otherwise a signal could come between the two reads, and
	// the next look would judge it by what its own handler ignores.
	ignored, alive := signalMask(s.pid, "SigIgn")
	pending, shown := signalMask(s.witness, "ShdPnd")
	if !shown { // as under gVisor
		s.endWitness()
	}

	for _, sig := range interrupts {
		if pending.has(sig) && !s.witnessed.has(sig) {
			s.receive(sig)
		}
	}
	s.witnessed = pending

	if alive && !s.exited {
		s.ignored = ignored
	}
}

// endWitness reaps the witness too, because process 1 of a container may never do that.
func (s *supervisor) endWitness() {
	if s.witness != 0 {
		syscall.Kill(s.witness, syscall.SIGKILL)
		syscall.Wait4(s.witness, nil, 0, nil)
	}
	s.witness, s.witnessed = 0, 0
}

func (s *supervisor) receive(sig syscall.Signal) {
	if sig == syscall.SIGINT && s.isInteractiveShell() { // Ctrl-C only clears its line
		return
	}

	// The signal came at some time since the last look, and a script may have left its critical
	// section before that. So it must have been ignored both then and now.
	s.received.add(sig)
	if sig != s.reload && !(s.ignored & s.ignoredNow()).has(sig) {
		s.heeded.add(sig)
	}
}

// ignoredNow returns the signals that the program ignores, or has ignored at its end.
func (s *supervisor) ignoredNow() signalSet {
	if ignored, alive := signalMask(s.pid, "SigIgn"); alive {
		return ignored
	}
	return signalSet(s.ignoredAtEnd.Load())
}

// isInteractiveShell reports whether the program has taken over job control. Inheriting that its
// signals are ignored, as in $(...), doesn't count.
func (s *supervisor) isInteractiveShell() bool {
	inherited, _ := signalMask(os.Getpid(), "SigIgn")
	now, _ := signalMask(s.pid, "SigIgn")
	ignored := now | s.ignored
	return ignored.has(syscall.SIGTSTP) && (ignored &^ inherited).has(syscall.SIGTTOU) && !s.isTimeout
}

// forward passes a signal of the caller on to the program.
func (s *supervisor) forward(sig syscall.Signal) {
	if !slices.Contains(interrupts, sig) {
		s.send(sig)
		return
	}

	s.look()
	typed := s.together && s.wasTyped(sig)
	s.forwarded.add(sig)
	s.receive(sig)

	if typed { // many programs would take a second signal as the order to skip their cleanup
		syscall.Kill(-s.pid, sig) // only if the program has left the group, as timeout(1) does
		return
	}
	s.send(sig)
	s.send(syscall.SIGCONT) // a suspended process wouldn't receive it
}

// wasTyped reports whether the terminal has sent sig to the caller's whole group. Without a
// witness, that is the likelier source.
func (s *supervisor) wasTyped(sig syscall.Signal) bool {
	if sig != syscall.SIGINT && sig != syscall.SIGQUIT {
		return false
	}
	if !s.witnessed.has(sig) {
		return s.witness == 0
	}

	s.replaceWitness()
	return true
}

// replaceWitness is needed because a pending signal stays, and would hide the next one of its kind.
func (s *supervisor) replaceWitness() {
	group, err := syscall.Getpgid(s.witness)
	if err != nil {
		return
	}

	next := startWitness(group) // first, so that no signal of another kind is missed
	s.look()
	s.endWitness()
	s.witness = next
}

// endedBy reports whether this interrupt may have cut the program short. It must have exited.
func (s *supervisor) endedBy(sig syscall.Signal) bool {
	// A SIGTERM from within the group may be a script's cleanup by "kill 0". That is decided only
	// now, because the group may get the signal before it is forwarded. A caller in the same group
	// has got it in any case.
	own := sig == syscall.SIGTERM && !s.forwarded.has(sig) && !s.together
	return (s.heeded.has(sig) && !own) || (s.received.has(sig) && s.status != 0)
}

// interrupted reports whether the program didn't come to a normal end. SIGPIPE only says that
// nobody reads its output any more.
func (s *supervisor) interrupted() bool {
	killed := s.status.Signaled() && s.status.Signal() != syscall.SIGPIPE
	signalled := len(s.direct) > 0 || slices.ContainsFunc(interrupts, s.endedBy)
	return killed || signalled || slices.Contains(cutOff, s.status.ExitStatus())
}

// gotCtrlC reports whether the program's group got a SIGINT that neither the caller nor timeout(1)
// has sent. timeout dies of SIGINT only if its time isn't over.
func (s *supervisor) gotCtrlC() bool {
	timer := s.status.ExitStatus() == timedOut || (s.isTimeout && s.status.Signal() != syscall.SIGINT)
	return s.endedBy(syscall.SIGINT) && !s.forwarded.has(syscall.SIGINT) && !timer
}
