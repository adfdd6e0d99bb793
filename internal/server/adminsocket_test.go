package server

import (
	"net"
	"os"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

// A deleted socket is created again, but the socket of a directory that has taken the place of the member's own is left alone.
func TestAdminSocketIsRestored(t *testing.T) {
	testenv.NeedLinux(t, "it deletes an open socket")
	t.Chdir(t.TempDir())
	must(t, os.Mkdir("data", 0o700))
	socket, err := listenAdmin("data")
	must(t, err)
	defer socket.Close()
	accepted := make(chan error, 1)
	go func() {
		conn, err := socket.Accept()
		if err == nil {
			conn.Close()
		}
		accepted <- err
	}()
	connect := func(path string) {
		t.Helper()
		conn, err := net.Dial("unix", path)
		must(t, err)
		conn.Close()
	}
	must(t, os.Remove("data/admin.sock"))
	_, err = socket.restore(&fakeMember{})
	must(t, err)
	connect("data/admin.sock")
	must(t, <-accepted)

	must(t, os.Rename("data", "moved"))
	must(t, os.Mkdir("data", 0o700))
	other, err := listenAdmin("data")
	must(t, err)
	defer other.Close()
	path, err := socket.restore(&fakeMember{away: true, movedTo: "moved"})
	if path != "moved/admin.sock" || err == nil {
		t.Fatalf("restore after a move = %q, %v; want the new path and an error", path, err)
	}
	connect(path)
	socket.remove()
	if other.pin.Moved() {
		t.Error("the member has deleted or replaced the socket of another one")
	}
}
