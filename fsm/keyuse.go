package fsm

import (
	"maps"
	"math"
	"time"

	"github.com/coord-kv/coord/internal/limits"
)

// How close clients are to the limits of stored responses, for warnings. No decision depends on it.

const (
	maxKeyOwners = 10_000 // of more owners, only those in a sample of the keys are compared
	keySample    = 500
	minKeyHits   = 10 // in a sample; fewer say too little about a rate
)

// RetryUse returns the clients that are closest to the limits of stored responses. Its time grows
// with the number of clients, but not with that of their keys.
func (v *View) RetryUse() limits.RetryUse {
	s := v.State.(*state)
	return limits.RetryUse{Keys: s.mostKeys(), Bytes: s.fullestShare(), Rate: s.highestKeyRate()}
}

func (s *state) mostKeys() (most limits.ClientUse) {
	owners := s.keyCounts.Snapshot().All()
	if s.keyCounts.Len() > maxKeyOwners {
		hits, _ := s.sampleKeyOwners(0)
		owners = maps.All(hits)
	}

	for o := range owners {
		if n, _ := s.keyCounts.Get(o); n > most.Used && !s.isEndedSession(o.principal) {
			most = limits.ClientUse{
				Client: o.client, Session: sessionOfPrincipal(o.principal),
				Used: n, Limit: s.limits.PrincipalKeys,
			}
		}
	}
	return most
}

func (s *state) fullestShare() (most limits.ClientUse) {
	for client := range s.clients.Snapshot().All() {
		if own, share := s.answerShare(client); own > most.Used {
			most = limits.ClientUse{Client: client, Used: own, Limit: max(share, 0)}
		}
	}
	return most
}

// highestKeyRate leaves out sessions, because a fast writer is meant to replace its session before
// the limit. The minute ends with the last batch, so an idle cluster still shows a load test.
func (s *state) highestKeyRate() (most limits.ClientUse) {
	if s.limits.KeyWindow <= time.Minute {
		return most
	}
	minute := time.Minute.Milliseconds()
	limit := s.limits.PrincipalKeys * minute / s.limits.KeyWindow.Milliseconds()

	hits, step := s.sampleKeyOwners(s.age - min(s.age, uint64(minute)))
	for o, n := range hits {
		stored, _ := s.keyCounts.Get(o)
		sent := min(n*step, stored)
		if sent > most.Used && n >= minKeyHits && sessionOfPrincipal(o.principal) == 0 {
			most = limits.ClientUse{Client: o.client, Used: sent, Limit: limit}
		}
	}
	return most
}

// sampleKeyOwners counts the owners in a sample of the keys from that time on. Each hit stands for
// step keys.
func (s *state) sampleKeyOwners(since uint64) (hits map[keyOwner]int64, step int64) {
	from, end := s.keysByAge.Rank(keyAge{age: since}), s.keysByAge.Len()
	step = int64(1 + (end-from)/keySample)

	hits = map[keyOwner]int64{}
	for i := from; i < end; i += int(step) {
		// At equal distances, the sample could hit only one of several clients that take turns.
		_, fraction := math.Modf(float64((i-from)/int(step)) * math.Phi)
		id := s.keysByAge.At(min(i+int(fraction*float64(step)), end-1)).id
		a, _ := s.keys.Get(id)
		hits[keyOwner{id.principal, a.client}]++
	}
	return hits, step
}
