package socket

import (
	"net"

	"golang.org/x/sys/unix"
)

// LimitUnsent makes writes wait while the kernel has this many bytes that it hasn't sent. Data that is on its way doesn't count,
// so a fast link stays fast. If the system can't do that, writes go on until its buffer is full.
func LimitUnsent(conn net.Conn, bytes int) {
	if raw := Of(conn); raw != nil {
		raw.Control(func(fd uintptr) { unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes) })
	}
}
