//go:build !race && (amd64 || arm64)

package socket

import (
	"syscall"
	"unsafe"
)

const supported = true

// These calls never block, so Go's scheduler needn't know of them. It would wake its monitor thread, and give the processor to
// another thread whenever the kernel runs the receiver first. The race detector needs the ordinary calls.

func read(fd uintptr, p []byte) (int, error) {
	n, _, errno := syscall.RawSyscall6(syscall.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)), syscall.MSG_DONTWAIT, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

func write(fd uintptr, p []byte) int {
	const flags = syscall.MSG_DONTWAIT | syscall.MSG_NOSIGNAL
	n, _, _ := syscall.RawSyscall6(syscall.SYS_SENDTO, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)), flags, 0, 0)
	return int(n)
}
