//go:build unix

package child

import (
	"strings"
	"testing"
	"time"
)

func TestTimeoutDuration(t *testing.T) {
	for line, want := range map[string]time.Duration{
		"timeout 5 sleep 9":                       5 * time.Second,
		"timeout 1.5m job":                        90 * time.Second,
		"timeout -k 30 -s 9 2h job":               2 * time.Hour,
		"timeout -vk 30 2 job":                    2 * time.Second,
		"timeout -k30s --signal=KILL 1d job":      24 * time.Hour,
		"timeout --kill 30 --foreground -- 7 job": 7 * time.Second,
		"timeout --preserve-status 3s job":        3 * time.Second,
		"timeout inf job":                         never/2 + 1,
		"timeout 0 job":                           0,
		"timeout soon job":                        0,
		"timeout -k":                              0,
		"":                                        0,
	} {
		if got := timeoutDuration(strings.Split(line, " ")); got != want {
			t.Errorf("timeoutDuration(%q) = %s, want %s", line, got, want)
		}
	}
}
