//go:build unix

package child

import (
	"os"
	"os/signal"
	"syscall"
	"time"
)

// forwarded has the signals that are forwarded to the program.
var forwarded = []os.Signal{
	syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2,
}

// receiveSignals starts to receive signals for the program.
func (p *Process) receiveSignals() {
	for _, s := range forwarded {
		if !signal.Ignored(s) {
			signal.Notify(p.signals, s)
		}
	}
	if p.terminal != nil {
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
		if !r.NeedsTerminal {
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

	var turn chan<- struct{}       // terminalTurn, while the program waits for it
	var unanswered <-chan struct{} // see lend
	for {
		select {
		case s := <-p.signals:
			stops := s == syscall.SIGINT || s == syscall.SIGTERM
			switch {
			case stops && told == nil && drain > 0:
				told, drained = s, time.After(drain)
			case stops && drained != nil:
				endDrain(s) // the second signal is forwarded instead of the first
			case s == syscall.SIGCONT:
				unanswered = nil
				if p.foreground {
					p.terminal.giveTo(p.pid)
				}
				fallthrough // a program that still lacks the terminal asks again
			default:
				p.Signal(s.(syscall.Signal))
			}
		case <-drained:
			endDrain(told)

		case turn <- struct{}{}:
			turn, p.borrowed = nil, true
			unanswered = p.lend()
		case <-unanswered: // as the kernel does with a suspended job that has lost its shell
			unanswered = nil
			p.Signal(syscall.SIGHUP)

		case r := <-reports:
			switch {
			case !r.NeedsTerminal:
				p.last = r
				p.leave()
				p.finish()
				return
			case p.foreground || p.borrowed:
				unanswered = p.lend()
			case p.terminal != nil:
				turn = terminalTurn
			}
		}
	}
}

// lend gives the terminal to the program, which is suspended until it has it.
//
// If this process is in the background itself, it suspends its own group. That asks the shell, or an
// outer command, for the terminal, and SIGCONT is their answer. But the kernel doesn't suspend a
// group that has no shell. The returned channel is closed once this process has run on for a second.
func (p *Process) lend() (unanswered <-chan struct{}) {
	if p.terminal.giveTo(p.pid) {
		p.Signal(syscall.SIGCONT)
		return nil
	}
	syscall.Kill(0, syscall.SIGTTIN)

	ran := make(chan struct{})
	go func() {
		for range 10 { // one timer would count the time of the suspension
			time.Sleep(100 * time.Millisecond)
		}
		close(ran)
	}()
	return ran
}

// finish takes the terminal back, and stops receiving signals.
func (p *Process) finish() {
	hadTerminal := (p.foreground || p.borrowed) && p.terminal.takeBack(p.pid)
	if p.borrowed {
		<-terminalTurn
	}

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
