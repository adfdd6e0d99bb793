package watch

import (
	"fmt"
	"slices"
	"sort"

	"github.com/coord-kv/coord/op"
)

// chunks has the closed chunks of a History. They are contiguous, with the oldest first.
type chunks struct {
	list    []Chunk
	evicted int     // number of chunks that aren't in memory; they are the oldest ones
	oldest  op.Zxid // zxid after which all events are stored
	seq     uint64  // highest number of a chunk so far
	durable uint64  // chunks up to this number are in the archive
	total   int     // size in bytes
	memory  int     // size of those in memory
	waiting int     // size of those that aren't durable
	events  int
	lost    uint64
}

func (c *chunks) nextSeq() uint64 { return c.seq + 1 }

// push appends a chunk. A chunk without Bytes can't follow one that has them.
func (c *chunks) push(add Chunk) {
	c.list = append(c.list, add)
	c.seq = max(c.seq, add.Seq)
	c.total += add.Size
	c.events += add.Events
	if add.Bytes == nil {
		c.evicted++
	} else {
		c.memory += add.Size
	}
	if add.Seq > c.durable {
		c.waiting += add.Size
	}
}

// covering returns the chunk that covers the zxid, which must be after oldest and within the last chunk.
func (c *chunks) covering(z op.Zxid) Chunk {
	return c.list[sort.Search(len(c.list), func(i int) bool { return c.list[i].Last >= z })]
}

// trim applies the limits, as the package comment describes. openBytes is the size of the open chunk, which counts too.
func (c *chunks) trim(l Limits, archived bool, openBytes int) {
	for c.total+openBytes > l.TotalBytes && len(c.list) > 0 {
		c.dropOldest()
	}
	for c.memory+openBytes > l.CacheBytes() && c.evicted < len(c.list) {
		switch {
		case archived && c.list[c.evicted].Seq <= c.durable:
			c.evict()
		case !archived && c.memory+openBytes > l.MemoryBytes:
			c.dropOldest()
		case c.memory+openBytes > 2*l.MemoryBytes:
			c.dropUnarchived()
		default:
			return
		}
	}
}

// evict removes the oldest chunk that is in memory from memory.
func (c *chunks) evict() {
	c.memory -= c.list[c.evicted].Size
	c.list[c.evicted].Bytes = nil
	c.evicted++
}

// dropUnarchived deletes the oldest chunk in memory and all earlier ones, because the history must have no gaps.
func (c *chunks) dropUnarchived() {
	c.lost++
	for n := c.evicted + 1; n > 0; n-- {
		c.dropOldest()
	}
}

func (c *chunks) dropOldest() {
	old := c.list[0]
	c.list[0] = Chunk{}
	c.list = c.list[1:]
	c.oldest = old.Last
	c.total -= old.Size
	c.events -= old.Events
	if old.Seq > c.durable {
		c.waiting -= old.Size
	}
	if c.evicted > 0 {
		c.evicted--
	} else {
		c.memory -= old.Size
	}
}

// Sealed returns the closed chunks with a number above after, oldest first, and the number of the oldest chunk that is
// still needed. The writer of the archive stores the chunks, deletes those below keep, and then calls Durable.
func (h *History) Sealed(after uint64) (fresh []Chunk, keep uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	list := h.chunks.list
	if len(list) == 0 {
		return nil, h.chunks.nextSeq()
	}
	return append(fresh, h.chunks.after(after)...), list[0].Seq
}

// after returns the chunks with a number above seq.
func (c *chunks) after(seq uint64) []Chunk {
	return c.list[sort.Search(len(c.list), func(i int) bool { return c.list[i].Seq > seq }):]
}

// backlogBytes is far below the default of Limits.MemoryBytes, which leaves the rest for bursts and for pauses of the disk.
const backlogBytes = 1 << 20

// Backlog reports whether it is time to write closed chunks to the archive, because many are only in memory. It takes no lock.
func (h *History) Backlog() bool { return h.backlog.Load() }

// Durable reports that the chunks up to this number are in the archive and survive a power failure.
func (h *History) Durable(seq uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, c := range h.chunks.after(h.chunks.durable) {
		if c.Seq <= seq {
			h.chunks.waiting -= c.Size
		}
	}
	h.chunks.durable = max(h.chunks.durable, seq)
	h.trim()
}

// Lost reports that the archive has lost a chunk. The history then begins after that chunk, and streams that need earlier events get
// history_gone.
func (h *History) Lost(seq uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for len(h.chunks.list) > 0 && h.chunks.list[0].Seq <= seq {
		h.chunks.dropOldest()
	}
	h.trim()
}

// Restore returns the History of a member that starts from a checkpoint at zxid upTo. stored has the chunks of its
// archive by rising Seq; older ones may have no Bytes. Restore uses the contiguous chunks that end exactly at upTo.
// Later ones aren't needed, because replaying the log creates their events again. Earlier ones, before a gap, can't be
// used. Sealed(0) returns the chunks in use; the others can be deleted. The error means that a chunk is damaged or
// invalid.
func Restore(limits Limits, archive Archive, floor op.Zxid, stored []Chunk, upTo op.Zxid) (*History, error) {
	h := New(limits, archive, floor, upTo)
	c, err := h.load(stored, upTo)
	if err != nil {
		return nil, err
	}
	h.start(c, upTo)
	return h, nil
}

// Replace replaces the history by that of an installed snapshot. The rules for the chunks are those of Restore, and
// they must already be durable. Each stream continues at its zxid. If the new history doesn't have all events after
// that zxid, or ends before it, the stream gets history_gone. After an error, nothing has changed.
func (h *History) Replace(floor op.Zxid, stored []Chunk, upTo op.Zxid) error {
	c, err := h.load(stored, upTo)
	if err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	ended := h.current
	c.seq = max(c.seq, h.chunks.seq) // never reuse a number, so that a late call of Durable can't refer to another chunk
	c.lost = h.chunks.lost
	h.floor = floor
	h.start(c, upTo)
	for _, at := range h.index.paths {
		for _, l := range at.lists {
			for _, s := range append([]*Stream(nil), l.streams...) {
				h.continueStream(s, ended)
			}
		}
	}
	return nil
}

// load checks stored chunks and returns the contiguous ones that end at upTo.
func (h *History) load(stored []Chunk, upTo op.Zxid) (chunks, error) {
	run, err := contiguousRun(stored, upTo)
	c := chunks{oldest: upTo}
	if err != nil || len(stored) == 0 {
		return c, err
	}
	if len(run) > 0 {
		c.oldest = run[0].First - 1
	}
	for i := len(run) - 1; i >= 0 && err == nil; i-- {
		err = h.checkStored(run[i])
		// Chunks older than one that isn't in memory aren't needed in memory either.
		if i > 0 && run[i].Bytes == nil {
			run[i-1].Bytes = nil
		}
	}
	c.seq = stored[len(stored)-1].Seq
	c.durable = c.seq
	for _, chunk := range run {
		c.push(chunk)
	}
	return c, err
}

// contiguousRun returns the chunks that end at upTo and follow each other without a gap or overlap.
func contiguousRun(stored []Chunk, upTo op.Zxid) ([]Chunk, error) {
	first := len(stored)
	run := make([]Chunk, len(stored))
	for i, c := range slices.Backward(stored) {

		if (i > 0 && stored[i-1].Seq >= c.Seq) || c.First == 0 || c.First > c.Last {
			return nil, fmt.Errorf("couldn't use history chunk %d, from %d to %d: out of order", c.Seq, c.First, c.Last)
		}
		if c.Last == upTo {
			first--
			run[first] = c
			upTo = c.First - 1
		}
	}
	return run[first:], nil
}

func (h *History) checkStored(c Chunk) error {
	if c.Bytes == nil && h.archive != nil {
		return nil
	}
	got, err := ParseChunk(c.Seq, c.Bytes)
	if err == nil && (got.First != c.First || got.Last != c.Last || got.Events != c.Events || got.Size != c.Size) {
		err = fmt.Errorf("the chunk has %d events from %d to %d", got.Events, got.First, got.Last)
	}
	if err != nil {
		return fmt.Errorf("couldn't use history chunk %d, from %d to %d: %w", c.Seq, c.First, c.Last, err)
	}
	return nil
}
