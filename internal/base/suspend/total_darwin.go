package suspend

import (
	"time"

	"golang.org/x/sys/unix"
)

const clockAwake, clockAll = unix.CLOCK_UPTIME_RAW, unix.CLOCK_MONOTONIC_RAW

func read(id int32) time.Duration {
	var t unix.Timespec
	unix.ClockGettime(id, &t)
	return time.Duration(t.Nano())
}
