// Package memory returns how much memory this process may use, for limits that depend on it.
package memory

import (
	"math"
	"runtime/debug"
	"sync"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// Available returns the memory that this process may use, in bytes: the value of GOMEMLIMIT, otherwise the limit of its
// container, otherwise the memory of the machine. It returns math.MaxInt64 if all of these are unknown. The container
// and the machine are read only once.
func Available() int64 {
	if limit := debug.SetMemoryLimit(-1); limit != math.MaxInt64 { // a negative argument doesn't change the limit
		return limit
	}
	return container()
}

var container = sync.OnceValue(func() int64 {
	return least(memlimit.FromCgroup, memlimit.FromSystem)
})

// least returns the smallest known limit. The limit of a container may be higher than the memory of its machine.
func least(limits ...memlimit.Provider) int64 {
	all := int64(math.MaxInt64)
	for _, limit := range limits {
		if n, err := limit(); err == nil && n > 0 && n < math.MaxInt64 {
			all = min(all, int64(n))
		}
	}
	return all
}
