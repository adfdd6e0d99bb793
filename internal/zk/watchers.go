package zk

// watchers are the connections with watches on one path. Most paths have one, and a map for it would double the memory of a
// watch. A nil *watchers is empty.
type watchers struct {
	first  *conn // may be nil although there are others
	kinds  kinds // of first
	others map[*conn]kinds
}

func (w *watchers) of(c *conn) kinds {
	switch {
	case w == nil:
		return 0
	case w.first == c:
		return w.kinds
	}
	return w.others[c]
}

// all yields each connection with its watches. The loop may change those of the current connection.
func (w *watchers) all(yield func(*conn, kinds) bool) {
	if w == nil || (w.first != nil && !yield(w.first, w.kinds)) {
		return
	}
	for c, has := range w.others {
		if !yield(c, has) {
			return
		}
	}
}

func (w *watchers) put(c *conn, now kinds) {
	switch {
	case w.first == c, w.empty():
		w.first, w.kinds = c, now
	case w.others == nil:
		w.others = map[*conn]kinds{c: now}
	default:
		w.others[c] = now
	}
}

func (w *watchers) remove(c *conn) {
	if w.first == c {
		w.first = nil
	}
	delete(w.others, c)
}

func (w *watchers) empty() bool { return w.first == nil && len(w.others) == 0 }
