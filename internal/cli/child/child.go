// Package child runs the program of a command that wraps one, such as coord lock NAME -- CMD.
//
//	p, err := child.Start(child.Command{Args: args, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr})
//	if err != nil {
//		os.Exit(child.StartCode(err))
//	}
//	stop := context.AfterFunc(held, func() { p.Stop(context.Cause(held), 5*time.Second) })
//	result := p.Wait()
//
// # Guarantees
//
//   - The program runs in its own process group, without a shell, with the caller's open files. Between
//     it and this process is a supervisor: a second process of this binary. An idle shell in the group shows its signals.
//   - After Start, the signals SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1 and SIGUSR2 that this process receives are
//     sent to the group instead, except for Reload. Signals that were ignored when this process started (nohup) remain
//     ignored in both. SIGTERM is sent after 100 ms, and on Linux not at all if every process has
//     got it by then, as from systemd.
//   - When Wait returns, the program's work has ended. Processes that are left when the program
//     exits are sent SIGTERM, unless they have got it already, and SIGKILL after the grace period.
//     On Linux, processes in other sessions are left alone, unless somebody was still waiting for
//     them when the program was interrupted (daemons.go).
//   - All processes that the program has started, on Linux including daemons, end after Stop (but
//     see ErrInterrupted), at the deadline, and when this process dies. This works even if this
//     process is suspended or was killed by SIGKILL, at whatever moment.
//   - Orphans of the program are reaped when they end.
//   - If this process is in the foreground of a terminal, and standard input and output are that terminal, the program
//     is put in the foreground: it can read, and only it receives Ctrl-C. Ctrl-Z doesn't suspend it, because this
//     process would have to be suspended too, and couldn't keep the session or lock of the program. SIGSTOP suspends
//     it; Stop works even then.
//   - If only standard input is a terminal, as in a pipeline, the program stays in the process group of this process
//     (on Linux). So it can read, and the whole pipeline, including this process, receives Ctrl-C and Ctrl-Z.
//   - Any other program is put in the foreground when it first uses the controlling terminal, as for a password.
//   - If the program fails after a Ctrl-C that has reached only it, this process and its group then
//     get SIGINT.
//
// # Limitations
//
// Processes of another user (sudo, setuid) can't be signalled: Wait waits for them only as
// Command.Grant says. If the supervisor is killed by SIGKILL, the group is killed, but not
// processes that have left it: Wait gives them the grace period. If this process is killed at the
// same time, only the program itself is killed. On other systems than Linux, only processes in the
// group are found, and none if the supervisor and this process are killed together. There, a Ctrl-C
// that the program catches goes unnoticed.
//
// # Windows
//
// A job object replaces the supervisor: all processes of the program end at once if this process dies. Ctrl-Break
// replaces SIGTERM and all forwarded signals. Processes that outlive the program are killed after the grace period,
// without Ctrl-Break. The deadline has no effect while this process is suspended, and the file with the secret remains
// if this process is killed.
package child

import (
	"errors"
	"io"
	"io/fs"
	"os/exec"
	"sync/atomic"
	"syscall"
	"time"
)

// Exit codes as env(1) returns them.
const (
	CannotExecute = 126
	NotFound      = 127
	Signalled     = 128 // plus the number of the signal that has ended the program
)

// DefaultGrace is the default time between SIGTERM and SIGKILL.
const DefaultGrace = 5 * time.Second

// ServiceStopTime is how long a service manager may take to send SIGTERM to one process after the
// other. systemd begins with the caller, and nothing tells that signal from one for the caller
// alone. So the caller holds SIGTERM back for this time.
const ServiceStopTime = 100 * time.Millisecond

const secretName = "coord-session-"

// ErrTimeOver is the reason if a program was stopped for its deadline. Start returns it if that would happen at once.
var ErrTimeOver = errors.New("its time was over")

// ErrInterrupted is a reason for Stop that spares daemons, like a forwarded interrupt.
var ErrInterrupted = errors.New("the command was interrupted")

// Command describes a program to run.
type Command struct {
	Args []string // program, which is looked up in PATH unless it contains a slash, and its arguments
	Env  []string // NAME=value, in addition to the environment of this process

	// Standard streams. The program gets files directly, and everything else through pipes. nil is /dev/null.
	Stdin          io.Reader
	Stdout, Stderr io.Writer

	Grace time.Duration // time between SIGTERM and SIGKILL for processes left by the program; 0 is DefaultGrace
	Drain time.Duration // delay between the first SIGINT or SIGTERM that this process receives and forwarding it

	// Background is for one of many programs, which the caller ends with Stop. The program has no
	// controlling terminal, and only SIGUSR1 and SIGUSR2 are forwarded. Stdin must be no terminal.
	Background bool

	// Reload is a signal that only the program gets, and not its group, because it would end subprocesses. It may be 0.
	Reload syscall.Signal

	// Drained, if not nil, is called instead of forwarding that signal: after Drain, or at a second signal. It needs a Drain above 0.
	Drained func(*Process)

	// Deadline is when the program must have ended, unless SetDeadline moves it; zero is never. The program gets SIGTERM
	// Reserve before that time, and SIGKILL at that time. On Linux and macOS, time during which the machine sleeps counts.
	// Setting the first deadline after Start would be too late: this process can be suspended in between.
	Deadline time.Time
	Reserve  time.Duration

	Secrets []Secret

	// Grant names what the caller holds for the program, such as `lock "nightly"`. If it is set,
	// and a program that was interrupted or stopped leaves work of another user, Wait returns only
	// after that work has ended, or after GrantLost. Otherwise it gives up ten seconds after the
	// time of SIGKILL.
	Grant string

	// Warn prints a line about processes that were stopped in other sessions, or can't be stopped.
	// It may be nil.
	Warn func(format string, args ...any)
}

// Secret is passed to the program in a file that only this user can read, and that is removed when
// the program ends.
type Secret struct {
	Variable string // environment variable with the name of the file
	Data     []byte
}

// Result describes how a program has ended.
type Result struct {
	Code   int            // exit code of the program, or 128 plus the number of the signal that has ended it
	Signal syscall.Signal // signal that has ended the program, or 0
	Reason error          // the reason given to Stop, or ErrTimeOver; nil if the program wasn't stopped
	CtrlC  bool           // Ctrl-C has reached only the program, so this process has sent SIGINT to its own group

	Handled bool // the program has exited with 0 after a SIGINT that this process has got too
	Remains bool // processes that couldn't be stopped still run
}

// running counts the programs to which signals are forwarded.
var running atomic.Int32

// Running reports whether this process forwards its signals to a program. It is false on Windows,
// which has no signal that a program could take for anything but an interrupt.
func Running() bool { return running.Load() > 0 }

// StartCode returns the exit code for an error of Start, as a shell would return it.
func StartCode(err error) int {
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		return NotFound
	}
	return CannotExecute
}
