package command

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/op"
)

// Failed converts the error of a request to that of a command: what couldn't be done, why, and what to do next.
func Failed(err error, what string, args ...any) error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	out := &Error{Code: ExitOther, Err: fmt.Errorf("couldn't "+what, args...), Why: Reason(err), Next: "coord status"}
	if e, ok := errors.AsType[*op.Error](err); ok {
		info := errcode.For(e)
		out.Code = info.Exit
		out.Next = nextFor(e.Path, info.Command)
		out.unknown = e.Code == op.OutcomeUnknown
		if e.Code == op.NoNode {
			out.no = e.Path
		}
		if e.Code == op.Denied && e.Path == op.Root { // a ZooKeeper client may have locked the root's ACL
			out.Next = "see who you are with coord whoami, or on a member's machine use -e unix:DATA_DIR/admin.sock"
		}
	}
	out.refused = slices.Contains([]endpoint.Failure{endpoint.Unauthenticated, endpoint.NeedsTLS, endpoint.UnknownCA}, endpoint.FailureOf(err))

	switch {
	case errors.Is(err, coord.ErrUnreachable), errors.Is(err, endpoint.HostName), errors.Is(err, endpoint.Foreign), errors.Is(err, endpoint.TooOld),
		errors.Is(err, endpoint.NeedsTLS):
		out.Next = endpoint.FailureOf(err).Advice()
	case errors.Is(err, context.Canceled):
		out.Why, out.Next = "interrupted", "try again"
	}
	return out
}

// nextFor inserts the path into a proposed command. Without a path, it removes the placeholder.
func nextFor(path, next string) string {
	parent := "/"
	if p := op.Parent(path); op.CheckPath(path) == nil && p != "" {
		parent = p
	}
	if strings.Contains(next, "{base}") {
		return strings.ReplaceAll(next, "{base}", Pasteable(op.Base(path)))
	}
	next = strings.ReplaceAll(next, "{parent}", Pasteable(parent))
	return strings.TrimRight(strings.ReplaceAll(next, "{path}", Pasteable(path)), " ")
}

// Reason returns the reason for an error, on one line.
func Reason(err error) string {
	text := err.Error()
	if e, ok := err.(*op.Error); ok && e.Detail != "" { // which names the path if that helps
		text = e.Code.String() + ": " + e.Detail
	}
	if errors.Is(err, endpoint.Foreign) { // the client has chosen these codes, and the cluster may be well
		text = strings.NewReplacer(op.NoQuorum.String()+": ", "", op.NoMember.String()+": ", "").Replace(text)
	}
	return strings.NewReplacer("\n", "; ", context.DeadlineExceeded.Error(), "gave up when --timeout was over").Replace(text)
}

// NotReached is like ClientFailed, for a request that has to connect first.
func NotReached(err error, what string) error {
	out := ClientFailed(err, "%s", what).(*Error)
	if errors.Is(err, context.DeadlineExceeded) {
		out.Next = endpoint.FailureOf(err).Advice()
	}
	return out
}

// ClientFailed converts an error of the Go client to that of a command.
func ClientFailed(err error, what string, args ...any) error {
	out := Failed(err, what, args...)
	if e, ok := out.(*Error); ok && errors.Is(err, coord.ErrSessionExpired) {
		e.Next = "run it again: it opens a session of its own"
	}
	return out
}
