package metrics

import (
	"iter"
	"sync"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// A survey adds up more nodes than one scrape may read. Each scrape reads up to maxCounted of them,
// and the next one continues there. A fixed limit would never reach the last names, and reading
// everything would let a large cluster's scrapes time out. It is safe for concurrent use.
type survey[T any] struct {
	// walk adds the nodes after a position to sum, and yields the position of each. "" is the
	// start.
	walk func(v *fsm.View, after string, now time.Time, sum *T) iter.Seq[string]

	mu       sync.Mutex
	stepped  time.Time
	position string
	partial  T  // of the round in progress
	whole    *T // of the last complete round
}

// maxPause is the time without a scrape after which a survey's results are outdated. It is twice
// the longest interval that Prometheus supports by default.
const maxPause = 10 * time.Minute

// step continues the survey, and returns the result of the last complete round, or nil.
func (s *survey[T]) step(v *fsm.View, now time.Time) *T {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.stepped) > maxPause {
		s.startRound(nil)
	}
	s.stepped = now

	left := maxCounted
	for s.position = range s.walk(v, s.position, now, &s.partial) {
		left--
		if left == 0 {
			return s.whole
		}
	}
	s.startRound(new(s.partial))
	return s.whole
}

func (s *survey[T]) startRound(last *T) {
	var zero T
	s.position, s.partial = "", zero
	s.whole = last
}

// childrenAfter yields the names and stats of the children of dir that follow this name.
func childrenAfter(v *fsm.View, dir, name string) iter.Seq2[string, *op.Stat] {
	return func(yield func(string, *op.Stat) bool) {
		// The pages grow, so that little is read in vain if the caller stops early.
		for r := (op.Children{Path: dir, After: name, WithStat: true, Limit: 2}); ; r.Limit = min(2*r.Limit, 256) {
			page := v.Read(&r, everything)
			for i := range page.Nodes {
				r.After = op.Base(page.Nodes[i].Path)
				if !yield(r.After, &page.Nodes[i].Stat) {
					return
				}
			}
			if !page.More {
				return
			}
		}
	}
}
