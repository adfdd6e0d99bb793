package server

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

// TestWatchdog: systemd receives one message for each response of the member's loop, and only if it watches this process.
func TestWatchdog(t *testing.T) {
	systemd, err := net.ListenPacket("unixgram", filepath.Join(testenv.SocketDir(t), "notify"))
	if err != nil {
		t.Fatal(err)
	}
	defer systemd.Close()
	t.Setenv("NOTIFY_SOCKET", systemd.LocalAddr().String())
	for _, test := range []struct {
		usec, pid string
		want      int
	}{{"4", "", 2}, {"4", strconv.Itoa(os.Getpid()), 2}, {"4", strconv.Itoa(os.Getppid()), 0}, {"", "", 0}} {
		t.Setenv("WATCHDOG_USEC", test.usec)
		t.Setenv("WATCHDOG_PID", test.pid)
		pings := 0
		feedWatchdog(t.Context(), slog.Default(), func(context.Context) bool { pings++; return pings <= 2 })
		notifySystemd("end")
		got := 0
		for b := make([]byte, 100); ; got++ {
			if n, _, _ := systemd.ReadFrom(b); string(b[:n]) != "WATCHDOG=1" {
				break
			}
		}
		if got != test.want {
			t.Errorf("%+v: %d messages", test, got)
		}
	}
}
