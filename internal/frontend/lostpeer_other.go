//go:build !linux && !darwin && !windows

package frontend

import "time"

func setAckTimeout(uintptr, time.Duration) {} // not supported
