package e2e

import (
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"testing"
)

// TestCheapStart: each run of a command pays for the variables and init functions of all packages,
// including those of the server. Bytes stand for the time, which a test can't assert.
func TestCheapStart(t *testing.T) {
	const limit = 1400 << 10 // they take about 1,230 KiB
	cmd := exec.Command(binary, "version")
	cmd.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	trace, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("coord version: %v\n%s", err, trace)
	}

	total, largest := 0, ""
	for _, m := range regexp.MustCompile(`(?m)^init .* (\d+) bytes.*\n`).FindAllStringSubmatch(string(trace), -1) {
		bytes, _ := strconv.Atoi(m[1])
		total += bytes
		if bytes > 10<<10 {
			largest += m[0]
		}
	}
	if total == 0 || total > limit {
		t.Errorf("the packages allocate %d bytes before main, want 1 to %d; use lazy.Regexp or sync.OnceValue in the new one among:\n%s",
			total, limit, largest)
	}
}
