package frontend

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/op"
)

// Principal returns the owner of the idempotency keys of a session, or without one of an identity.
func Principal(session op.SessionID, auth []op.Identity) string {
	if session != 0 {
		return limits.SessionPrincipal(session)
	}
	for _, id := range auth {
		if id.Scheme != "ip" && id.Scheme != "super" {
			return Label(id.Scheme + ":" + id.ID)
		}
	}
	if slices.Contains(auth, op.Super) { // on the administration socket
		return op.Super.Scheme
	}
	return Unproven
}

// Unproven is the principal of all clients without a session and a proven identity.
const Unproven = "world"

// Label returns s, or its hash if it is too long for a principal or name, as the subject of a certificate can be.
func Label(s string) string {
	if len(s) <= op.MaxLabel {
		return s
	}
	sum := sha256.Sum256([]byte(s))
	return "sha256:" + hex.EncodeToString(sum[:])
}
