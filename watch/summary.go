package watch

import (
	"slices"

	"github.com/coord-kv/coord/op"
)

// summary tells a stream that a closed chunk has nothing for it, without unpacking the chunk. The
// first stream that reads a chunk in vain makes its summary, so the publisher pays nothing.
type summary struct {
	// keys is sorted, and has one for each changed path and each of its ancestors: a hash, whose low
	// bits say how many levels below it the nearest change is. A collision only costs a read.
	keys  []uint32
	blank *page // stands for the chunk if it has nothing for a stream
}

const (
	levelMask = 3

	// FNV-1a yields the hashes of a path's ancestors on its way.
	hashBasis, hashPrime = 2166136261, 16777619

	summaryOverhead = 192 // approximate bytes beside the keys
)

func summarize(events []op.Event, last op.Zxid) *summary {
	var keys []uint32
	for i := range events {
		keys = appendKeys(keys, events[i].Path)
	}

	slices.Sort(keys)
	keys = slices.CompactFunc(keys, samePath)
	return &summary{keys: slices.Clone(keys), blank: &page{last: last, events: loaded(nil)}}
}

// appendKeys appends the keys of the path's ancestors, beginning with the root, and then its own.
func appendKeys(keys []uint32, path string) []uint32 {
	from := len(keys)
	hash := uint32(hashBasis)
	for i := 1; i < len(path); i++ {
		if i == 1 || path[i] == '/' {
			keys = append(keys, hash)
		}
		hash = (hash ^ uint32(path[i])) * hashPrime
	}
	keys = append(keys, hash)

	for i := from; i < len(keys); i++ {
		keys[i] = keys[i]&^levelMask | uint32(min(len(keys)-1-i, levelMask))
	}
	return keys
}

// keyOf returns the key of a change of this very path.
func keyOf(path string) uint32 {
	keys := appendKeys(make([]uint32, 0, 16), path)
	return keys[len(keys)-1]
}

func samePath(a, b uint32) bool { return a^b <= levelMask }

// concerns reports whether the chunk may have an event that the stream's filter covers. It ignores
// types and rights, because an event that doesn't match can still end a stream: see Filter.misses.
func (x *summary) concerns(s *Stream) bool {
	i, _ := slices.BinarySearch(x.keys, s.key)
	return i < len(x.keys) && samePath(x.keys[i], s.key) && s.filter.Scope.reaches(int(x.keys[i]&levelMask))
}

func (x *summary) size() int { return summaryOverhead + 4*len(x.keys) }

// span has the zxids of a closed chunk. They determine its events, also across Replace.
type span struct{ first, last op.Zxid }

// summaries has those that were made last.
type summaries struct {
	of    map[span]*summary
	order []span // the oldest first
	bytes int
}

func (all *summaries) put(at span, x *summary, limit int) {
	if all.of[at] != nil {
		return
	}
	all.of[at] = x
	all.order = append(all.order, at)
	all.bytes += x.size()

	for all.bytes > limit {
		all.bytes -= all.of[all.order[0]].size()
		delete(all.of, all.order[0])
		all.order = all.order[1:]
	}
}

// pageFor returns what the stream has to read of a chunk. The caller must hold h.mu.
func (h *History) pageFor(s *Stream, c Chunk) *page {
	if x := h.summaries.of[span{c.First, c.Last}]; x != nil && !x.concerns(s) {
		return x.blank
	}
	return h.page(c)
}

// readInVain makes the summary of a closed chunk in which a stream has found nothing.
func (h *History) readInVain(p *page, events []op.Event) {
	if p.seq == 0 {
		return
	}

	p.summarized.Do(func() {
		at := span{p.first, p.last}
		h.mu.Lock()
		known := h.summaries.of[at] != nil
		h.mu.Unlock()
		if known {
			return
		}

		x := summarize(events, p.last)
		h.mu.Lock()
		defer h.mu.Unlock()
		h.summaries.put(at, x, h.limits.MemoryBytes/4)
	})
}
