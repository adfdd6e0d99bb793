package command

import (
	"context"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
)

// The limit of a wait may end its context before a signal does, or at the same moment.
func TestSignalEndsPartingAfterWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		process, interrupt := context.WithCancelCause(t.Context())
		a := &Invocation{Cmd: &cobra.Command{}, Globals: &Globals{Timeout: time.Hour}, OnlyWaits: true}
		a.Cmd.SetContext(process)
		waiting, giveUp := context.WithCancel(process)
		giveUp()

		limited, cancel := a.Parting(waiting)
		defer cancel()
		synctest.Wait()
		if err := limited.Err(); err != nil {
			t.Fatalf("without a signal: got %v, want time to close the session", err)
		}

		interrupt(signalError{syscall.SIGTERM})
		synctest.Wait()
		if limited.Err() == nil {
			t.Error("after SIGTERM, the command goes on waiting for a member")
		}
	})
}
