package server

import (
	"net"
	"runtime"
	"syscall"
	"time"

	"github.com/coord-kv/coord/internal/frontend"
)

// Listen opens a TCP port, unless another process serves at that address.
//
// On macOS, the BSDs and Windows, a bind of 127.0.0.1 succeeds beside a server that listens on all addresses, such as ZooKeeper, and
// takes its local clients. Linux refuses that. A bind without SO_REUSEADDR would also fail after each restart, so the other systems
// try to connect first.
func Listen(addr string) (net.Listener, error) {
	if runtime.GOOS != "linux" {
		if err := checkUnserved(addr); err != nil {
			return nil, err
		}
	}
	return net.Listen("tcp", addr)
}

// checkUnserved returns the error of a bind on Linux if addr is on loopback and accepts connections. It doesn't try other addresses,
// because a mistyped one belongs to another machine.
func checkUnserved(addr string) error {
	if !frontend.IsLoopback(addr) {
		return nil
	}
	conn, err := net.DialTimeout("tcp", addr, time.Second)
	if err != nil { // usually refused; the bind decides
		return nil
	}
	defer conn.Close()
	return &net.OpError{Op: "listen", Net: "tcp", Addr: conn.RemoteAddr(), Err: syscall.EADDRINUSE}
}
