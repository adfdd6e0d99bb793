//go:build unix

package child

import (
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

// interrupts are the signals that ask a program to end.
var interrupts = []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM}

// timedOut is the exit code of timeout(1) after it has interrupted its own program.
const timedOut = 124

// cutOff has the exit codes with which timeout(1) or a shell reports that its own program was
// stopped.
var cutOff = []int{timedOut, Signalled + int(syscall.SIGKILL), Signalled + int(syscall.SIGTERM)}

// wasStopped reports whether a signal has ended a process, or its own program. SIGPIPE only says
// that nobody reads its output any more.
func wasStopped(status syscall.WaitStatus) bool {
	killed := status.Signaled() && status.Signal() != syscall.SIGPIPE
	return killed || slices.Contains(cutOff, status.ExitStatus())
}

// endedBySignal reports whether a process has died of sig, or has the exit code that reports it.
func endedBySignal(status syscall.WaitStatus, sig syscall.Signal) bool {
	return status.Signal() == sig || status.ExitStatus() == Signalled+int(sig)
}

// interruption is what the supervisor knows of the interrupts that the program has received.
//
// After an interrupt, the program's work in other sessions is stopped too. After a normal end it
// isn't, because "setsid server &" looks like work for as long as its script runs. That is also why
// a signal that the program ignores, sends to itself or takes for a reload is no interrupt.
type interruption struct {
	// ignored is from the last look. After a signal it would be too late to read it, because many
	// handlers begin by ignoring that signal.
	ignored signalSet

	// ignoredAtEnd is a signalSet that reap reads while the program is still a zombie.
	ignoredAtEnd atomic.Uint64

	witness   int  // process id, or 0; see startWitness
	alarm     int  // process id, or 0; see startAlarm
	isTimeout bool // the program is timeout(1), which sends its signal to its whole group

	lastLook time.Duration // by clock

	witnessed signalSet // pending in the witness at the last look
	forwarded signalSet // by the supervisor
	received  signalSet // in any way
	heeded    signalSet // received while the program may not have ignored it

	outsideTerm time.Duration // the look that found a SIGTERM before any was forwarded, or 0

	handled bool // see Result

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
	if !s.exited && clock() >= s.nextSurvey {
		s.surveyNow()
	}
	now := clock()

	// The ignored signals are read first. Otherwise a signal could come between the two reads, and
	// the next look would judge it by what its own handler ignores.
	ignored, alive := signalMask(s.pid, "SigIgn")
	pending, shown := signalMask(s.witness, "ShdPnd")
	if !shown { // as under gVisor
		s.endWitness()
	}

	for _, sig := range interrupts {
		if pending.has(sig) && !s.witnessed.has(sig) {
			s.receive(sig, s.lastLook)
			if sig == syscall.SIGTERM && !s.forwarded.has(sig) && !s.together {
				s.outsideTerm = now
			}
		}
	}
	if len(s.direct) > 0 && !s.ends {
		s.markWork(s.lastLook)
	}
	s.witnessed, s.lastLook = pending, now

	if alive && !s.exited {
		s.ignored = ignored
	}
}

// lookClosely is for the moment before the supervisor sends an interrupt itself. What has detached
// by then hasn't done so because of it.
func (s *supervisor) lookClosely() {
	s.surveyNow()
	s.look()
}

func (s *supervisor) endWitness() {
	endIdle(s.witness)
	s.witness, s.witnessed = 0, 0
}

func (s *supervisor) endAlarm() {
	endIdle(s.alarm)
	s.alarm = 0
}

// endIdle reaps the process too, because process 1 of a container may never do that.
func endIdle(pid int) {
	if pid != 0 {
		syscall.Kill(pid, syscall.SIGKILL)
		syscall.Wait4(pid, nil, 0, nil)
	}
}

// receive records an interrupt that the program's group has got since the last look, or gets now.
// It has surely reached the processes that began before the given time.
func (s *supervisor) receive(sig syscall.Signal, began time.Duration) {
	if sig == syscall.SIGINT && s.isInteractiveShell() { // Ctrl-C only clears its line
		return
	}

	// The signal came at some time since the last look, and a script may have left its critical
	// section before that. So it must have been ignored both then and now.
	s.received.add(sig)
	if sig != s.reload && !(s.ignored & s.ignoredNow()).has(sig) {
		s.heeded.add(sig)
	}

	f := s.markWork(s.lastLook)
	for _, p := range f {
		inGroup := p.group == s.pid || (s.together && p.group == f[s.witness].group)
		if sig == syscall.SIGTERM && inGroup && p.started+clockTick <= began {
			s.recordOf(p).terminated = true
		}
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

	s.lookClosely()
	if sig == syscall.SIGTERM && !s.forwarded.has(sig) && s.serviceStops() {
		s.forwarded.add(sig)
		return
	}

	arrived := s.together && s.groupHas(sig)
	s.forwarded.add(sig)
	s.receive(sig, never)

	// Many programs would take a second signal as the order to skip their cleanup.
	switch group, _ := syscall.Getpgid(s.witness); {
	case arrived && (sig == syscall.SIGTERM || sig == syscall.SIGHUP):
		s.signal(s.members().running(func(p process) bool { return p.group != group }), sig)
	case arrived:
		syscall.Kill(-s.pid, sig) // only if the program has left the group, as timeout(1) does
	default:
		s.send(sig)
		s.send(syscall.SIGCONT) // a suspended process wouldn't receive it
	}
}

// serviceStops reports whether all processes have just got SIGTERM from outside. The witness alone
// doesn't show that, because of a script's "kill 0". Nor does the supervisor, because of pkill.
func (s *supervisor) serviceStops() bool {
	if s.outsideTerm == 0 || clock()-s.outsideTerm >= time.Second {
		return false
	}
	flushSignals()
	return len(s.direct) > 0 && !s.hasLeftService()
}

// flushSignals returns when the signals that are on their way through Go's runtime have reached
// their channels. Only signal.Stop waits for that.
func flushSignals() {
	unused := make(chan os.Signal, 1)
	signal.Notify(unused, syscall.SIGTERM)
	signal.Stop(unused)
}

// hasLeftService reports whether a process has moved to another control group, as a login does.
// The service manager doesn't signal it then.
func (s *supervisor) hasLeftService() bool {
	own := controlGroup(os.Getpid())
	moved := s.members().running(func(p process) bool {
		group := controlGroup(p.pid)
		return group != own && (group != "" || p.otherUser) // otherwise it has just ended
	})
	return len(moved) > 0
}

// controlGroup returns the last line of a process's list, which has systemd's hierarchy, or "".
func controlGroup(pid int) string {
	text, _ := os.ReadFile(procPath(pid, "cgroup"))
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return lines[len(lines)-1]
}

// awaitServiceStop lets the SIGTERM of a whole service reach the witness, if the program has
// already died of it.
func (s *supervisor) awaitServiceStop() {
	end := earlier(clock()+ServiceStopTime, s.until)
	for len(s.direct) > 0 && !s.ends && !s.received.has(syscall.SIGTERM) && clock() < end {
		time.Sleep(time.Millisecond)
		s.look()
	}
}

// groupHas reports whether the caller's whole group has got sig, as from the terminal or a shell's
// kill. Without a witness, that is likely only for the signals of keys.
func (s *supervisor) groupHas(sig syscall.Signal) bool {
	if !s.witnessed.has(sig) {
		return s.witness == 0 && (sig == syscall.SIGINT || sig == syscall.SIGQUIT)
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

// interrupted reports whether the program didn't come to a normal end.
func (s *supervisor) interrupted() bool {
	signalled := len(s.direct) > 0 || slices.ContainsFunc(interrupts, s.endedBy)
	return signalled || wasStopped(s.status)
}

// endFollowsInterrupt reports whether the program has ended because of an interrupt that was seen,
// and not by a later one that reached only the program or one of its steps.
func (s *supervisor) endFollowsInterrupt() bool {
	if s.lastTimeout != 0 && s.status.ExitStatus() == timedOut {
		return true
	}
	return slices.ContainsFunc(interrupts, func(sig syscall.Signal) bool {
		return s.heeded.has(sig) && (endedBySignal(s.status, sig) || !wasStopped(s.status))
	})
}

// sharedSIGINT reports whether the program has got a SIGINT that the caller has got too.
func (s *supervisor) sharedSIGINT() bool {
	return s.forwarded.has(syscall.SIGINT) || (s.together && s.received.has(syscall.SIGINT))
}

// gotCtrlC reports whether the program has failed after a SIGINT for its group that neither the
// caller nor timeout(1) has sent. timeout dies of SIGINT only if its time isn't over.
func (s *supervisor) gotCtrlC() bool {
	timer := s.status.ExitStatus() == timedOut || (s.isTimeout && s.status.Signal() != syscall.SIGINT)
	return s.status != 0 && s.received.has(syscall.SIGINT) && !s.forwarded.has(syscall.SIGINT) && !timer
}
