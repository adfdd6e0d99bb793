//go:build unix

package socket

import "syscall"

const supported = true

func read(fd uintptr, p []byte) (int, error) { return syscall.Read(int(fd), p) }

func write(fd uintptr, p []byte) int {
	n, _ := syscall.Write(int(fd), p)
	return n
}

// LimitSegments limits the data in each TCP packet of a socket that isn't connected yet. The other side keeps to the limit too.
// A system that refuses the option uses its default.
func LimitSegments(fd uintptr, bytes int) {
	_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, bytes)
}
