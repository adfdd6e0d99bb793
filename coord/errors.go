package coord

import (
	"context"
	"errors"
	"fmt"

	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/op"
)

// Error is the error of a request that the service rejected or didn't answer. Its Code is the reason. Its Outcome says
// whether the request may have taken effect: Refused, Decided or Unknown.
type Error = op.Error

// Outcome says whether a failed request may have taken effect.
type Outcome = op.Outcome

// The outcomes.
const (
	// Refused: the request had no effect, and won't have one later.
	Refused = op.Refused
	// Decided: the state machine rejected the request. It had no effect.
	Decided = op.Decided
	// Unknown: the request may have taken effect, or may still do so.
	Unknown = op.Unknown
)

// Sentinels for errors.Is, which compares only their codes.
var (
	ErrBadPath             error = &Error{Code: op.BadPath}
	ErrDenied              error = &Error{Code: op.Denied}
	ErrUnauthenticated     error = &Error{Code: op.Unauthenticated}
	ErrNoNode              error = &Error{Code: op.NoNode}
	ErrNodeExists          error = &Error{Code: op.NodeExists}
	ErrNotEmpty            error = &Error{Code: op.NotEmpty}
	ErrChildrenOfEphemeral error = &Error{Code: op.ChildrenOfEphemeral}
	ErrBadVersion          error = &Error{Code: op.BadVersion}
	ErrPreconditionFailed  error = &Error{Code: op.PreconditionFailed}
	ErrStaleToken          error = &Error{Code: op.StaleToken}
	ErrSessionExpired      error = &Error{Code: op.SessionExpired}
	ErrHistoryGone         error = &Error{Code: op.HistoryGone}
	ErrClusterChanged      error = &Error{Code: op.ClusterChanged}
	ErrKeyMismatch         error = &Error{Code: op.KeyMismatch}
	ErrTooLarge            error = &Error{Code: op.TooLarge}
	ErrQuotaExceeded       error = &Error{Code: op.QuotaExceeded}
	ErrNoSpace             error = &Error{Code: op.NoSpace}
	ErrOutcomeUnknown      error = &Error{Code: op.OutcomeUnknown}
	ErrTimeout             error = &Error{Code: op.Timeout}
)

// ErrClosed is the reason why calls, watches and contexts end when their Client or Session is closed.
var ErrClosed = errors.New("coord: closed")

// ErrUnreachable is in the chain of an error of Ask if no endpoint accepts connections.
var ErrUnreachable = errors.New("coord: no endpoint accepts connections")

// interrupted is the error of a call that stopped waiting for its response. It wraps two errors: what is an *Error with
// the outcome of the request, and why is the reason that ended the wait (the context's error, ErrClosed or the end of
// the session).
type interrupted struct {
	what *Error
	why  error
}

func (e *interrupted) Error() string   { return e.what.Error() }
func (e *interrupted) Unwrap() []error { return []error{e.what, e.why} }

// interrupt returns the error of a call that stopped waiting because of why. unknown means that the request may have
// taken effect. trouble is the last connection error, or nil.
//
// If why comes from the caller's context, the engine must not be locked: the text of a lost lock
// waits for a read.
func interrupt(path string, unknown bool, why, trouble error) error {
	e := &Error{Code: op.Timeout, Path: path, Detail: fmt.Sprintf("not done: %v", why)}
	if unknown {
		e.Code = op.OutcomeUnknown
		e.Outcome = Unknown
		e.Detail = fmt.Sprintf("no response: %v", why)
	}
	if lost := (*Error)(nil); errors.As(why, &lost) && (lost.Code == op.SessionExpired || lost.Code == op.ClusterChanged) {
		e.Code = lost.Code
	} else if lost != nil && lost.Code == op.MixedClusters {
		e.Code, e.Detail = lost.Code, lost.Detail
	}
	if trouble != nil && trouble != why {
		e.Detail += fmt.Sprintf(" (%v)", trouble)
		e.WithCause(endpoint.FailureOf(trouble))
	}
	return &interrupted{e, why}
}

// Hint returns a sentence that says how to handle an error of this package. It returns "" if there is none.
func Hint(err error) string {
	e, ok := errors.AsType[*Error](err)
	switch {
	case ok:
		return errcode.For(e).Go
	case errors.Is(err, context.DeadlineExceeded):
		return errcode.Of(op.Timeout).Go
	}
	return ""
}
