package server

import (
	"context"
	"log/slog"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/coord-kv/coord/internal/base/wakeup"
)

// Messages of sd_notify(3).
const (
	// systemdReady is sent when the member listens. A new cluster may still wait for its other members then. Otherwise
	// systemd couldn't start the members one after the other.
	systemdReady = "READY=1"
	systemdAlive = "WATCHDOG=1"
)

// notifySystemd sends a message to systemd, if the unit has Type=notify.
func notifySystemd(message string) error {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" {
		return nil
	}
	conn, err := net.Dial("unixgram", socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Minute))
	_, err = conn.Write([]byte(message))
	return err
}

// feedWatchdog resets the unit's watchdog after each successful ping, until ctx ends. It returns at once if this
// process has no watchdog.
func feedWatchdog(ctx context.Context, log *slog.Logger, ping func(context.Context) bool) {
	usec, _ := strconv.ParseInt(os.Getenv("WATCHDOG_USEC"), 10, 64)
	interval := time.Duration(usec) * time.Microsecond / 4
	if pid := os.Getenv("WATCHDOG_PID"); interval <= 0 || (pid != "" && pid != strconv.Itoa(os.Getpid())) {
		return
	}
	for ping(ctx) {
		if err := notifySystemd(systemdAlive); err != nil {
			log.Warn("couldn't reset the watchdog of systemd", "error", err)
		}
		if wakeup.Sleep(ctx, interval) != nil {
			return
		}
	}
}
