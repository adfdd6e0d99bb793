//go:build !linux

package socket

import "net"

// HungUp returns false, because this system doesn't report a closed connection while unread input is left.
func HungUp(net.Conn) bool { return false }

// HasInput returns false, because it is implemented only for Linux.
func HasInput(net.Conn) bool { return false }
