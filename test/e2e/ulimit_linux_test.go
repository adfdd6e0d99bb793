package e2e

import (
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/base/memory"
)

// A member that ignored "ulimit -d" would accept data until it crashes.
func TestDataLimitCounts(t *testing.T) {
	if memory.Available() <= 1<<30 {
		t.Skip("another limit is lower")
	}
	c := &cluster{t: t, under: []string{"sh", "-c", `ulimit -d 1048576 && exec "$@"`, "sh"}}
	p := c.startMembers(t, 1).members[0]
	p.terminate()

	log := p.log.String()
	for _, want := range []string{`from="ulimit -d" data="341`, "may exceed ulimit -d (LimitDATA)"} {
		if !strings.Contains(log, want) {
			t.Errorf("with a limit of 1 GiB, the log lacks %q:\n%s", want, log)
		}
	}
}
