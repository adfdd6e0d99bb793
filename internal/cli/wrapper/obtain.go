package wrapper

import (
	"context"
	"errors"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
)

// Acquisition says how a command gets something, and what it does with it.
type Acquisition struct {
	Get    func(context.Context, *coord.Session) error // may wait; the context ends after --wait
	Failed func(error) error                           // converts an error of Get to that of the command
	Use    func(*coord.Session) error                  // called after Get has succeeded; usually calls RunProgram
}

// errNotStarted is how RunProgram tells Obtain that the session didn't last until the start of the
// program.
var errNotStarted = errors.New("the session was lost before the program could start")

// Obtain opens a session, and gets and uses c. If the session is lost before a program has started,
// for example in a long outage, Obtain begins again in a new session, until --wait is over.
func (w *Flags) Obtain(ctx context.Context, a *command.Invocation, c Acquisition) error {
	opening, giveUp := context.WithCancel(ctx)
	defer giveUp()
	waiting := ctx
	cancel := func() {}
	first := true
	defer func() { cancel() }()
	var result error
	a.OnlyWaits = true
	err := a.InSessions(opening, w.Holder, w.ttl, func(s *coord.Session) (again bool) {
		if first && w.MaxWait > 0 {
			waiting, cancel = context.WithTimeout(ctx, w.MaxWait)
			context.AfterFunc(waiting, giveUp)
		}
		first = false
		result = c.Get(waiting, s)
		again = errors.Is(result, coord.ErrSessionExpired)
		if result == nil {
			a.OnlyWaits = false
			result = c.Use(s)
			again = result == errNotStarted
		} else if !again {
			result = c.Failed(result)
		}
		if again {
			a.Note("the session was lost; waiting again in a new one")
		}
		return again
	})
	switch {
	case err == nil:
		return result
	case ctx.Err() != nil:
		return command.Interrupted(ctx, "opened no session")
	case waiting.Err() != nil:
		return command.NotReached(waiting.Err(), "open a new session before "+a.WaitFlag()+" was over")
	}
	return command.NotReached(err, "open a session")
}

// WaitsForItself returns the error of a command that needs what one of the OuterSessions holds.
func WaitsForItself(what string) error {
	return &command.Error{
		Code: command.ExitWrapper, Err: errors.New("this command already runs under " + what), Why: "it would wait for itself",
		Next: "run the program directly, or use another name",
	}
}
