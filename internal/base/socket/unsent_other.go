//go:build !linux

package socket

import (
	"net"
	"time"
)

// LimitUnsent does nothing on this system.
func LimitUnsent(net.Conn, int) {}

// IsSending returns false, because this system doesn't tell.
func IsSending(net.Conn, time.Duration) bool { return false }
