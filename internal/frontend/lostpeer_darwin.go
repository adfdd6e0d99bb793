package frontend

import (
	"time"

	"golang.org/x/sys/unix"
)

func setAckTimeout(fd uintptr, after time.Duration) {
	unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_RXT_CONNDROPTIME, int(max(after, time.Second).Seconds()))
}
