package socket

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// LimitUnsent makes writes wait while the kernel has this many bytes that it hasn't sent. Data that is on its way doesn't count,
// so a fast link stays fast. If the system can't do that, writes go on until its buffer is full.
func LimitUnsent(conn net.Conn, bytes int) {
	if raw := Of(conn); raw != nil {
		raw.Control(func(fd uintptr) { unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes) })
	}
}

// IsSending reports whether the kernel has sent data within d, or waits for packets that a congested link delays or has dropped. On
// a slow link that is always so, although a write goes on only when much of the buffer is free. It returns false if the system
// can't tell.
func IsSending(conn net.Conn, d time.Duration) (sending bool) {
	if raw := Of(conn); raw != nil {
		raw.Control(func(fd uintptr) {
			if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
				sending = isSending(info, d)
			}
		})
	}
	return sending
}

func isSending(info *unix.TCPInfo, d time.Duration) bool {
	const maxTimeouts = 3 // in a row; after more, the other side is probably gone
	// gVisor leaves most fields zero, which would mean that data was sent just now. Linux always has a segment size.
	if info.Snd_mss == 0 {
		return false
	}
	return time.Duration(info.Last_data_sent)*time.Millisecond < d || (info.Unacked > 0 && info.Backoff <= maxTimeouts)
}
