package testenv

import (
	"fmt"
	"math/rand/v2"
	"net"
	"runtime"
	"syscall"
	"testing"
)

// These ports are below those of outgoing connections, so none of them can take a port while its server is down.
const (
	firstPort = 10_000
	ports     = 5_000 // followed by as many for the reservations
)

// FreePort reserves a port on loopback until the test ends. A port looks free while its server is down, so the reservation is a
// listener on a second port. It keeps other tests away, also in other processes.
func FreePort(t testing.TB) int {
	t.Helper()
	for range ports {
		port := firstPort + rand.IntN(ports)
		reservation, err := net.Listen("tcp", loopback(port+ports))
		if err != nil {
			continue
		}
		if !isFree(port) {
			reservation.Close()
			continue
		}
		t.Cleanup(func() { reservation.Close() })
		return port
	}
	t.Fatal("there is no free port")
	return 0
}

// FreeAddr is like FreePort, but returns the address.
func FreeAddr(t testing.TB) string {
	t.Helper()
	return loopback(FreePort(t))
}

func isFree(port int) bool {
	// A child that starts now would keep the port open until its exec. On macOS, Listen takes this lock itself.
	if runtime.GOOS == "linux" {
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
	}
	ln, err := net.Listen("tcp", loopback(port))
	return err == nil && ln.Close() == nil
}

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }
