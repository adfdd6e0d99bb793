package kerberos

import (
	"crypto/sha256"
	"sync"
	"time"
)

const (
	// generationTime is how long an authenticator can be acceptable: its time may be maxSkew ahead of the server's, and then behind.
	generationTime = 2 * maxSkew
	// generationSize bounds the memory. Only logins with a valid ticket count.
	generationSize = 1 << 19
)

// Replays is the replay cache of RFC 4120, 3.2.3. It keeps each authenticator for one or two generations. The zero value is empty,
// and it is safe for concurrent use.
//
// The cache is in memory. The RFC has a server that has lost its cache refuse all logins for
// maxSkew, but after each restart that would outlast the sessions of its clients. It also has
// servers with the same key share one cache; docs/zookeeper/clients.md advises a key for each
// member instead.
type Replays struct {
	mu       sync.Mutex
	new, old map[[16]byte]struct{}
	counts   map[string]int // of new, by client
	since    time.Time
}

// add goes by the cipher text, which nobody can change without the key. The RFC goes by the name and the time, but two processes of
// a principal can log in at the same microsecond.
func (r *Replays) add(client Principal, authenticator []byte, now time.Time) *Error {
	sum := sha256.Sum256(authenticator)
	id, name := [16]byte(sum[:]), client.String()
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.since) > generationTime {
		r.old = r.new
		r.new = map[[16]byte]struct{}{}
		r.counts = map[string]int{}
		r.since = now
	}
	_, inNew := r.new[id]
	_, inOld := r.old[id]
	switch {
	case inNew || inOld:
		return fail(Replay, "the login of %q repeats an earlier one", client)
	case r.counts[name] >= generationSize-len(r.new): // a client may have as much as is free, so that it can't shut out the others
		return fail(Busy, "%q has logged in %d times within %v, which is the limit of the replay cache for one client", client, r.counts[name], generationTime)
	}
	r.new[id] = struct{}{}
	r.counts[name]++
	return nil
}
