package room

import "github.com/coord-kv/coord/op"

// SessionPrincipal returns the owner of the idempotency keys that are used in a session. The text
// is part of the replicated state.
func SessionPrincipal(id op.SessionID) string { return "session:" + id.String() }
