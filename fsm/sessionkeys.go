package fsm

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/coord-kv/coord/fsm/tree"
	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

// The idempotency keys of a session end with it, because no client can use the session afterwards.
// Deleting them all at once would delay other requests, so each later request deletes a few. Until
// then, an ended key answers no retry, and counts for no client's share.

// sessionKeys indexes the keys that belong to sessions. It is maintained in every state version, so
// the rise of the version needs no scan to find the sessions that have ended before.
type sessionKeys struct {
	all   tree.Set[sessionKey]
	bytes tree.Map[sessionClient, int64]

	ended        tree.Set[op.SessionID]  // sessions that have ended, and still have keys
	endedBytes   int64                   // of their keys
	endedBytesOf tree.Map[string, int64] // the same by client
	endedKeys    int64
}

// sessionClient identifies the keys that one client has used in a session.
type sessionClient struct {
	session op.SessionID
	client  string
}

type sessionKey struct {
	sessionClient
	key string
}

func compareSessionKeys(a, b sessionKey) int {
	return cmp.Or(
		cmp.Compare(a.session, b.session), cmp.Compare(a.client, b.client), cmp.Compare(a.key, b.key),
	)
}

func newSessionKeys(e *tree.Epoch) sessionKeys {
	return sessionKeys{
		all: tree.NewSet(compareSessionKeys), bytes: *tree.NewMap[sessionClient, int64](e),
		ended: tree.NewSet(compareIDs), endedBytesOf: *tree.NewMap[string, int64](e),
	}
}

// first returns the first key of the session whose client isn't below this one.
func (x *sessionKeys) first(id op.SessionID, client string) (sessionKey, bool) {
	for k := range x.all.Ascend(sessionKey{sessionClient{id, client}, ""}) {
		return k, k.session == id
	}
	return sessionKey{}, false
}

func (x *sessionKeys) addEnded(client string, keys, bytes int64) {
	x.endedKeys += keys
	x.endedBytes += bytes
	addCount(&x.endedBytesOf, client, bytes)
}

// addCount adds n to an entry of a map that has no zeros.
func addCount[K comparable](counts *tree.Map[K, int64], k K, n int64) {
	if old, _ := counts.Get(k); old+n != 0 {
		counts.Set(k, old+n)
	} else {
		counts.Delete(k)
	}
}

// sessionOfPrincipal is the inverse of limits.SessionPrincipal. It returns 0 for any other text.
func sessionOfPrincipal(principal string) op.SessionID {
	hex, ok := strings.CutPrefix(principal, "session:s-")
	if !ok {
		return 0
	}

	id, err := strconv.ParseUint(hex, 16, 64)
	if err != nil || strconv.FormatUint(id, 16) != hex {
		return 0
	}
	return op.SessionID(id)
}

// indexSessionKey records that a key was added (+1) or deleted (-1), if it belongs to a session.
func (m *machine) indexSessionKey(id keyID, a *answer, by int64) {
	k := sessionKey{sessionClient{sessionOfPrincipal(id.principal), a.client}, id.key}
	if k.session == 0 {
		return
	}

	x := &m.sessionKeys
	if by > 0 {
		x.all, _ = x.all.Insert(&m.epoch, k)
	} else {
		x.all, _ = x.all.Delete(&m.epoch, k)
	}
	addCount(&x.bytes, k.sessionClient, by*keyBytes(id, a))

	if !m.Alive(k.session) {
		x.addEnded(k.client, by, by*keyBytes(id, a))
		m.updateEnded(k.session)
	}
}

// countEndedKeys records that a session has ended (+1) or was added (-1). An added session can have
// keys on a standby, where ZooKeeper chooses the ids. It takes one step for each client.
func (m *machine) countEndedKeys(id op.SessionID, by int64) {
	x := &m.sessionKeys
	for k, ok := x.first(id, ""); ok; k, ok = x.first(id, k.client+"\x00") {
		keys, _ := m.keyCounts.Get(keyOwner{limits.SessionPrincipal(id), k.client})
		bytes, _ := x.bytes.Get(k.sessionClient)
		x.addEnded(k.client, by*keys, by*bytes)
		m.updateEnded(id)
	}
}

func (m *machine) updateEnded(id op.SessionID) {
	x := &m.sessionKeys
	if _, hasKeys := x.first(id, ""); hasKeys && !m.Alive(id) {
		x.ended, _ = x.ended.Insert(&m.epoch, id)
	} else {
		x.ended, _ = x.ended.Delete(&m.epoch, id)
	}
}

func (s *state) keysEndWithSession() bool {
	return s.stateVersion >= stateversion.KeysEndWithSession
}

// isEndedSession reports whether the principal is a session that has ended.
func (s *state) isEndedSession(principal string) bool {
	id := sessionOfPrincipal(principal)
	return id != 0 && !s.Alive(id)
}

// keysEnded reports whether the keys of a principal don't count, even while they are still stored.
func (s *state) keysEnded(principal string) bool {
	return s.keysEndWithSession() && s.isEndedSession(principal)
}

// deleteEndedKey deletes one key of an ended session, and reports whether there was any.
func (m *machine) deleteEndedKey() bool {
	session, ok := m.sessionKeys.ended.Min()
	if !ok || !m.keysEndWithSession() {
		return false
	}

	k, _ := m.sessionKeys.first(session, "")
	id := keyID{limits.SessionPrincipal(session), k.key}
	a, _ := m.keys.Get(id)
	m.deleteKey(keyAge{a.created, id})
	return true
}
