//go:build !linux

package memory

import "math"

// MappingLimit returns no limit. Other systems have no "ulimit -d", or don't apply it to the memory that Go maps.
func MappingLimit() int64 { return math.MaxInt64 }
