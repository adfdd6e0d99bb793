package lock

import (
	"cmp"
	"maps"
	"slices"

	"github.com/coord-kv/coord/op"
)

// Wait says that a session waits for a lock that another session holds or waits for ahead of it.
type Wait struct {
	Session op.SessionID // the waiting session
	Owner   string
	For     op.SessionID
	Lock    string
}

// Deadlocks returns cycles of waiting sessions. In each cycle, every session waits for the next one, and the last one
// for the first. The first one has the lowest id. If several cycles share a session, only one is returned, because
// breaking it changes the others.
//
// Semaphores are ignored: a waiter needs only one of its holders to leave, not all, which this graph can't express.
func Deadlocks(locks []*Info) [][]Wait {
	var circles [][]Wait
	g := newWaitGraph(locks)
	for _, s := range slices.Sorted(maps.Keys(g.left)) {
		circles = append(circles, g.circles(s)...)
	}
	return circles
}

// waitGraph has an edge for each Wait.
type waitGraph struct {
	waits  map[op.SessionID][]Wait         // by the waiting session
	behind map[op.SessionID][]op.SessionID // sessions that wait for a session
	left   map[op.SessionID]int            // the sessions that weren't removed yet, with the number of remaining sessions that they wait for
}

func newWaitGraph(locks []*Info) *waitGraph {
	g := &waitGraph{map[op.SessionID][]Wait{}, map[op.SessionID][]op.SessionID{}, map[op.SessionID]int{}}
	for _, i := range locks {
		if i.Slots == 0 {
			g.add(i)
		}
	}
	for s, waits := range g.waits {
		slices.SortStableFunc(waits, func(a, b Wait) int { return cmp.Compare(a.For, b.For) })
		g.left[s] = len(waits)
	}
	for s := range g.behind {
		if g.waits[s] == nil {
			g.remove(s)
		}
	}
	return g
}

// add adds, for each waiter, edges to the nearest participants that it has to wait for: the last writer before it, or
// for a writer the readers after that one. Those further ahead are reached through these, so there are at most two
// edges for each participant.
//
// A session that waits for itself gets no edge, because its threads can hold the lock in turn. If the lock has no
// readers, only the first request of a session counts. The later ones add no information, but would look like a cycle
// with the sessions between them.
func (g *waitGraph) add(i *Info) {
	line := slices.Concat(i.Holders, i.Waiters)
	reads := slices.ContainsFunc(line, func(c Participant) bool { return c.Shared })
	known := map[op.SessionID]bool{}
	var writer, readers []Participant // the last writer, and the readers after it
	for n, c := range line {
		if known[c.Session] && !reads {
			continue
		}
		known[c.Session] = true
		before := writer
		if !c.Shared && len(readers) > 0 {
			before = readers
		}
		for _, other := range before {
			if n >= len(i.Holders) && other.Session != c.Session && c.Session != 0 {
				g.waits[c.Session] = append(g.waits[c.Session], Wait{c.Session, c.Owner, other.Session, i.Name})
				g.behind[other.Session] = append(g.behind[other.Session], c.Session)
			}
		}
		if c.Shared {
			readers = append(readers, c)
		} else {
			writer, readers = []Participant{c}, nil
		}
	}
}

// remove removes a session, and then all sessions that wait for no remaining one.
func (g *waitGraph) remove(s op.SessionID) {
	for free := []op.SessionID{s}; len(free) > 0; {
		s, free = free[len(free)-1], free[:len(free)-1]
		delete(g.left, s)
		for _, other := range g.behind[s] {
			n, ok := g.left[other]
			if !ok {
				continue
			}
			g.left[other] = n - 1
			if n == 1 {
				free = append(free, other)
			}
		}
	}
}

// circles follows the edges from a session, always to the lowest one, and removes each cycle that it finds, until the
// session is removed.
func (g *waitGraph) circles(from op.SessionID) (all [][]Wait) {
	var path []Wait
	at := map[op.SessionID]int{} // index of a session in path
	for s := from; g.left[s] > 0; {
		begin, closed := at[s]
		if !closed {
			at[s] = len(path)
			w := g.next(s)
			path, s = append(path, w), w.For
			continue
		}
		all = append(all, shortened(path[begin:]))
		for _, w := range path[begin:] {
			g.remove(w.Session)
		}
		for path = path[:begin]; len(path) > 0 && g.left[s] == 0; path = path[:len(path)-1] {
			s = path[len(path)-1].Session
			delete(at, s)
		}
	}
	return all
}

// next returns the first wait for a remaining session. There must be one.
func (g *waitGraph) next(s op.SessionID) Wait {
	for g.left[g.waits[s][0].For] == 0 {
		g.waits[s] = g.waits[s][1:]
	}
	return g.waits[s][0]
}

// shortened removes sessions that are only between two others in the wait queue of one lock, and moves the lowest
// session to the start.
func shortened(circle []Wait) []Wait {
	var short []Wait
	begin := slices.IndexFunc(circle, func(w Wait) bool { return w.Lock != circle[0].Lock })
	if begin < 0 { // readers that want to write and wait for each other
		short = circle
	} else {
		for _, w := range slices.Concat(circle[begin:], circle[:begin]) {
			if last := len(short) - 1; last >= 0 && short[last].Lock == w.Lock {
				short[last].For = w.For
			} else {
				short = append(short, w)
			}
		}
	}
	lowest := slices.MinFunc(short, func(a, b Wait) int { return cmp.Compare(a.Session, b.Session) })
	low := slices.Index(short, lowest)
	return slices.Concat(short[low:], short[:low])
}
