package child

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/windows"
)

// Process is a running program. It is safe for concurrent use.
type Process struct {
	program *exec.Cmd
	job     job
	secrets []string // names of their files
	signals chan os.Signal
	done    chan struct{}

	mu     sync.Mutex
	until  time.Time // the deadline; may be zero
	kill   time.Time // end of the grace period; zero until Stop is called
	reason error
}

// pollInterval is the time between two checks of the deadlines and of the remaining processes.
const pollInterval = 20 * time.Millisecond

// Init does nothing, because this process is process 1 only in Linux containers.
func Init() {}

// Shell returns the arguments that run a command line in the system's shell.
func Shell(line string) []string { return []string{"cmd.exe", "/d", "/s", "/c", line} }

// Start runs a program. If there is no error, Wait must be called. For the exit code of an error, see StartCode.
func Start(c Command) (*Process, error) {
	c.Grace = cmp.Or(c.Grace, DefaultGrace)
	if within(c.Deadline, c.Reserve) {
		return nil, ErrTimeOver
	}
	job, err := newJob()
	if err != nil {
		return nil, fmt.Errorf("couldn't create a job object: %w", err)
	}
	p := &Process{program: suspended(&c), job: job, until: c.Deadline, signals: make(chan os.Signal, 16), done: make(chan struct{})}
	if !c.Background {
		signal.Notify(p.signals, os.Interrupt, syscall.SIGTERM)
	}
	if err := p.start(&c); err != nil {
		p.release()
		return nil, err
	}
	go p.supervise(&c)
	return p, nil
}

// suspended returns a command that starts suspended, in its own process group.
func suspended(c *Command) *exec.Cmd {
	program := exec.Command(c.Args[0], c.Args[1:]...)
	program.Env = append(os.Environ(), c.Env...)
	program.Stdin = c.Stdin
	program.Stdout = c.Stdout
	program.Stderr = c.Stderr
	program.WaitDelay = time.Second // remaining processes may keep a pipe open
	program.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.CREATE_SUSPENDED | windows.CREATE_NEW_PROCESS_GROUP}
	if last := len(c.Args) - 1; slices.Equal(c.Args, Shell(c.Args[last])) { // cmd.exe doesn't accept the usual escapes
		program.SysProcAttr.CmdLine = strings.Join(Shell(`"`+c.Args[last]+`"`), " ")
	}
	return program
}

func (p *Process) start(c *Command) error {
	for _, secret := range c.Secrets {
		f, err := os.CreateTemp("", secretName) // each user has a private temporary directory
		if err == nil {
			p.secrets = append(p.secrets, f.Name())
			_, err = f.Write(secret.Data)
			err = errors.Join(err, f.Close())
		}
		if err != nil {
			return fmt.Errorf("couldn't create the file for %s: %v", secret.Variable, err)
		}
		p.program.Env = append(p.program.Env, secret.Variable+"="+f.Name())
	}
	if err := p.program.Start(); err != nil {
		return err
	}
	if err := p.job.adopt(uint32(p.program.Process.Pid)); err != nil {
		p.program.Process.Kill()
		p.program.Wait()
		return fmt.Errorf("couldn't add the program to a job object: %w", err)
	}
	return nil
}

func (p *Process) release() {
	signal.Stop(p.signals)
	p.job.close()
	for _, name := range p.secrets {
		os.Remove(name)
	}
	close(p.done)
}

// supervise returns when no process of the program is left.
func (p *Process) supervise(c *Command) {
	defer p.release()
	exit := make(chan error, 1)
	go func() { exit <- p.program.Wait() }()
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	var drained <-chan time.Time
	for exited := false; !exited || !p.job.empty(); {
		select {
		case <-exit:
			exited = true
			p.Stop(nil, c.Grace)
		case <-p.signals:
			drained, c.Drain = time.After(c.Drain), 0 // a second signal isn't delayed
		case <-drained:
			if c.Drained != nil {
				c.Drained(p)
			} else {
				p.Signal(syscall.SIGTERM)
			}
		case <-poll.C:
			p.checkDeadlines(c.Reserve)
		}
	}
}

// within reports whether t is set, and at most d from now.
func within(t time.Time, d time.Duration) bool { return !t.IsZero() && time.Until(t) <= d }

func (p *Process) checkDeadlines(reserve time.Duration) {
	p.mu.Lock()
	until, kill := p.until, p.kill
	p.mu.Unlock()
	if within(until, reserve+pollInterval) {
		p.Stop(ErrTimeOver, reserve)
	}
	if within(until, pollInterval) || within(kill, 0) {
		p.job.kill()
	}
}

// Signal sends Ctrl-Break to the program's process group, because Windows can send no other signal to a group. Only
// programs that share this console receive it.
func (p *Process) Signal(syscall.Signal) {
	p.program.Process.WithHandle(func(handle uintptr) {
		// If the group doesn't exist anymore, all processes of the console may receive the event.
		if state, _ := windows.WaitForSingleObject(windows.Handle(handle), 0); state == uint32(windows.WAIT_TIMEOUT) {
			pid, err := windows.GetProcessId(windows.Handle(handle))
			if err == nil {
				windows.GenerateConsoleCtrlEvent(windows.CTRL_BREAK_EVENT, pid)
			}
		}
	})
}

// Unprepared is false, because Windows has no signals.
func (p *Process) Unprepared(syscall.Signal) bool { return false }

// SetDeadline replaces the deadline of the Command.
func (p *Process) SetDeadline(t time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.until = t
}

// Stop sends Ctrl-Break, and kills all processes of the program after grace. It doesn't wait. Only the first call has an
// effect.
func (p *Process) Stop(reason error, grace time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.kill.IsZero() {
		p.reason, p.kill = reason, time.Now().Add(grace)
		p.Signal(syscall.SIGTERM)
	}
}

// GrantLost has no effect, because a job object can end all its processes.
func (p *Process) GrantLost() {}

// Done is closed when the program has ended and no process of it is left.
func (p *Process) Done() <-chan struct{} { return p.done }

// Wait waits until the program has ended and no process of it is left.
func (p *Process) Wait() Result {
	<-p.done
	p.mu.Lock()
	defer p.mu.Unlock()
	return Result{Code: p.program.ProcessState.ExitCode(), Reason: p.reason}
}
