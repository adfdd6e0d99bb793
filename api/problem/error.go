// Package problem describes errors to clients: as the problem documents of RFC 9457 over HTTP, with the same members over
// WebSocket.
package problem

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/op"
)

// Error is an error with what only HTTP needs.
type Error struct {
	What   *op.Error
	Status int // other than that of the code; 0 for none
	Fields []spec.FieldError
	Allow  string // methods, with status 405
	At     string // which operation of a transaction failed, such as "ops[2]"
	Hint   string // other than that of the code; "" for none
}

func (e *Error) Error() string { return e.What.Error() }

// Unwrap returns What.
func (e *Error) Unwrap() error { return e.What }

// WithStatus returns an error with another HTTP status than that of its code.
func WithStatus(status int, code op.Code, format string, args ...any) error {
	return &Error{What: op.Errorf(code, format, args...), Status: status}
}

// WithHint returns an error with another hint than that of its code, and another status if that isn't 0.
func WithHint(status int, code op.Code, hint, format string, args ...any) error {
	return &Error{What: op.Errorf(code, format, args...), Status: status, Hint: hint}
}

// Of returns the error that clients get. Errors without a code may contain details for operators only: they go to the log, and
// clients get an internal error.
func Of(err error) *Error {
	if h, ok := errors.AsType[*Error](err); ok {
		return h
	}
	if r, ok := errors.AsType[*frontend.Refusal](err); ok && r.OwnUse {
		return &Error{What: r.Err, Status: http.StatusTooManyRequests}
	}
	if e, ok := errors.AsType[*op.Error](err); ok {
		return &Error{What: e}
	}
	if errors.Is(err, context.Canceled) { // usually because the client has hung up
		return &Error{What: &op.Error{Code: op.Timeout, Outcome: op.Unknown, Detail: "the request was cancelled"}}
	}
	return &Error{What: &op.Error{Code: op.Internal, Outcome: op.Unknown, Detail: "see the log"}}
}

// Located returns the error of res and, for a transaction, which operation of it failed. The front end has put n checks before its own.
func Located(res *op.Result, o op.Op, n int) error {
	t, ok := o.(*op.Txn)
	if !ok || res.Err.Path == "" {
		return res.Err
	}
	at, i := "checks", int(res.Err.Index)
	if i >= len(t.If) {
		at, i = "ops", i-len(t.If)-n
		if res.Else {
			at = "else"
		}
	}
	if i < 0 {
		return res.Err
	}
	return &Error{What: res.Err, At: fmt.Sprintf("%s[%d]", at, i)}
}
