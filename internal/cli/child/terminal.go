//go:build unix

package child

import (
	"io"
	"os"
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"
)

// terminal is a terminal with this process in its foreground. The methods of a nil terminal do nothing.
type terminal struct{ fd int }

// terminalOf returns the terminal in whose foreground a program with these streams is put. It returns nil if there is
// none, and in a pipeline, where the other programs need the terminal.
func terminalOf(in io.Reader, out io.Writer) *terminal {
	i, ok := in.(*os.File)
	o, also := out.(*os.File)
	if !ok || !also || !isTerminal(o) || !isTerminal(i) {
		return nil
	}
	t := &terminal{int(i.Fd())}
	if group := unix.Getpgrp(); group == 0 || !t.has(group) { // a group from another PID namespace couldn't take it back
		return nil
	}
	return t
}

func isTerminal(f *os.File) bool {
	_, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	return err == nil
}

// has reports whether the process group is in the foreground.
func (t *terminal) has(group int) bool {
	front, err := unix.IoctlGetInt(t.fd, unix.TIOCGPGRP)
	return err == nil && front == group
}

// giveTo puts a process group in the foreground, if this process is there.
func (t *terminal) giveTo(group int) bool {
	if t == nil {
		return true
	}
	return t.has(unix.Getpgrp()) && t.put(group) == nil
}

// takeBack puts this process back in the foreground.
func (t *terminal) takeBack() {
	if t != nil {
		t.put(unix.Getpgrp())
	}
}

// put sets the process group in the foreground. The kernel suspends a background process that does so, unless it
// ignores SIGTTOU.
func (t *terminal) put(group int) error {
	signal.Ignore(syscall.SIGTTOU)
	defer signal.Reset(syscall.SIGTTOU)
	return unix.IoctlSetPointerInt(t.fd, unix.TIOCSPGRP, group)
}
