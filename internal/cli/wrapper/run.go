package wrapper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/child"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
)

// Hold is what the command holds while the program runs.
type Hold struct {
	What    string          // for example lock "nightly"
	See     string          // the command that shows it
	Ctx     context.Context // ends when it is lost
	Release func(context.Context) error
	Env     []string

	// Optional:
	Locks []command.ScriptLock                      // that can fence a write
	Final bool                                      // the grant has had an effect that a second attempt would run into, so it isn't waited for again
	Limit context.Context                           // stops the program when it ends, although nothing is lost
	Stdin io.Reader                                 // for the program (default: that of this command)
	Drain time.Duration                             // time that the program has after SIGINT or SIGTERM, before it is stopped; 0 forwards them
	Ended func(context.Context, child.Result) error // called instead of Release after the program has ended, with the command's context

	// Background is for one of many programs: it gets no input, terminal, interrupt or session, and
	// only Limit stops it.
	Background bool
	Started    func() // called when the program runs
}

// RunProgram runs the program while t is held, releases t, and returns the result. If the session
// was lost before the program could start, the error is no *Error, and makes Obtain begin again.
func (w *Flags) RunProgram(ctx context.Context, a *command.Invocation, s *coord.Session, t Hold, args []string) error {
	release := func() error {
		limited, cancel := a.Parting(ctx)
		defer cancel()
		return t.Release(limited)
	}
	awaitConfirmation(ctx, s)
	switch {
	case ctx.Err() != nil:
		release()
		return command.Interrupted(ctx, "gave "+t.What+" back before anything ran")
	case s.Context().Err() != nil, t.Ctx.Err() != nil:
		release()
		return tooLateToRun(t, args[0])
	}
	if w.shell {
		args = child.Shell(strings.Join(args, " "))
	}
	stdin := a.IO.In
	if t.Stdin != nil || t.Background {
		stdin = t.Stdin
	}
	var drained func(*child.Process)
	if t.Drain > 0 {
		drained = func(p *child.Process) {
			a.Note("the drain is over: stopping the program of %s with SIGTERM, and with SIGKILL after %s (--grace)", t.What, w.grace)
			p.Stop(child.ErrInterrupted, w.grace)
		}
	}
	env, secrets := sessionForProgram(a, s, t)

	began, reserve := time.Now(), min(w.grace, s.TTL()/3)
	p, err := a.StartProgram(child.Command{
		Args: args, Stdin: stdin, Stdout: a.IO.Out, Stderr: a.IO.Err, Grace: w.grace, Deadline: s.ValidUntil(), Reserve: reserve, Grant: t.What,
		Env: append(t.Env, env...), Secrets: secrets, Drain: t.Drain, Drained: drained, Background: t.Background,
	})
	late := time.Since(began)
	if err != nil {
		release()
		if errors.Is(err, child.ErrTimeOver) {
			return tooLateToRun(t, args[0])
		}
		return CannotRun(args[0], err)
	}
	if t.Started != nil {
		t.Started()
	}
	if ctx.Err() != nil && !t.Background { // before signals were the program's
		if drained != nil {
			defer time.AfterFunc(t.Drain, func() { drained(p) }).Stop()
		} else {
			p.Signal(syscall.SIGTERM)
		}
	}
	late = max(late, w.guard(s, t, p, reserve))
	trouble := s.State().Err
	r := command.AwaitProgram(p)
	if r.CtrlC {
		<-ctx.Done() // so that a worker takes this end for an interruption, not for a failure
	}

	if cause := context.Cause(t.Ctx); r.Remains && cause != nil { // the loss has ended the wait
		r.Reason = cause
	}

	// A release would skip a lock's delay, also of one that the program has taken in this session.
	if r.Reason == child.ErrTimeOver || errors.Is(r.Reason, coord.ErrSessionExpired) {
		s.Conn().(recipe.Forfeiter).Forfeit()
		release = func() error { return nil }
	}

	switch r.Reason {
	case child.ErrTimeOver:
		r.Reason = outOfTouch(late, trouble)
	case child.ErrInterrupted: // nothing is lost, so the exit code counts
		r.Reason = nil
	}
	var gone error
	if t.Ended != nil {
		gone = t.Ended(ctx, r)
	} else {
		gone = release()
	}
	if r.Reason != nil || errors.Is(gone, coord.ErrSessionExpired) || errors.Is(gone, &op.Error{Code: op.NotHolder}) {
		return lost(t, args[0], r, gone)
	}
	if gone != nil {
		a.Note("couldn't confirm the release of %s (%s). The end of the session releases it.", t.What, command.PartingReason(gone))
	}
	if r.Code != 0 {
		return &command.Error{Child: true, Silent: true, Code: r.Code, Err: fmt.Errorf("%s failed", args[0])}
	}
	return nil
}

// sessionForProgram returns the variables and files by which the program learns of s.
func sessionForProgram(a *command.Invocation, s *coord.Session, t Hold) (env []string, _ []child.Secret) {
	if t.Background { // what it created in s would outlive it, and belong to its siblings too
		return []string{"COORD_OUTER_SESSIONS=" + strings.Join(append(a.OuterSessions(), s.ID()), " ")}, nil
	}
	return a.SessionForProgram(s, t.Locks)
}

// awaitConfirmation waits until s is valid for half of its timeout, or has ended. With less, a
// program could be stopped right after its start. On a network that is too slow for that, it gives
// up after the timeout.
func awaitConfirmation(ctx context.Context, s *coord.Session) {
	ctx, cancel := context.WithTimeout(ctx, s.TTL())
	defer cancel()
	for time.Until(s.ValidUntil()) < s.TTL()/2 {
		select {
		case <-ctx.Done():
			return
		case <-s.Context().Done():
			return
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// outOfTouch returns the reason for stopping a program whose session couldn't be confirmed in time.
// late is how long this process was suspended, and trouble is the error of the session's state.
func outOfTouch(late time.Duration, trouble error) error {
	// An expired session has the refusal only in its text.
	if trouble != nil && strings.Contains(trouble.Error(), op.Unauthenticated.String()) {
		return fmt.Errorf("the members have refused the token for so long that somebody else may get it soon (%s)", command.Reason(trouble))
	}
	if late > time.Second {
		return errors.New("this command stood still, or the machine slept, for so long that somebody else may have it by now")
	}
	return errors.New("the service could not be reached for so long that somebody else may get it soon")
}

// guard stops the program when the hold is lost. If the session can't be confirmed, it stops the
// program early enough that nothing of it runs when another client can take its place. The
// program's supervisor measures this time, because this process may be suspended or killed. guard
// returns after the program has ended, with the longest time for which this process was suspended.
func (w *Flags) guard(s *coord.Session, t Hold, p *child.Process, reserve time.Duration) (late time.Duration) {
	limit := cmp.Or(t.Limit, context.Background())
	lost, overdue := t.Ctx.Done(), limit.Done()
	var until time.Time
	for {
		if valid := s.ValidUntil(); !valid.Equal(until) { // it is earlier after the machine has slept
			until = valid
			p.SetDeadline(until)
		}
		looked := time.Now()
		wait := max(time.Until(until.Add(-reserve))/8, 10*time.Millisecond) // check more often when less time is left
		again := time.NewTimer(wait)
		select {
		case <-p.Done():
			again.Stop()
			return late
		case <-lost:
			p.Stop(context.Cause(t.Ctx), w.grace)
			p.GrantLost()
			lost = nil
		case <-overdue:
			p.Stop(context.Cause(limit), w.grace)
			overdue = nil
		case <-again.C:
		}
		again.Stop()
		late = max(late, time.Since(looked)-wait)
	}
}

func lost(t Hold, program string, r child.Result, gone error) error {
	e := &command.Error{Child: true, Code: command.ExitLost, Next: t.See}
	switch {
	case r.Remains:
		e.Err = fmt.Errorf("%s was lost while processes of %s ran, which couldn't be stopped", t.What, program)
	case r.Reason == nil:
		e.Err = fmt.Errorf("%s has ended with status %d, but %s was lost before the cluster confirmed that", program, r.Code, t.What)
	default:
		e.Err = fmt.Errorf("%s was lost while %s ran, which was stopped, with status %d", t.What, program, r.Code)
	}
	e.Why = strings.ReplaceAll(cmp.Or(r.Reason, gone).Error(), "\n", " ")
	return e
}

func tooLateToRun(t Hold, program string) error {
	if !t.Final {
		return errNotStarted
	}
	return &command.Error{
		Child: true, Code: command.ExitLost, Next: t.See, Err: fmt.Errorf("%s was lost before %s could start", t.What, program),
		Why: "the session was about to expire, because this command stood still or the service could not be reached",
	}
}

// CannotRun returns the error for a program that couldn't be started, with the exit code of a
// shell.
func CannotRun(program string, err error) error {
	e := &command.Error{Child: true, Code: child.StartCode(err), Err: fmt.Errorf("couldn't run %s", program), Why: err.Error()}
	switch {
	case errors.Is(err, exec.ErrDot): // usual on Windows, which searches the current directory before PATH
		e.Why = "coord doesn't run a program from the current directory by its name alone"
		e.Next = fmt.Sprintf("write .%c%s", os.PathSeparator, program)
	case e.Code == child.NotFound && strings.ContainsAny(program, " |;&="):
		e.Next = "a program runs without a shell, so give it and its arguments as separate words, or run the line by --shell or sh -c"
	case e.Code == child.NotFound:
		e.Next = "check the program's name or path, and the #! line of a script"
	case runtime.GOOS == "windows":
		e.Next = "is it an .exe, .bat or .cmd file? Start other scripts with their interpreter"
	default:
		e.Next = "is it executable, and does a script begin with #! and its interpreter?"
	}
	return e
}
