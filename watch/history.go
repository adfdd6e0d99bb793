package watch

import (
	"sync"
	"sync/atomic"

	"github.com/coord-kv/coord/op"
)

// DefaultMemoryBytes is the default of Limits.MemoryBytes.
const DefaultMemoryBytes = 16 << 20

// Limits are the limits of a History. Zero values are replaced by the defaults.
type Limits struct {
	MemoryBytes int // of packed events in memory; twice that if they wait for an Archive, see also CacheBytes; default DefaultMemoryBytes
	ChunkBytes  int // a chunk is closed at this size, at the end of a transaction; default 64 KiB
	TotalBytes  int // size of all chunks, in memory or not; default 256 MiB
	MaxStreams  int // number of open streams; default 1,000,000
}

func (l Limits) withDefaults() Limits {
	def := func(v *int, value int) {
		if *v == 0 {
			*v = value
		}
	}
	def(&l.MemoryBytes, DefaultMemoryBytes)
	def(&l.ChunkBytes, 64<<10)
	def(&l.TotalBytes, 256<<20)
	def(&l.MaxStreams, 1_000_000)
	return l
}

// CacheBytes returns the size up to which durable chunks stay in memory. It is a small part of the
// limit, because reading a chunk from the Archive costs little beside unpacking it.
func (l Limits) CacheBytes() int { return l.withDefaults().MemoryBytes / 8 }

// History stores the most recent events of a member. SetRules, Publish, Cut and Replace may be called by one goroutine only, the
// publisher. All other methods are safe for concurrent use.
type History struct {
	limits  Limits
	archive Archive
	rules   atomic.Pointer[ruleSet] // never nil
	backlog atomic.Bool             // see Backlog

	mu      sync.Mutex // guards the following fields and some of each Stream; never held during I/O or decoding
	floor   op.Zxid    // lower zxids belong to another history of the cluster
	chunks  chunks     // closed and contiguous
	open    []op.Event // events after the chunks, up to current; append-only, so readers can share the slice
	wanted  bool       // a reader has seen open, or it has more than its packed form; otherwise its array is reused
	packed  packer     // the events of open, packed
	current op.Zxid
	pages   pages // recently read chunks, unpacked
	latest  *page // of open; nil until a stream reads the last batch
	index   index
	streams [numScopes]int
	behind  int
	gone    uint64

	summaries summaries
}

// New returns an empty History that begins after the zxid start. Positions below floor get cluster_changed. The
// archive may be nil.
func New(limits Limits, archive Archive, floor, start op.Zxid) *History {
	h := &History{limits: limits.withDefaults(), archive: archive, floor: floor}
	h.rules.Store(&ruleSet{})
	h.index.paths = make(map[string]*watchedPath)
	h.start(chunks{oldest: start}, start)
	return h
}

// start sets the closed chunks, with upTo as the current zxid.
func (h *History) start(c chunks, upTo op.Zxid) {
	h.chunks, h.current = c, upTo
	h.open, h.pages = nil, nil
	h.latest = nil
	h.summaries = summaries{of: make(map[span]*summary)}
	h.packed.reset(upTo + 1)
	h.trim()
}

// Publish appends the events of a batch, in order, and advances the zxid to upTo, which may be later than the last
// event. It panics if the zxid would go back, or if an event has no ACL.
func (h *History) Publish(events []op.Event, upTo op.Zxid) {
	h.mu.Lock()
	defer h.mu.Unlock()
	last := h.current
	for i := range events {
		ev := &events[i]
		check(ev, h.current, last, upTo)
		if ev.Zxid != last {
			h.sealIfFull(last)
		}
		last = ev.Zxid
		h.append(ev)
	}
	if upTo < h.current {
		panic("watch: a batch moves the zxid back")
	}
	h.current = upTo
	h.latest = nil
	h.sealIfFull(upTo)
	h.trim()
}

// check panics unless an event can follow one at the zxid last, in a batch that advances the zxid from from to
// upTo.
func check(ev *op.Event, from, last, upTo op.Zxid) {
	switch {
	case ev.Zxid <= from || ev.Zxid < last || ev.Zxid > upTo:
		panic("watch: events out of order")
	case ev.ACL == nil:
		panic("watch: an event without an ACL")
	}
}

func (h *History) trim() {
	h.chunks.trim(h.limits, h.archive != nil, len(h.packed.buf))
	if due := h.archive != nil && h.chunks.waiting > min(backlogBytes, h.limits.MemoryBytes/2); due != h.backlog.Load() {
		h.backlog.Store(due)
	}
}

func (h *History) append(ev *op.Event) {
	h.packed.add(ev)
	h.open, h.wanted = append(h.open, *ev), h.wanted || ev.OldACL != nil
	h.behind += h.index.wake(ev)
}

// sealIfFull closes the open chunk if it has reached its size. It then covers the zxids up to last.
func (h *History) sealIfFull(last op.Zxid) {
	if len(h.packed.buf) >= h.limits.ChunkBytes {
		h.seal(last)
	}
}

func (h *History) seal(last op.Zxid) {
	c := h.packed.seal(h.chunks.nextSeq(), last)
	h.chunks.push(c)
	if h.wanted || h.behind > 0 {
		h.pages.put(&page{seq: c.Seq, first: c.First, last: last, events: loaded(h.open)})
		h.open = make([]op.Event, 0, len(h.open))
	}
	clear(h.open)
	h.open, h.wanted = h.open[:0], false
	h.packed.reset(last + 1)
}

// Cut closes the open chunk at the current zxid, so that the closed chunks have the complete history. It must be
// called for every checkpoint, because a restarted member replays only the events after the checkpoint.
func (h *History) Cut() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.current >= h.packed.first {
		h.seal(h.current)
		h.trim()
	}
}

// Oldest returns the lowest zxid after which all events are stored.
func (h *History) Oldest() op.Zxid {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.chunks.oldest
}

// Current returns the current zxid.
func (h *History) Current() op.Zxid {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.current
}

// Stats describes a History at one moment.
type Stats struct {
	Oldest, Current op.Zxid
	Events          int            // number of stored events
	Bytes           int            // their size, packed
	MemoryBytes     int            // size of those in memory
	Chunks          int            // number of closed chunks
	Streams         [numScopes]int // number of open streams, by Scope
	Behind          int            // number of streams that haven't read everything
	Gone            uint64         // streams that got history_gone since the start
	Lost            uint64         // chunks deleted since the start because they weren't durable in time
}

// Stats returns the current statistics.
func (h *History) Stats() Stats {
	h.mu.Lock()
	defer h.mu.Unlock()
	return Stats{
		Oldest: h.chunks.oldest, Current: h.current,
		Events: h.chunks.events + len(h.open), Bytes: h.chunks.total + len(h.packed.buf),
		MemoryBytes: h.chunks.memory + len(h.packed.buf), Chunks: len(h.chunks.list),
		Streams: h.streams, Behind: h.behind, Gone: h.gone, Lost: h.chunks.lost,
	}
}
