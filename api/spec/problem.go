package spec

import "github.com/coord-kv/coord/op"

// Problem is the body of every error answer: RFC 9457, with members of coord.
type Problem struct {
	Type        string       `json:"type" doc:"urn:coord:error: and the code"`
	Title       string       `json:"title"`
	Status      int          `json:"status"`
	Detail      string       `json:"detail"`
	Instance    string       `json:"instance,omitempty" doc:"identifies the request, also in the log"`
	Code        string       `json:"code" schema:"ErrorCode"`
	Outcome     string       `json:"outcome" enum:"refused,decided,unknown" doc:"refused: not executed; decided: it failed and changed nothing; unknown: it may have taken effect, or still may"`
	ZKCode      int          `json:"zk_code,omitempty" doc:"the code that a ZooKeeper client gets"`
	Retryable   bool         `json:"retryable" doc:"the same request may succeed later"`
	RetryAfter  int          `json:"retry_after,omitempty" doc:"in seconds"`
	Path        string       `json:"path,omitempty" doc:"the node"`
	Operation   string       `json:"operation,omitempty" doc:"the operation of a transaction that failed, such as ops[2]"`
	Zxid        op.Zxid      `json:"zxid,omitempty" doc:"the zxid of the decision"`
	Current     *Current     `json:"current,omitempty" doc:"the node or configuration whose condition failed, or which exists already"`
	Oldest      op.Zxid      `json:"oldest,omitempty" doc:"the oldest zxid from which a watch can continue"`
	Limit       int64        `json:"limit,omitempty" doc:"the limit that was exceeded"`
	Have        int64        `json:"have,omitempty" doc:"the value that exceeds the limit"`
	Leader      string       `json:"leader,omitempty"`
	Holder      *LockHolder  `json:"holder,omitempty" doc:"the holder of the lock, or the leader of the election"`
	Waiters     *int         `json:"waiters,omitempty" doc:"number of waiters for the lock; missing if readers hold it, and over 100 take part"`
	FieldErrors []FieldError `json:"field_errors,omitempty" doc:"each invalid field, parameter or header"`
	Hint        string       `json:"hint" doc:"what to do next"`
}

// Current is the state of the node or configuration whose condition failed.
type Current struct {
	ETag    string  `json:"etag" schema:"ETagText"`
	Version int64   `json:"version"`
	Zxid    op.Zxid `json:"zxid"`
}

// LockHolder is who holds the lock that the request wanted.
type LockHolder struct {
	Owner     string       `json:"owner"`
	Token     op.Zxid      `json:"token"`
	Session   op.SessionID `json:"session" schema:"MaybeSessionID"`
	Since     op.Time      `json:"since"`
	HeldFor   *Duration    `json:"held_for,omitempty"`
	ExpiresIn *Duration    `json:"expires_in,omitempty" doc:"when the session expires without a keep-alive"`
}

// FieldError says what is wrong with one field of a body, query or header.
type FieldError struct {
	Name   string `json:"name"`
	Reason string `json:"reason"`
}
