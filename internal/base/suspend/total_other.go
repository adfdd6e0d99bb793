//go:build !linux && !darwin

package suspend

import "time"

const clockAwake, clockAll = 0, 0

func read(int) time.Duration { return 0 }
