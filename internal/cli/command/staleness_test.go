package command

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/coord"
)

// TestStaleness: an outage gets a note at its start and its end, and a quick change of members gets none.
func TestStaleness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		states := make(chan coord.State)
		go (&Globals{IO: Stdio{Err: &out}}).Staleness().Follow(states)
		for _, outage := range []time.Duration{time.Second, time.Hour} {
			states <- coord.State{Phase: coord.Suspended, Err: errors.New(outage.String())}
			time.Sleep(outage) // virtual time
			states <- coord.State{Phase: coord.Connected}
		}
		close(states)
		synctest.Wait()
		want := "no member serves this command, so it may be out of date; still trying (1h0m0s)\na member serves this command again\n"
		if out.String() != want {
			t.Error(out.String())
		}
	})
}
