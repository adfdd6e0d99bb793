package frontend

import (
	"time"

	"golang.org/x/sys/unix"
)

func setAckTimeout(fd uintptr, after time.Duration) {
	unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(after.Milliseconds()))
}
