package frontend

import (
	"time"

	"golang.org/x/sys/windows"
)

func setAckTimeout(fd uintptr, after time.Duration) {
	windows.SetsockoptInt(windows.Handle(fd), windows.IPPROTO_TCP, windows.TCP_MAXRT, int(max(after, time.Second).Seconds()))
}
