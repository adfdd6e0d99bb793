//go:build unix

package child

import (
	"cmp"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/coord-kv/coord/internal/base/manual"
)

// forwarded has the signals that are forwarded to the program.
var forwarded = []os.Signal{
	syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2,
}

// receiveSignals starts to receive signals for the program.
func (p *Process) receiveSignals(background bool) {
	for _, s := range forwarded {
		withheld := background && slices.Contains(interrupts, s.(syscall.Signal))
		if !withheld && !signal.Ignored(s) {
			signal.Notify(p.signals, s)
		}
	}
	if p.foreground {
		signal.Notify(p.signals, syscall.SIGCONT)
	}
}

// readReports delivers the supervisor's reports, up to the last one.
func (p *Process) readReports(reports chan<- report, grace time.Duration) {
	for {
		var r report
		if err := p.in.Decode(&r); err != nil { // the supervisor was killed, so the kernel kills the program
			syscall.Kill(-p.pid, syscall.SIGKILL)
			r.Status = syscall.WaitStatus(syscall.SIGKILL)

			// A nested command's program is only now told to stop, and nothing reports its end.
			time.Sleep(grace)
		}

		reports <- r
		if r.isLast() {
			return
		}
	}
}

// forward forwards signals, and lends the terminal, until no process of the program is left.
func (p *Process) forward(grace, drain time.Duration, instead func(*Process)) {
	defer close(p.done)
	reports := make(chan report)
	go p.readReports(reports, grace)

	var drained <-chan time.Time
	var told os.Signal
	endDrain := func(s os.Signal) {
		drained = nil
		if instead != nil {
			instead(p)
		} else {
			p.Signal(s.(syscall.Signal))
		}
	}

	var terminates <-chan time.Time // while a SIGTERM is held back; see ServiceStopTime
	var retry <-chan time.Time      // while the program waits for the terminal
	tries := 0
	for {
		select {
		case s := <-p.signals:
			stops := s == syscall.SIGINT || s == syscall.SIGTERM
			switch {
			case stops && told == nil && drain > 0:
				told, drained = s, time.After(drain)
			case stops && drained != nil:
				endDrain(s) // the second signal is forwarded instead of the first
			case s == syscall.SIGTERM && !p.together:
				terminates = cmp.Or(terminates, time.After(ServiceStopTime))
			case s == syscall.SIGCONT && !p.terminal.giveTo(p.pid): // it stays in the background
			default:
				p.Signal(s.(syscall.Signal))
			}
		case <-terminates:
			terminates = nil
			p.Signal(syscall.SIGTERM)
		case <-drained:
			endDrain(told)

		case <-retry:
			tries++
			retry = p.lend(tries)
		case r := <-reports:
			p.warnOf(r)
			if r.isLast() {
				p.last = r
				p.leave()
				p.finish()
				return
			}
			if r.NeedsTerminal && p.terminal != nil && retry == nil {
				tries = 0
				retry = p.lend(tries)
			}
		}
	}
}

// warnOf prints what the supervisor has done differently from what a user may expect.
func (p *Process) warnOf(r report) {
	if r.WaitsFor != "" {
		p.warn("keeping %s until the end of %s, which coord has no permission to stop; wait, or use sudo kill; see %s",
			p.grant, r.WaitsFor, manual.Ref("docs/reference/signals.md#jobs-under-sudo"))
	}
	if r.Stopped != "" {
		p.warn("also stopped %s, which the program had started in another Unix session; see %s", r.Stopped, manual.Ref("docs/reference/signals.md#daemons"))
	}
	if r.Remaining != "" {
		p.warn("left %s running, which coord can't stop; see %s", r.Remaining, manual.Ref("docs/reference/signals.md#processes-that-coord-cant-end"))
	}
}

// lend gives the terminal to the program, which is suspended until it has it. If this process isn't
// in the foreground itself, lend returns when to try again: a shell's fg sends no signal.
//
// This process doesn't suspend itself, as other background jobs would. It would lose its session,
// and stop a worker's other jobs. And if a parallel program has the terminal, the shell would take
// it back in the middle of a password.
func (p *Process) lend(tries int) (retry <-chan time.Time) {
	given := p.terminal.giveTo(p.pid)
	if given || p.terminal.front() == 0 { // after a hang-up, the program gets an error
		p.borrowed = p.borrowed || given
		p.Signal(syscall.SIGCONT)
		return nil
	}

	askOuterCommand()
	if tries == 10 {
		p.terminal.note(fmt.Sprintf("coord: process %d waits for the terminal; bring its job to the foreground, or stop it", p.pid))
	}
	return time.After(100 * time.Millisecond)
}

// finish takes the terminal back, and stops receiving signals.
func (p *Process) finish() {
	hadTerminal := (p.foreground || p.borrowed) && p.terminal.takeBack(p.pid)

	// The calling script has missed this Ctrl-C. It gets it only now, because its end would return
	// the terminal to the user's shell while the program still cleans up.
	p.last.CtrlC = p.last.CtrlC && hadTerminal
	if p.last.CtrlC {
		syscall.Kill(0, syscall.SIGINT)
		for !signal.Ignored(syscall.SIGINT) && <-p.signals != syscall.SIGINT {
			// The other receivers in this process get it at the same time.
		}
	}

	signal.Stop(p.signals)
	running.Add(-1)
}
