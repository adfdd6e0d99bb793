package main

import (
	"fmt"
	"log"
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// delaySyncs adds d to each fsync and fdatasync of this process and of those that it starts. The kernel holds these calls until this
// process releases them; see seccomp_unotify(2). A slow device in user space would also delay all writes, and take much of the CPU.
func delaySyncs(d time.Duration) error {
	if d <= 0 {
		return nil
	}
	listener, err := holdSyncs()
	if err != nil {
		return fmt.Errorf("couldn't delay syncs, which needs Linux 5.19 or later: %w", err)
	}
	go func() {
		for {
			var call heldCall
			if ask(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&call)) {
				go releaseAfter(listener, call.id, d)
			}
		}
	}()
	return nil
}

// heldCall is the kernel's seccomp_notif, and verdict its seccomp_notif_resp.
type (
	heldCall struct {
		id uint64
		_  [72]byte
	}
	verdict struct {
		id    uint64
		_     [12]byte
		flags uint32
	}
)

// holdSyncs returns the descriptor that reports the held calls.
func holdSyncs() (listener uintptr, err error) {
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the call
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FSYNC, Jt: 2},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	const (
		allThreads    = unix.SECCOMP_FILTER_FLAG_TSYNC | unix.SECCOMP_FILTER_FLAG_TSYNC_ESRCH
		ignoreSignals = unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV // or each signal would begin the delay again
		flags         = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | allThreads | ignoreSignals
	)
	runtime.LockOSThread() // the first call prepares only its own thread for the second
	defer runtime.UnlockOSThread()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return 0, err
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	listener, _, errno := syscall.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, errno
	}
	return listener, nil
}

func releaseAfter(listener uintptr, id uint64, d time.Duration) {
	left := unix.NsecToTimespec(d.Nanoseconds())
	for unix.Nanosleep(&left, &left) == unix.EINTR { // Go's own timers are up to a millisecond late
	}
	ask(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&verdict{id: id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}))
}

// ask sends a request to the listener. It returns false if the held call has ended meanwhile, as when its process is killed.
func ask(listener, request uintptr, argument unsafe.Pointer) bool {
	for {
		switch _, _, errno := syscall.Syscall(unix.SYS_IOCTL, listener, request, uintptr(argument)); errno {
		case 0, unix.ENOENT:
			return errno == 0
		case unix.EINTR:
		default:
			log.Fatalf("bench: couldn't delay a sync: %v", errno)
		}
	}
}
