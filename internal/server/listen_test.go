package server

import (
	"errors"
	"net"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

// Linux refuses the bind by itself, so the test also calls the check of the other systems.
func TestListenBesideAnotherServer(t *testing.T) {
	addr := testenv.FreeAddr(t)
	if err := checkUnserved(addr); err != nil {
		t.Errorf("checkUnserved(%s) of a free port: %v; want no error", addr, err)
	}
	other, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if err := checkUnserved(addr); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("checkUnserved(%s) beside a server: %v; want EADDRINUSE", addr, err)
	}
	if _, err := Listen(addr); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("Listen(%s) beside a server: %v; want EADDRINUSE", addr, err)
	}
}
