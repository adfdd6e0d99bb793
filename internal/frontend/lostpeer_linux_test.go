package frontend

import (
	"net"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestLostPeers: the system closes connections that acknowledge nothing, and sends keep-alives on idle ones.
func TestLostPeers(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	client, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	detectLoss(server, 30*time.Second)
	raw, err := server.(syscall.Conn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	for name, option := range map[string]struct{ level, name, want int }{
		"time without acknowledgement in ms": {unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 30_000},
		"keep-alives":                        {unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1},
		"idle time before the first in s":    {unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, 15},
		"time between them in s":             {unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, 5},
		"number of them":                     {unix.IPPROTO_TCP, unix.TCP_KEEPCNT, 3},
	} {
		raw.Control(func(fd uintptr) {
			if got, err := unix.GetsockoptInt(int(fd), option.level, option.name); got != option.want || err != nil {
				t.Errorf("%s: %d, %v; want %d", name, got, err, option.want)
			}
		})
	}
}
