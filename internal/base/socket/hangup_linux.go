package socket

import (
	"net"

	"golang.org/x/sys/unix"
)

// HungUp reports whether the other side has closed the connection, even if unread input is left. It may have closed only its
// own direction, and still wait for a response. HungUp doesn't wait, and returns false if the system can't tell.
func HungUp(conn net.Conn) bool { return hasEvent(conn, unix.POLLRDHUP) }

// HasInput reports whether a read would return at once. It returns false if the system can't tell.
func HasInput(conn net.Conn) bool { return hasEvent(conn, unix.POLLIN) }

func hasEvent(conn net.Conn, event int16) (has bool) {
	if raw := Of(conn); raw != nil {
		raw.Control(func(fd uintptr) {
			n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: event}}, 0)
			has = err == nil && n > 0
		})
	}
	return has
}
