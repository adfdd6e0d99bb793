//go:build unix

package socket

import "syscall"

const supported = true

func read(fd uintptr, p []byte) (int, error) { return syscall.Read(int(fd), p) }

func write(fd uintptr, p []byte) int {
	n, _ := syscall.Write(int(fd), p)
	return n
}
