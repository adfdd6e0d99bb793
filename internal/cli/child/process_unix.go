//go:build unix

package child

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// Process is a running program. It is safe for concurrent use.
type Process struct {
	supervisor *exec.Cmd
	control    *os.File
	signals    chan os.Signal
	done       chan struct{} // closed when no process of the program is left
	in         *json.Decoder
	pid        int
	grant      string // see Command
	together   bool   // see plan
	warn       func(format string, args ...any)

	// Only forward changes these after the start.
	terminal   *terminal // nil without one, and if the program is in this process group
	foreground bool      // the program has the terminal from its start
	borrowed   bool      // it has got the terminal by asking

	mu     sync.Mutex
	out    *json.Encoder
	reason error // argument of Stop
	last   report
}

// Start runs a program. If there is no error, Wait must be called. For the exit code of an error, see StartCode.
func Start(c Command) (*Process, error) {
	until := byClock(c.Deadline) // first, because a time.Time doesn't count the time in which the machine sleeps
	if c.Grace == 0 {
		c.Grace = DefaultGrace
	}
	program := exec.Command(c.Args[0], c.Args[1:]...)
	if program.Err != nil {
		return nil, program.Err
	}
	program.Env = append(os.Environ(), c.Env...)
	p := &Process{terminal: terminalOf(c.Stdin, c.Stdout), signals: make(chan os.Signal, 16), done: make(chan struct{})}
	p.grant, p.warn = c.Grant, c.Warn
	if p.warn == nil {
		p.warn = func(string, ...any) {}
	}
	in, isFile := c.Stdin.(*os.File)
	together := isFile && p.terminal == nil && keepsOrphans && term.IsTerminal(int(in.Fd()))
	p.foreground, p.together = p.terminal != nil, together
	if !p.foreground && !together && !c.Background {
		p.terminal = controllingTerminal()
	}

	running.Add(1)
	p.receiveSignals(c.Background)
	err := p.supervise(&c, together)
	if err == nil {
		err = p.startProgram(&plan{
			Path: program.Path, Args: bytesOf(program.Args), Env: bytesOf(program.Environ()), Terminal: p.foreground, Lends: p.terminal.inFront(), Together: together, Grace: c.Grace,
			Until: until, Reserve: c.Reserve, Reload: c.Reload, Secrets: c.Secrets, KeepsGrant: c.Grant != "", Background: c.Background,
		})
	}
	if err != nil {
		p.finish() // the foreground is set before exec can fail
		return nil, err
	}
	go p.forward(c.Grace, c.Drain, c.Drained)
	return p, nil
}

// supervise starts the supervisor, in its own process group so that it doesn't receive signals sent to this one. If the
// program is to stay in this group, the supervisor leaves it after it has started the program.
func (p *Process) supervise(c *Command, together bool) error {
	files := slices.Clone(inherited())
	pair, err := socketPair()
	if err != nil {
		return fmt.Errorf("couldn't make a connection to the supervisor: %w", err)
	}
	unix.SetNonblock(pair[0], true)
	ours, theirs := os.NewFile(uintptr(pair[0]), "supervisor"), os.NewFile(uintptr(pair[1]), "control")
	defer theirs.Close()
	p.control = ours
	p.in = json.NewDecoder(ours)
	p.out = json.NewEncoder(ours)
	p.supervisor = &exec.Cmd{
		Path: self(), Args: []string{supervisorName, c.Args[0]}, Stdin: c.Stdin, Stdout: c.Stdout, Stderr: c.Stderr,
		Env:        append(os.Environ(), fmt.Sprint(controlVariable, "=", 3+len(files))),
		ExtraFiles: append(files, theirs), SysProcAttr: &syscall.SysProcAttr{Setpgid: !together},
		WaitDelay: c.Grace + time.Second, // a daemon may keep a pipe open
	}
	if c.Background { // with a thread for each core, hundreds of supervisors would reach systemd's TasksMax
		p.supervisor.Env = append(p.supervisor.Env, "GOMAXPROCS=1")
	}
	if err := startOwn(p.supervisor); err != nil {
		ours.Close()
		return fmt.Errorf("couldn't start the supervisor: %w", err)
	}
	return nil
}

// socketPair returns sockets that the supervisor of a parallel program can't inherit.
func socketPair() (pair [2]int, err error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()

	pair, err = unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err == nil {
		unix.CloseOnExec(pair[0])
		unix.CloseOnExec(pair[1])
	}
	return pair, err
}

// inherited returns the descriptors from 3 on that this process was started with, up to the first
// gap. The supervisor's connection fills that gap, and higher descriptors are inherited as they
// are.
var inherited = sync.OnceValue(func() (files []*os.File) {
	for fd := uintptr(3); ; fd++ {
		if flags, err := unix.FcntlInt(fd, unix.F_GETFD, 0); err != nil || flags&unix.FD_CLOEXEC != 0 {
			return files
		}
		files = append(files, os.NewFile(fd, "inherited"))
	}
})

// self returns the path of this binary. On Linux, it works even if the file was replaced.
func self() string {
	const link = "/proc/self/exe"
	if _, err := os.Stat(link); err == nil {
		return link
	}
	name, _ := os.Executable()
	return name
}

func bytesOf(words []string) (out [][]byte) {
	for _, w := range words {
		out = append(out, []byte(w))
	}
	return out
}

// startProgram tells the supervisor to start the program.
func (p *Process) startProgram(plan *plan) error {
	var r report
	err := p.out.Encode(plan)
	if err == nil {
		err = p.in.Decode(&r)
	}
	p.pid = r.Pid
	if r.Pid != 0 {
		return nil
	}
	p.leave()
	switch {
	case err != nil:
		return fmt.Errorf("the supervisor has failed: %w", err)
	case r.Why == byTime:
		return ErrTimeOver
	case r.Problem != "":
		return errors.New(r.Problem)
	}
	return &fs.PathError{Op: "fork/exec", Path: plan.Path, Err: r.Errno}
}

// leave waits until the supervisor has ended and all data of its pipes is copied.
func (p *Process) leave() {
	waitOwn(p.supervisor)
	p.control.Close()
}

func (p *Process) order(o order) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.out.Encode(o) // fails only if the supervisor has ended
}

// Signal sends a signal to the program's process group, or the Reload signal to the program.
func (p *Process) Signal(s syscall.Signal) { p.order(order{Signal: s}) }

// Unprepared reports whether the program neither catches nor blocks a signal. It is false if the system doesn't show that.
func (p *Process) Unprepared(s syscall.Signal) bool {
	caught, known := signalMask(p.pid, "SigCgt")
	blocked, _ := signalMask(p.pid, "SigBlk")
	return known && !(caught | blocked).has(s)
}

// signalSet has a bit for each signal.
type signalSet uint64

func (set signalSet) has(s syscall.Signal) bool { return set&(1<<(s-1)) != 0 }

func (set *signalSet) add(s syscall.Signal) { *set |= 1 << (s - 1) }

// signalMask returns a set of signals from the status of a process, if the system shows that.
func signalMask(pid int, name string) (set signalSet, known bool) {
	status, _ := os.ReadFile(procPath(pid, "status"))
	_, rest, _ := strings.Cut(string(status), "\n"+name+":")
	_, err := fmt.Sscanf(rest, "%x", &set)
	reaped := strings.Contains(string(status), "\nThreads:\t0\n") // for a moment, it shows empty sets
	return set, err == nil && !reaped
}

// SetDeadline replaces the deadline of the Command.
func (p *Process) SetDeadline(t time.Time) { p.order(order{Until: byClock(t)}) }

// byClock converts a deadline to the clock that the supervisor reads. No deadline is 0.
func byClock(t time.Time) time.Duration {
	if t.IsZero() {
		return 0
	}
	now := clock() // first, so that a pause of this process makes the time too early, not too late
	return max(1, now+time.Until(t))
}

// Stop ends the program and all processes that it has started, with SIGTERM and, after grace, SIGKILL. It doesn't wait.
// Only the first call has an effect. ErrInterrupted as the reason spares daemons.
func (p *Process) Stop(reason error, grace time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.reason == nil {
		p.reason = reason
		p.out.Encode(order{Stop: true, Grace: grace, SpareDaemons: reason == ErrInterrupted})
	}
}

// GrantLost ends the wait for processes that can't be stopped; see Command.Grant.
func (p *Process) GrantLost() { p.order(order{GrantLost: true}) }

// Done is closed when the program has ended and no process of it is left.
func (p *Process) Done() <-chan struct{} { return p.done }

// Wait waits until the program has ended and no process of it is left.
func (p *Process) Wait() Result {
	<-p.done
	p.mu.Lock()
	defer p.mu.Unlock()
	r := Result{Code: p.last.Status.ExitStatus(), CtrlC: p.last.CtrlC, Handled: p.last.Handled, Remains: p.last.Remaining != ""}
	if p.last.Status.Signaled() {
		r.Signal = p.last.Status.Signal()
		r.Code = Signalled + int(r.Signal)
	}
	switch p.last.Why {
	case byOrder:
		r.Reason = p.reason
	case byTime:
		r.Reason = ErrTimeOver
	}
	return r
}

// Shell returns the arguments that run a command line in the system's shell.
func Shell(line string) []string { return []string{"/bin/sh", "-c", line} }
