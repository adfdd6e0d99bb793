package watch

import (
	"slices"

	"github.com/coord-kv/coord/op"
)

// index finds the streams that wait for a change. For each path that streams watch, it has one list of streams for each
// kind of filter. A change therefore visits only the streams that it wakes.
type index struct {
	paths    map[string]*watchedPath
	subtrees int // number of streams with scope Subtree; if 0, only the path of a change and its parent are looked up
}

type watchedPath struct {
	path  string
	lists []*list
}

// list has the streams with the same path, scope and types. The waiting ones are at the front, followed by those that
// are behind.
type list struct {
	path     *watchedPath
	scope    Scope
	types    Types
	streams  []*Stream
	nWaiting int // number of waiting streams
}

// add adds a stream that is behind.
func (x *index) add(s *Stream) {
	at := x.paths[s.filter.Path]
	if at == nil {
		at = &watchedPath{path: s.filter.Path}
		x.paths[at.path] = at
	}
	l := at.list(s.filter.Scope, s.filter.Types)
	s.list, s.slot = l, len(l.streams)
	l.streams = append(l.streams, s)
	if l.scope == Subtree {
		x.subtrees++
	}
}

// remove removes a stream, and its list and path if no other stream uses them.
func (x *index) remove(s *Stream) {
	l := s.list
	l.stopWaiting(s)
	last := len(l.streams) - 1
	l.swap(s.slot, last)
	l.streams[last] = nil
	l.streams = l.streams[:last]
	if l.scope == Subtree {
		x.subtrees--
	}
	if last == 0 {
		x.drop(l)
	}
}

func (x *index) drop(l *list) {
	at := l.path
	at.lists = slices.DeleteFunc(at.lists, func(other *list) bool { return other == l })
	if len(at.lists) == 0 {
		delete(x.paths, at.path)
	}
}

// wake wakes all streams that wait for this change, and returns their number.
func (x *index) wake(ev *op.Event) (woken int) {
	levels := 0
	for path := ev.Path; path != "" && (levels <= 1 || x.subtrees > 0); path = op.Parent(path) {
		if at := x.paths[path]; at != nil {
			woken += at.wake(levels, ev)
		}
		levels++
	}
	return woken
}

// wake wakes the streams of this path that cover a change this many levels below it.
func (at *watchedPath) wake(levels int, ev *op.Event) (woken int) {
	for _, l := range at.lists {
		if l.scope.reaches(levels) && (l.types.selects(ev) || ev.OldACL != nil) { // see Filter.misses
			woken += l.wake(ev.Zxid)
		}
	}
	return woken
}

func (at *watchedPath) list(scope Scope, types Types) *list {
	for _, l := range at.lists {
		if l.scope == scope && l.types == types {
			return l
		}
	}
	l := &list{path: at, scope: scope, types: types}
	at.lists = append(at.lists, l)
	return l
}

// wake wakes all waiting streams. They continue reading at the zxid at.
func (l *list) wake(at op.Zxid) (woken int) {
	for _, s := range l.streams[:l.nWaiting] {
		s.next = at
		s.signal()
	}
	woken, l.nWaiting = l.nWaiting, 0
	return woken
}

// wait moves a stream from those that are behind to the waiting ones.
func (l *list) wait(s *Stream) {
	l.swap(s.slot, l.nWaiting)
	l.nWaiting++
}

// stopWaiting moves a stream from the waiting ones to those that are behind. It does nothing if the stream isn't
// waiting.
func (l *list) stopWaiting(s *Stream) {
	if s.slot < l.nWaiting {
		l.nWaiting--
		l.swap(s.slot, l.nWaiting)
	}
}

func (l *list) swap(i, j int) {
	l.streams[i], l.streams[j] = l.streams[j], l.streams[i]
	l.streams[i].slot, l.streams[j].slot = i, j
}
