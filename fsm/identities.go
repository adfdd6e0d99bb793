package fsm

import (
	"strings"

	"github.com/coord-kv/coord/fsm/tree"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

// identityKey is what no two live sessions have in common.
type identityKey struct {
	account  string // "" for all callers without one, and for everybody in older state versions
	identity string
}

// identityKeyOf takes a result of clientOf. A session's client never changes, unlike its principal.
func (s *state) identityKeyOf(client, identity string) identityKey {
	account, ok := strings.CutPrefix(client, "user:")
	if !ok || s.stateVersion < stateversion.AccountIdentities {
		account = ""
	}
	return identityKey{account, identity}
}

// predecessor returns the live session that x would take over, if the caller may do that.
func (s *state) predecessor(x *op.OpenSession, auth []op.Identity) (op.SessionID, bool) {
	if x.Identity == "" {
		return 0, false
	}
	if id, ok := s.identities.Get(s.identityKeyOf(clientOf(auth), x.Identity)); ok {
		return id, true
	}

	// A program that restarts with its first token still ends its old session. Without that
	// session's secret, it is a stranger's, and must not be in the way.
	id, ok := s.identities.Get(identityKey{identity: x.Identity})
	return id, ok && s.mayTakeOver(id, x, auth)
}

func (m *machine) indexIdentity(s *session) {
	if s.identity != "" {
		m.identities.Set(m.identityKeyOf(s.client, s.identity), s.id)
	}
}

// rebuildIdentities follows a change of the state version, on which the keys depend.
func (m *machine) rebuildIdentities() {
	m.identities = *tree.NewMap[identityKey, op.SessionID](&m.epoch)
	for _, s := range m.sessions.All() {
		m.indexIdentity(s)
	}
}
