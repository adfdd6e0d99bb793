//go:build unix

package child

import (
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// terminal is the controlling terminal of this process.
type terminal struct{ fd int }

// terminalOf returns the terminal in whose foreground a program with these streams is put. It returns nil if there is
// none, and in a pipeline, where the other programs need the terminal.
func terminalOf(in io.Reader, out io.Writer) *terminal {
	i, ok := in.(*os.File)
	o, also := out.(*os.File)
	if !ok || !also || !term.IsTerminal(int(o.Fd())) || !term.IsTerminal(int(i.Fd())) {
		return nil
	}
	t := &terminal{int(i.Fd())}
	if group := unix.Getpgrp(); group == 0 || t.front() != group { // a group from another PID namespace couldn't take it back
		return nil
	}
	return t
}

// controllingTerminal returns nil if there is none, or if terminalOf would refuse its group.
var controllingTerminal = sync.OnceValue(func() *terminal {
	fd, err := unix.Open("/dev/tty", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil || unix.Getpgrp() == 0 {
		return nil
	}
	return &terminal{fd}
})

// leaveTerminal lets a prompt of this process's children fail, instead of suspending them for ever.
// A new session would do that too, but an outer command would take them for daemons.
func leaveTerminal() {
	if t := controllingTerminal(); t != nil {
		unix.IoctlSetInt(t.fd, unix.TIOCNOTTY, 0)
	}
}

// front returns the process group in the foreground, or 0 if it is unknown.
func (t *terminal) front() int {
	group, _ := unix.IoctlGetInt(t.fd, unix.TIOCGPGRP)
	return group
}

// inFront reports whether this process is in the foreground. t may be nil.
func (t *terminal) inFront() bool { return t != nil && t.front() == unix.Getpgrp() }

// note prints a line on the terminal, also from the background.
func (t *terminal) note(line string) {
	signal.Ignore(syscall.SIGTTOU)
	defer signal.Reset(syscall.SIGTTOU)
	unix.Write(t.fd, []byte(line+"\n"))
}

// giveTo puts a process group in the foreground if this process is there. It reports whether the
// group has the foreground now.
func (t *terminal) giveTo(group int) bool {
	front := t.front()
	return front == group || (front == unix.Getpgrp() && t.put(group) == nil)
}

// takeBack puts this process in the foreground if the program's group is there, or a group that has
// ended, such as a job of the program. Any other group may be the user's shell, which must keep it.
func (t *terminal) takeBack(program int) bool {
	front := t.front()
	abandoned := front != 0 && (front == program || syscall.Kill(-front, 0) == syscall.ESRCH)
	return abandoned && t.put(unix.Getpgrp()) == nil
}

// put sets the process group in the foreground. The kernel suspends a background process that does so, unless it
// ignores SIGTTOU.
func (t *terminal) put(group int) error {
	signal.Ignore(syscall.SIGTTOU)
	defer signal.Reset(syscall.SIGTTOU)
	return unix.IoctlSetPointerInt(t.fd, unix.TIOCSPGRP, group)
}
