package child

import (
	"os"
	"os/exec"
	"os/signal"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// own has the children for which this process waits itself.
var own struct {
	sync.Mutex
	all map[int]bool
}

// startOwn starts a child that Init doesn't reap.
func startOwn(c *exec.Cmd) error {
	own.Lock()
	defer own.Unlock()
	err := c.Start()
	if err == nil {
		if own.all == nil {
			own.all = map[int]bool{}
		}
		own.all[c.Process.Pid] = true
	}
	return err
}

// waitOwn waits for a child started by startOwn.
func waitOwn(c *exec.Cmd) {
	c.Wait()
	own.Lock()
	defer own.Unlock()
	delete(own.all, c.Process.Pid)
}

// Init reaps orphans while this process runs, if it is process 1, as in a container. It then is the parent of orphans
// of all other programs in the container. Don't wait for child processes that aren't started by Start then.
func Init() {
	if os.Getpid() != 1 {
		return
	}
	ended := make(chan os.Signal, 1)
	signal.Notify(ended, syscall.SIGCHLD)
	go func() {
		for range ended {
			for reapOrphan() {
			}
		}
	}()
}

// reapOrphan reaps one child, and reports whether there may be more.
func reapOrphan() bool {
	var info struct { // siginfo_t of a child
		signo, errno, code int32
		_                  [0]uintptr // the kernel aligns the next field
		pid                int32
		_                  [112]byte
	}
	err := unix.Waitid(unix.P_ALL, 0, (*unix.Siginfo)(unsafe.Pointer(&info)), unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil)
	if err != nil || info.pid == 0 {
		return err == unix.EINTR
	}
	own.Lock()
	defer own.Unlock()
	if own.all[int(info.pid)] { // waitOwn waits for it; until then, this call finds no others
		time.Sleep(time.Millisecond)
		return true
	}
	syscall.Wait4(int(info.pid), nil, syscall.WNOHANG, nil)
	return true
}
