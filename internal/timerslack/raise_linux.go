package timerslack

import (
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	kernelDefault = 50 * time.Microsecond
	slack         = time.Millisecond // the resolution that Go's timers have anyway while the process is idle
)

// Raise raises the slack of all threads, and reports whether it has. Changing only that of the monitor thread would need
// CAP_SYS_NICE. Raise does nothing in these cases:
//   - The slack isn't the default, so the user has chosen it.
//   - There is only one processor. During a sync, other goroutines then run only after the monitor thread has noticed it.
//   - The program is linked with cgo, where Go can't reach all threads.
func Raise() bool {
	if current() != kernelDefault || runtime.GOMAXPROCS(0) == 1 {
		return false
	}
	_, _, errno := syscall.AllThreadsSyscall(syscall.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(slack), 0)
	return errno == 0
}

// current returns the slack of the calling thread.
func current() time.Duration {
	n, _ := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	return time.Duration(n)
}
