package command

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/coord-kv/coord/internal/cli/child"
)

// signalError is the cause if a signal has interrupted the command.
type signalError struct{ syscall.Signal }

func (s signalError) Error() string { return "interrupted by " + signalName(s.Signal) }

// interruptOf returns the signal that has ended ctx, or 0.
func interruptOf(ctx context.Context) syscall.Signal {
	s, _ := errors.AsType[signalError](context.Cause(ctx))
	return s.Signal
}

var (
	interrupts chan os.Signal // of UntilSignal; nil in a test that runs commands in its own process
	worker     atomic.Bool    // see LeaveAtHangup
	handled    atomic.Bool    // see AwaitProgram
)

// UntilSignal returns a context that ends with SIGINT or SIGTERM. A process calls it once, and
// calls finish before it exits. finish doesn't return if the caller must see that a signal has
// ended this process. server says that the command has run a member, for which a signal is the
// normal end.
func UntilSignal() (_ context.Context, finish func(server bool)) {
	ignored := signal.Ignored(os.Interrupt) // in the background of a script
	interrupts = make(chan os.Signal, 4)
	signal.Notify(interrupts, os.Interrupt, syscall.SIGTERM)

	ctx, cancel := context.WithCancelCause(context.Background())
	go func() {
		for s := range interrupts {
			// A program may take SIGHUP or SIGQUIT as a request, such as a reload, and go on.
			if s == os.Interrupt || s == syscall.SIGTERM || worker.Load() || !child.Running() {
				cancel(signalError{s.(syscall.Signal)})
			}
		}
		cancel(nil)
	}()

	return ctx, func(server bool) {
		signal.Stop(interrupts)
		close(interrupts)
		<-ctx.Done() // with a signal that has only just arrived

		// bash goes on with its script after Ctrl-C, unless the command dies of it.
		sig := interruptOf(ctx)
		endsScript := !ignored && !server && !handled.Load()
		if sig == syscall.SIGHUP || (sig == syscall.SIGINT && endsScript && hasTerminal()) {
			dieOf(sig)
		}
	}
}

// AwaitProgram waits for the program that this command wraps. If the program has succeeded after
// Ctrl-C, the calling script goes on, as it would without coord. A worker is interrupted itself.
func AwaitProgram(p *child.Process) child.Result {
	r := p.Wait()
	handled.Store(r.Handled && r.Reason == nil && !worker.Load())
	return r
}

// EndScriptAfterCtrlC undoes AwaitProgram, for a command that has left its own work unfinished.
func EndScriptAfterCtrlC() { handled.Store(false) }

func hasTerminal() bool {
	tty, err := os.Open("/dev/tty")
	tty.Close()
	return err == nil
}

func dieOf(sig syscall.Signal) {
	self, err := os.FindProcess(os.Getpid())
	if err != nil || self.Pid == 1 { // it would survive, and Go would then exit with 2
		return
	}

	signal.Reset(sig)
	if self.Signal(sig) == nil {
		time.Sleep(time.Second) // another thread handles it
	}
}

// LeaveAtHangup lets SIGHUP and SIGQUIT interrupt the command too, so that it closes its session.
// While a program runs, they are only forwarded, unless the command is a worker. That would
// otherwise outlive its terminal, and take items whose programs can't print.
func LeaveAtHangup(isWorker bool) {
	if isWorker {
		worker.Store(true)
	}
	for _, s := range []os.Signal{syscall.SIGHUP, syscall.SIGQUIT} {
		if interrupts != nil && !signal.Ignored(s) {
			signal.Notify(interrupts, s)
		}
	}
}

// Interrupted returns the error of a command that was interrupted while it waited.
func Interrupted(ctx context.Context, what string) error {
	code := child.Signalled + int(cmp.Or(interruptOf(ctx), syscall.SIGINT))
	return &Error{Child: true, Code: code, Err: errors.New(what), Why: context.Cause(ctx).Error()}
}

// SurviveHangup keeps this process running when its terminal or the reader of its output is closed.
// Further output is lost. Commands that serve or hold something call it. Others end, as usual in a
// pipeline.
//
// The signals are caught and not ignored, because a program that this process starts would inherit
// that.
func SurviveHangup(signals ...os.Signal) {
	signal.Notify(unread, signals...)
}

// unread is shared, because it stays registered for ever. A channel from a test on virtual time
// would crash the process at the next signal.
var unread = make(chan os.Signal, 1)
