//go:build unix && !linux

package child

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

func attributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// keepsOrphans is false because orphans become children of process 1. Only the program's group can be found.
const keepsOrphans = false

func adoptOrphans() {}

func awaitChild() bool { return false }

func startWitness(int) int { return 0 }

func startAlarm(int) int { return 0 }

func askOuterCommand() {}

func clock() time.Duration {
	var t unix.Timespec
	unix.ClockGettime(unix.CLOCK_MONOTONIC, &t)
	return time.Duration(t.Nano())
}

func (s *supervisor) left() family { return s.groupLeft() }

func (s *supervisor) walk() (_ family, files int) { return s.groupLeft(), 0 }

func storeSecret(data []byte) (string, error) { return secretFile(data) }
