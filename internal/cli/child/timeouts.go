//go:build unix

package child

import (
	"strconv"
	"strings"
	"time"
)

// markTimedOut marks what a timeout(1) has interrupted since the last survey. Its signal reaches
// only its own group, and the script may clean up for long before it passes the exit code on.
func (s *supervisor) markTimedOut(now time.Duration) {
	for _, r := range s.records {
		expired := r.limit != 0 && r.limit <= now
		if expired && r.seen == s.count && r.detached == 0 {
			r.mark, r.timedOut = work, true
			s.lastTimeout = max(s.lastTimeout, r.limit)
		}
	}
}

// timeLimit returns when the first timeout(1) above a process expires, or 0. One within another
// session limits only a step, and not that session as a whole.
func (s *supervisor) timeLimit(ancestry []process) (first time.Duration) {
	for _, p := range ancestry {
		inside := p.session == ancestry[0].session && p.session != s.session
		if p.name != "timeout" || inside {
			continue
		}
		if d := timeoutDuration(arguments(p.pid)); d > 0 {
			first = earlier(first, p.started+d)
		}
	}
	return first
}

// takesValue reports whether an option of timeout(1) is followed by its value. Those are -k,
// --kill-after, -s and --signal, which may be combined with others or shortened.
func takesValue(option string) bool {
	if long, ok := strings.CutPrefix(option, "--"); ok {
		return long != "" && (strings.HasPrefix("kill-after", long) || strings.HasPrefix("signal", long))
	}
	return strings.IndexAny(option, "ks") == len(option)-1
}

// timeoutDuration returns the duration in a command line of timeout(1), or 0.
func timeoutDuration(args []string) time.Duration {
	units := map[string]time.Duration{"": time.Second, "s": time.Second, "m": time.Minute, "h": time.Hour, "d": 24 * time.Hour}

	for i := 1; i < len(args); i++ {
		switch arg := args[i]; {
		case !strings.HasPrefix(arg, "-"):
			digits := strings.TrimRight(arg, "smhd")
			n, _ := strconv.ParseFloat(digits, 64)
			return time.Duration(min(n*float64(units[arg[len(digits):]]), float64(never/2)))
		case takesValue(arg):
			i++
		}
	}
	return 0
}

// never is later than every reading of the clock.
const never = time.Duration(1<<63 - 1)

// earlier returns the earlier of two times, of which 0 is never.
func earlier(a, b time.Duration) time.Duration {
	if a == 0 || b == 0 {
		return a + b
	}
	return min(a, b)
}
