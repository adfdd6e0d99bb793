package e2e

import (
	"bufio"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
)

func isStream(r *http.Response) bool {
	return r.Header.Get("Content-Type") == "application/x-ndjson"
}

// libraryLongWait shows that a grant and an error arrive after signs of progress. A short ttl makes
// those frequent.
func libraryLongWait(s *stage) {
	var streams atomic.Int64
	relay := s.startRelay(s.members[0], func(r *http.Response) bool {
		if isStream(r) {
			streams.Add(1)
		}
		return stripHeaders(r)
	})
	c := s.client(named{"session_ttl": shortestTTL}, relay.only())
	direct := s.client(nil)

	for _, verb := range []string{"lock", "elect"} {
		_, first := s.hold(direct, verb, aBlock, nil)
		if verb == "lock" {
			c.try("lock", s.name, aBlock, named{"wait": 3}).fails("lock_held")
		}

		before := streams.Load()
		waiter := c.begin(verb, s.name, aBlock)
		s.await("the waiter gets a sign of progress", func() bool { return streams.Load() > before })
		waiter.pending()
		first.do("end")
		waiter.granted()
	}
}

// libraryEndedWait shows that a stream is no grant if a proxy ends it properly, but too early.
func libraryEndedWait(s *stage) {
	var streams atomic.Int64
	relay := s.startRelay(s.members[0], func(r *http.Response) bool {
		if !isStream(r) {
			return true
		}

		alive, _ := bufio.NewReader(r.Body).ReadString('\n')
		r.Body.Close()
		rest := map[int64]string{2: `{"event":"acquired","lock":"a","token":"1`}[streams.Add(1)]
		r.Body = io.NopCloser(strings.NewReader(alive + rest))
		return true
	})

	_, first := s.hold(s.client(nil), "lock", aBlock, nil)
	waiter := s.client(named{"session_ttl": shortestTTL}, relay.only()).begin("lock", s.name, aBlock)
	s.await("the waiter asks a third time", func() bool {
		waiter.pending()
		return streams.Load() >= 3
	})

	first.do("end")
	waiter.granted()
}
