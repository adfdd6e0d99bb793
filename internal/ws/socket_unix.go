//go:build unix

package ws

import "syscall"

const canReadRaw = true

// readRaw reads from a non-blocking file descriptor. syscall.EAGAIN means that there is no input.
func readRaw(fd uintptr, p []byte) (int, error) {
	for {
		n, err := syscall.Read(int(fd), p)
		if err != syscall.EINTR {
			return n, err
		}
	}
}
