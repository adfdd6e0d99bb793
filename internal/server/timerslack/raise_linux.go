package timerslack

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	kernelDefault = 50 * time.Microsecond
	slack         = time.Millisecond // the resolution that Go's timers have anyway while the process is idle

	minFreeSignals = 256 // many more than a new process has threads
)

// Raise raises the slack of all threads, and reports whether it has. Changing only that of the monitor thread would need
// CAP_SYS_NICE. Raise does nothing in these cases:
//   - The slack isn't the default, so the user has chosen it.
//   - There aren't exactly two processors. With one, other goroutines run during a sync only after the monitor thread has noticed
//     it. With more, a thread that sleeps before it steals work keeps all idle ones from being woken.
//   - The program is linked with cgo, where Go can't reach all threads.
//   - The user can't queue a signal for each thread. Go would wait for it for ever.
func Raise() bool {
	if current() != kernelDefault || runtime.GOMAXPROCS(0) != 2 || freeSignals() < minFreeSignals {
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

// freeSignals returns how many more signals the processes of this user can queue, or 0 if that is unknown.
func freeSignals() uint64 {
	status, _ := os.ReadFile("/proc/self/status")
	_, rest, _ := strings.Cut(string(status), "\nSigQ:")
	var queued, limit uint64
	fmt.Sscanf(rest, "%d/%d", &queued, &limit)
	return limit - min(queued, limit)
}
