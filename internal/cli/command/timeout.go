package command

import (
	"time"

	"github.com/coord-kv/coord/internal/base/units"
)

// WarnOfTimeout is for a wait without a limit, which ends with stop. If it outlasts a typed
// --timeout, a warning says what limits it: users of flock and consul expect that of --timeout.
// Ending the wait instead would make scripts skip jobs that they run today.
func (a *Invocation) WarnOfTimeout() (stop func()) {
	if a.from["timeout"] != byFlag || a.warned {
		return func() {}
	}

	instead := "use --wait " + units.FormatDuration(a.Timeout)
	if a.Cmd.Flags().Lookup("wait") == nil {
		instead = "run this command under timeout(1)"
	}

	done := make(chan struct{})
	timer := time.AfterFunc(a.Timeout, func() {
		defer close(done)
		a.Warn("still waiting: --timeout limits each request, not the wait; to give up, %s", instead)
	})
	return func() {
		if !timer.Stop() {
			<-done
			a.warned = true
		}
	}
}
