package peer

import (
	"net"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/internal/base/socket"
)

// TestSmallPackets: both ends of a real connection keep to the size.
func TestSmallPackets(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	for _, size := range []packetSize{smallPackets, largePackets} {
		here, err := size.limit(dialTCP)(t.Context(), ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		there, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		for _, conn := range []net.Conn{here, there} {
			socket.Of(conn).Control(func(fd uintptr) {
				got, err := syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG)
				if err != nil || (got <= int(smallPackets)) != (size == smallPackets) {
					t.Errorf("asked for %d, got %d, %v", size, got, err)
				}
			})
			defer conn.Close()
		}
	}
}
