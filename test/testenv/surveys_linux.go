package testenv

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

// AwaitSurveys waits until the supervisors above a process would take what has detached so far for
// a daemon. That needs a few of their surveys. A fixed time wouldn't be enough on a busy machine,
// so it counts how often each one wakes up.
func AwaitSurveys(t testing.TB, pid int) {
	t.Helper()
	const wakeups, gap = 5, 150 * time.Millisecond

	for id := fmt.Sprint(pid); id != "0" && id != ""; id = statusField(id, "PPid") {
		if args, _ := os.ReadFile("/proc/" + id + "/cmdline"); !strings.HasPrefix(string(args), "coord-supervisor\x00") {
			continue
		}

		last, since := "", time.Now()
		for count := 0; count < wakeups; time.Sleep(5 * time.Millisecond) {
			now := statusField(id, "voluntary_ctxt_switches")
			if now == "" {
				t.Fatalf("the supervisor %s has ended", id)
			}
			if now != last && time.Since(since) > gap {
				count, since = count+1, time.Now()
			}
			last = now
		}
	}
}

func statusField(pid, name string) string {
	status, _ := os.ReadFile("/proc/" + pid + "/status")
	_, rest, _ := strings.Cut(string(status), "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(value)
}
