package cli

import (
	"context"
	"net"
	"path/filepath"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

// TestNotifyReady: a unit of systemd with Type=notify has started when the member takes requests.
func TestNotifyReady(t *testing.T) {
	dir := testenv.SocketDir(t)
	systemd, err := net.ListenPacket("unixgram", filepath.Join(dir, "notify"))
	if err != nil {
		t.Fatal(err)
	}
	defer systemd.Close()
	t.Setenv("NOTIFY_SOCKET", systemd.LocalAddr().String())
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	free.Close()
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan result, 1)
	go func() {
		ended <- execute(ctx, "", "serve", "--listen", free.Addr().String(), "--data-dir", filepath.Join(dir, "data"))
		systemd.Close()
	}()
	b := make([]byte, 100)
	n, _, err := systemd.ReadFrom(b)
	if err != nil || string(b[:n]) != "READY=1" {
		t.Errorf("systemd gets %q, %v", b[:n], err)
	}
	stop()
	if r := <-ended; r.code != 0 {
		t.Errorf("it ended with %d: %s", r.code, r.err)
	}
}
