package doctest

import (
	"regexp"
	"strings"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

// Ten hosts follow the guide with a release that fails on each. When both locks are closed and the
// other eight hosts wait, nothing changes any more.
func TestRolloutStopsAtTwoHosts(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	functions := regexp.MustCompile(`(?m)^\$ (begin|finish)\(\) .*\n`).FindAllString(readPage(t, root+"/docs/reference/locks.md"), -1)
	if len(functions) != 2 {
		t.Fatalf("the guide defines %q, want begin and finish", functions)
	}

	newPage(t).jobs(block{text: strings.Join(functions, "") + `$ mkdir down
$ update() { touch "down/$1"; false; }
$ down() { ls down | wc -l | tr -d ' '; }
$ stopped() { [ "$(coord locks ls 2>&1 | grep -c '(only host-.* 4$')" = 2 ] && [ "$(down)" = 2 ]; }
$ for n in 1 2 3 4 5 6 7 8 9 10; do begin $n && update $n && finish $n & done
$ until stopped || [ "$(down)" -gt 2 ]; do sleep 0.2; done
$ [ "$(down)" = 2 ] || { echo "$(down) hosts are down, want 2"; false; }
`})
}
