package memory

import (
	"math"
	"syscall"
)

// MappingLimit returns the limit of "ulimit -d", or math.MaxInt64. A process can reach it with less
// memory in use: it counts all writable mappings, and Go never unmaps the memory that it has
// returned to the system.
func MappingLimit() int64 {
	var l syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_DATA, &l) != nil { // only for invalid arguments
		return math.MaxInt64
	}
	return int64(min(l.Cur, math.MaxInt64))
}
