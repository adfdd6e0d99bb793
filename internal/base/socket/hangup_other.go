//go:build !linux

package socket

import "net"

// HungUp returns false, because this system doesn't report a closed connection while unread input is left.
func HungUp(net.Conn) bool { return false }
