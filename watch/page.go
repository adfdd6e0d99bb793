package watch

import (
	"fmt"
	"slices"
	"sync"

	"github.com/coord-kv/coord/op"
)

// Archive reads the packed form of durable chunks. Several readers call it at the same time. It may still be called for
// a short time for chunks that are no longer stored.
type Archive interface {
	Chunk(seq uint64) ([]byte, error)
}

// maxPages is the number of unpacked chunks in memory, which streams that read the same part of the history share. An
// unpacked chunk uses about three times its packed size. With fewer than one call of Take reads,
// streams that take turns would each unpack all chunks again.
const maxPages = takeChunks + 2

// page is a part of the history for readers. Its events are loaded at the first call, once for all readers.
type page struct {
	seq    uint64  // of the chunk; 0 for the open chunk, and for summary.blank
	first  op.Zxid // only set with seq
	last   op.Zxid
	events func() ([]op.Event, error)

	summarized sync.Once
}

func loaded(events []op.Event) func() ([]op.Event, error) {
	return func() ([]op.Event, error) { return events, nil }
}

// pages has the recently used pages, the latest first.
type pages []*page

func (p *pages) put(add *page) {
	if len(*p) == maxPages {
		*p = (*p)[:maxPages-1]
	}
	*p = slices.Insert(*p, 0, add)
}

func (p *pages) get(seq uint64) *page {
	i := slices.IndexFunc(*p, func(one *page) bool { return one.seq == seq })
	if i < 0 {
		return nil
	}
	found := (*p)[i]
	copy((*p)[1:], (*p)[:i])
	(*p)[0] = found
	return found
}

func (p *pages) remove(bad *page) {
	*p = slices.DeleteFunc(*p, func(one *page) bool { return one == bad })
}

// openPage returns the page of the open chunk. All streams that a batch has woken share it. The caller must hold h.mu.
func (h *History) openPage() *page {
	h.wanted = true
	if h.latest == nil {
		h.latest = &page{last: h.current, events: loaded(h.open)}
	}
	return h.latest
}

// page returns the page of a chunk. The caller must hold h.mu, but can load the events without it.
func (h *History) page(c Chunk) *page {
	if found := h.pages.get(c.Seq); found != nil {
		return found
	}
	fresh := &page{seq: c.Seq, first: c.First, last: c.Last, events: sync.OnceValues(func() ([]op.Event, error) { return h.read(c) })}
	h.pages.put(fresh)
	return fresh
}

func (h *History) read(c Chunk) ([]op.Event, error) {
	packed := c.Bytes
	if packed == nil {
		var err error
		if packed, err = h.archive.Chunk(c.Seq); err != nil {
			return nil, err
		}
	}
	got, events, err := unpack(packed)
	if err == nil && (got.First != c.First || got.Last != c.Last) {
		err = fmt.Errorf("the chunk has the events from %d to %d", got.First, got.Last)
	}
	return events, err
}

// unreadable returns the error of a stream whose page couldn't be read: history_gone if the chunk has been deleted in
// the meantime, otherwise the reason. It removes the page, so that a later call tries again.
func (h *History) unreadable(s *Stream, p *page, why error) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pages.remove(p)
	if s.gone || s.next <= h.chunks.oldest {
		h.markGone(s)
		return h.historyGone()
	}
	return fmt.Errorf("couldn't read history chunk %d, up to %d: %w", p.seq, p.last, why)
}
