package command

import (
	"time"
)

// WaitLimit returns how long the command waits: the value of --wait, or without that flag a typed
// --timeout, as users of flock and consul expect. COORD_TIMEOUT doesn't count, because it is set
// for all commands. Candidates and workers don't call this, because they are meant to wait.
func (a *Invocation) WaitLimit(wait time.Duration) time.Duration {
	a.timeoutEndsWait = !a.Cmd.Flags().Changed("wait")
	if a.WaitFlag() == "--timeout" {
		return a.Timeout
	}
	return wait
}

// WaitFlag returns the flag that limits the wait, for a message.
func (a *Invocation) WaitFlag() string {
	if a.timeoutEndsWait && a.from["timeout"] == byFlag {
		return "--timeout"
	}
	return "--wait"
}

// timeoutSetting returns what gives requests more time, without adding a limit to the wait.
func (a *Invocation) timeoutSetting() string {
	if a.timeoutEndsWait && a.from["timeout"] != byFlag {
		return "COORD_TIMEOUT"
	}
	return "--timeout"
}
