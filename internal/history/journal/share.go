package journal

import (
	"cmp"
	"slices"

	"github.com/coord-kv/coord/op"
)

const day op.Time = 24 * 60 * 60 * 1000

// graceDays is how long a lane keeps its share without a change. The deletion of its directory
// doesn't shorten that, because it may be the mistake that a user wants to undo.
const graceDays = 7

func (l *lane) idleDays(now op.Time) int64 { return int64((now - l.used.Time) / day) }
func (l *lane) idle(now op.Time) bool      { return l.idleDays(now) >= graceDays }

// victim returns the lane that loses a segment next: that of the largest share in the largest
// group, so more lanes don't get an application more space.
//
// An idle lane of any group loses instead if its size times its idle days is larger. By age alone,
// a flood would push out the few records of a quiet subtree, and gain nothing.
func (j *Journal) victim() *lane {
	g := slices.MaxFunc(j.groups[:], func(a, b group) int { return cmp.Compare(a.size(), b.size()) })
	victim, most := g.largestShare(j.now)

	for l := range j.lanes() {
		if weight := l.size * l.idleDays(j.now); l.idle(j.now) && weight > most {
			victim, most = l, weight
		}
	}
	return victim
}

func (g group) size() (bytes int64) {
	for _, l := range g {
		bytes += l.size
	}
	return bytes
}

// largestShare returns the size of the largest share, and its lane with the oldest segment. The
// guests of one host have one share together, or each new directory would shrink all others.
func (g group) largestShare(now op.Time) (*lane, int64) {
	type share struct {
		oldest *lane
		size   int64
	}
	var largest share
	guests := map[*lane]share{}

	for _, l := range g {
		s := share{l, l.size}
		if l.host != nil && len(l.segments) > 0 && !l.idle(now) {
			others, ok := guests[l.host]
			if ok && others.oldest.segments[0].last.Zxid <= l.segments[0].last.Zxid {
				s.oldest = others.oldest
			}
			s.size += others.size
			guests[l.host] = s
		}
		if s.size > largest.size {
			largest = s
		}
	}
	return largest.oldest, largest.size
}
