//go:build unix

package recipecmd

import "syscall"

var reloadSignals = map[string]syscall.Signal{
	"HUP": syscall.SIGHUP, "USR1": syscall.SIGUSR1, "USR2": syscall.SIGUSR2, "INT": syscall.SIGINT, "TERM": syscall.SIGTERM,
	"QUIT": syscall.SIGQUIT, "WINCH": syscall.SIGWINCH,
}

// reloadHint is the message for a signal that isn't in reloadSignals.
const reloadHint = "it is SIGHUP, SIGUSR1, SIGUSR2, SIGINT, SIGTERM, SIGQUIT or SIGWINCH"
