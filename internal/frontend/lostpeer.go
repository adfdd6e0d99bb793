package frontend

import (
	"net"
	"time"
)

// detectLoss lets the system close a connection whose client hasn't acknowledged anything for that long, because its machine
// or network has failed. By default the system retries for a quarter of an hour, and a lock that the connection keeps alive
// stays held. Clients that are up but don't read are disconnected as well.
//
// Keep-alives detect the loss while nothing is being sent. On systems without such a timeout they are the only means, so
// that data on its way delays the detection.
func detectLoss(conn net.Conn, after time.Duration) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return
	}
	const probes = 3
	tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: after / 2, Interval: after / 2 / probes, Count: probes})
	if raw, err := tcp.SyscallConn(); err == nil {
		raw.Control(func(fd uintptr) { setAckTimeout(fd, after) })
	}
}
