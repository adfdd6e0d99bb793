package suspend

import (
	"syscall"
	"time"
	"unsafe"
)

// IDs of clock_gettime(2).
const clockAwake, clockAll = 1, 7 // CLOCK_MONOTONIC, CLOCK_BOOTTIME

func read(id uintptr) time.Duration {
	var t syscall.Timespec
	syscall.Syscall(syscall.SYS_CLOCK_GETTIME, id, uintptr(unsafe.Pointer(&t)), 0)
	return time.Duration(t.Nano())
}
