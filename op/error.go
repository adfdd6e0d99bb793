package op

import (
	"fmt"
	"strings"
)

// Code is an error code. Its name is the same in all interfaces. The list is append-only: the numbers are stored with
// the results of requests, so none may be reused or reordered.
type Code uint8

// The codes. Each front end has one table that maps them to its own form.
const (
	OK Code = iota
	BadRequest
	BadPath
	UnknownField
	Unauthenticated
	Denied
	NoNode
	NoSession
	NoLock
	NoMember
	NodeExists
	NotEmpty
	ChildrenOfEphemeral
	LockHeld
	NotHolder
	NotLeaderCandidate
	HistoryGone
	SessionExpired
	ClusterChanged
	BadVersion
	PreconditionFailed
	StaleToken
	TooLarge
	InvalidACL
	InvalidConfig
	PreconditionRequired
	RateLimited
	Overloaded
	NoLeader
	NoQuorum
	Starting
	Draining
	ReconfigInProgress
	QuotaExceeded
	NoSpace
	OutcomeUnknown
	Timeout
	KeyMismatch
	WindowFull
	OutOfOrder
	FutureZxid
	MixedDialect
	Superseded
	SequenceExhausted
	Unsupported
	Internal
	NotDue
	AlreadyRunning
	Overdue
	StillClosed
	MixedClusters
	numCodes
)

var codeNames = [numCodes]string{
	OK: "ok", BadRequest: "bad_request", BadPath: "bad_path", UnknownField: "unknown_field",
	Unauthenticated: "unauthenticated", Denied: "denied", NoNode: "no_node", NoSession: "no_session", NoLock: "no_lock",
	NoMember: "no_member", NodeExists: "node_exists", NotEmpty: "not_empty", ChildrenOfEphemeral: "children_of_ephemeral",
	LockHeld: "lock_held", NotHolder: "not_holder", NotLeaderCandidate: "not_leader_candidate",
	HistoryGone: "history_gone", SessionExpired: "session_expired", ClusterChanged: "cluster_changed",
	BadVersion: "bad_version", PreconditionFailed: "precondition_failed", StaleToken: "stale_token",
	TooLarge: "too_large", InvalidACL: "invalid_acl", InvalidConfig: "invalid_config",
	PreconditionRequired: "precondition_required", RateLimited: "rate_limited", Overloaded: "overloaded",
	NoLeader: "no_leader", NoQuorum: "no_quorum", Starting: "starting", Draining: "draining",
	ReconfigInProgress: "reconfig_in_progress", QuotaExceeded: "quota_exceeded", NoSpace: "no_space",
	OutcomeUnknown: "outcome_unknown", Timeout: "timeout", KeyMismatch: "key_mismatch", WindowFull: "window_full",
	OutOfOrder: "out_of_order", FutureZxid: "future_zxid", MixedDialect: "mixed_dialect", Superseded: "superseded",
	SequenceExhausted: "sequence_exhausted", Unsupported: "unsupported", Internal: "internal",
	NotDue: "not_due", AlreadyRunning: "already_running", Overdue: "overdue",
	StillClosed: "still_closed", MixedClusters: "mixed_clusters",
}

// String returns the code's stable name, such as "no_node".
func (c Code) String() string {
	if c < numCodes {
		return codeNames[c]
	}
	return fmt.Sprintf("code_%d", uint8(c))
}

// Codes returns every code but OK, in order, for tables that must contain all codes.
func Codes() []Code {
	all := make([]Code, 0, numCodes-1)
	for c := OK + 1; c < numCodes; c++ {
		all = append(all, c)
	}
	return all
}

// CodeOf returns the code with this name, and whether there is one.
func CodeOf(name string) (Code, bool) {
	for c, n := range codeNames {
		if n == name {
			return Code(c), true
		}
	}
	return 0, false
}

// Outcome says whether a request that failed may have taken effect.
type Outcome uint8

const (
	// Refused: the request never entered the log. It had no effect and can be sent again unchanged.
	Refused Outcome = iota
	// Decided: the state machine rejected the request. It had no effect, and a retry gets the same response.
	Decided
	// Unknown: the request may have taken effect, or may still do so. Retry it with the same sequence number or
	// idempotency key.
	Unknown
)

// String returns "refused", "decided" or "unknown".
func (o Outcome) String() string {
	return [...]string{"refused", "decided", "unknown"}[o]
}

// Error is the error type of the state machine, the front ends and the client. errors.Is compares only the codes, so a
// bare &Error{Code: NoNode} serves as a sentinel.
type Error struct {
	Code    Code
	Outcome Outcome
	Path    string // the node that the error is about, if any
	Zxid    Zxid   // of the decision, if the outcome is Decided
	Index   int32  // of the failed operation in a transaction, from 0; counts the checks, then those of Then or Else
	Stat    *Stat  // the node's current stat, if a condition on it failed
	Limit   int64  // the limit that was exceeded, if any
	Have    int64  // the value that exceeds Limit
	Oldest  Zxid   // the oldest zxid in the event history, with HistoryGone
	Detail  string // the reason, for people; never stored, so the state machine never sets it

	cause error // not exported, so that programs can encode an Error with gob or JSON
}

// WithCause sets the error that Unwrap returns, and returns e. The cause is neither stored nor sent.
func (e *Error) WithCause(cause error) *Error {
	e.cause = cause
	return e
}

// Unwrap returns the cause, which the Go client sets if the endpoint itself is at fault. It is usually nil.
func (e *Error) Unwrap() error { return e.cause }

// Error returns the code, the path and the known details.
func (e *Error) Error() string {
	s := e.Code.String()
	if e.Path != "" && !strings.HasPrefix(e.Detail, e.Path) {
		s += " " + e.Path
	}
	switch {
	case e.Detail != "":
		s += ": " + e.Detail
	case e.Limit != 0:
		s += fmt.Sprintf(": %d, the limit is %d", e.Have, e.Limit)
	case e.Code == BadVersion && e.Stat != nil:
		s += fmt.Sprintf(": the node is at %s", e.Stat.ETag())
	case e.Code == HistoryGone:
		s += fmt.Sprintf(": the oldest zxid kept is %d", e.Oldest)
	}
	return s
}

// Is reports whether target is an *Error with the same code.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Code == e.Code
}

// Errorf returns a refused error with a reason.
func Errorf(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Detail: fmt.Sprintf(format, args...)}
}
