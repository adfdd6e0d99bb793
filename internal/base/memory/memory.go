// Package memory finds out how much memory this process may use, and keeps it below that.
package memory

import (
	"errors"
	"math"
	"runtime/debug"
	"sync"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// Limit is an amount of memory that the process may use.
type Limit struct {
	Bytes  int64  // math.MaxInt64 if no limit is known
	Source string // what sets it, for people
	Err    error  // why there may be a lower limit that couldn't be read
}

// Available returns the bytes of Lowest.
func Available() int64 { return Lowest().Bytes }

// Lowest returns the lowest of all limits: GOMEMLIMIT, and that of Enforced.
func Lowest() Limit {
	l := Enforced()
	if chosen := goLimit(); chosen < l.Bytes {
		l.Bytes, l.Source = chosen, "GOMEMLIMIT"
	}
	return l
}

// Enforced returns the first result of EnforcedNow, so that all limits of the process rest on the same value.
var Enforced = sync.OnceValue(EnforcedNow)

// EnforcedNow reads the limit at which the system ends the process, or throttles it.
func EnforcedNow() Limit {
	return least(
		source{"machine", memlimit.FromSystem}, source{container, memlimit.FromCgroup},
		source{throttled, highLimit}, source{"ulimit -d", dataLimit},
	)
}

// OfMachine returns the memory of the machine, whatever limits this process has.
func OfMachine() Limit { return least(source{"machine", memlimit.FromSystem}) }

// leastDataLimit is the lowest "ulimit -d" that counts. An idle member has mapped up to 130 MiB
// more than it uses, so no budget keeps a lower limit.
const leastDataLimit = 512 << 20

// dataLimit returns MappingLimit, or 0 if that is too low to count. Without it, a member would
// accept data until it crashes, where it should refuse writes.
func dataLimit() (uint64, error) {
	if limit := MappingLimit(); limit >= leastDataLimit {
		return uint64(limit), nil
	}
	return 0, nil
}

// The sources that are limits of a control group.
const (
	container = "container"
	throttled = "memory.high"
)

type source struct {
	name string
	read memlimit.Provider
}

func least(sources ...source) Limit {
	l := Limit{Bytes: math.MaxInt64, Source: "unknown"}
	for _, s := range sources {
		switch n, err := s.read(); {
		case errors.Is(err, memlimit.ErrNoLimit), errors.Is(err, memlimit.ErrNoCgroup), errors.Is(err, memlimit.ErrCgroupsNotSupported):
		case err != nil:
			l.Err = errors.Join(l.Err, err)
		case n > 0 && n < uint64(l.Bytes):
			l.Bytes, l.Source = int64(n), s.name
		}
	}
	return l
}

// ceiling remembers the runtime's limit from before SetCeiling. Otherwise the ceiling would count as GOMEMLIMIT.
var ceiling struct {
	sync.Mutex
	set    bool
	before int64
}

func goLimit() int64 {
	ceiling.Lock()
	defer ceiling.Unlock()
	if ceiling.set {
		return ceiling.before
	}
	return debug.SetMemoryLimit(-1) // a negative argument only reads the limit
}

// SetCeiling makes the garbage collector keep the process below this many bytes, unless GOMEMLIMIT is lower, until undo is called.
func SetCeiling(bytes int64) (undo func()) {
	before := goLimit()
	ceiling.Lock()
	defer ceiling.Unlock()
	ceiling.set, ceiling.before = true, before
	debug.SetMemoryLimit(min(before, bytes))
	return func() {
		ceiling.Lock()
		defer ceiling.Unlock()
		ceiling.set = false
		debug.SetMemoryLimit(before)
	}
}
