package limits

import "github.com/coord-kv/coord/op"

// SessionPrincipal returns the owner of the idempotency keys that are used in a session. The text
// is part of the replicated state.
func SessionPrincipal(id op.SessionID) string { return "session:" + id.String() }

// RetryUse has the client that is closest to each limit of the responses that are kept for retries.
type RetryUse struct {
	Keys  ClientUse `json:"keys,omitzero" doc:"idempotency keys, and principal_keys"`
	Bytes ClientUse `json:"bytes,omitzero" doc:"bytes of responses, and the client's share of all_results"`
	Rate  ClientUse `json:"rate,omitzero" doc:"keys outside of sessions in the minute before the last write, estimated from a sample, and how many a minute principal_keys allows in the long run"`
}

// ClientUse is how much of a limit a client uses.
type ClientUse struct {
	Client  string       `json:"client,omitempty" doc:"its account or address; only for administrators"`
	Session op.SessionID `json:"session,omitzero" doc:"the session or lease that has the keys; only for administrators"`
	Used    int64        `json:"used" doc:"what the client uses"`
	Limit   int64        `json:"limit" doc:"what it may use"`
}

// Ratio returns the used part of the limit.
func (u ClientUse) Ratio() float64 { return float64(u.Used) / float64(max(u.Limit, 1)) }
