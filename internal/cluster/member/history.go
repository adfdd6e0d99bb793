package member

import (
	"errors"
	"math"
	"slices"

	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

const (
	// historyStep is the size of the chunks in one commit between checkpoints. A sync of the log may have to wait for them.
	historyStep = 1 << 20
	// historySpace is the space that such a commit leaves free, besides that for the next checkpoint. With less, the store would take
	// the reserve, which is for the log.
	historySpace = 3 << 20
)

// StoreHistory writes the oldest chunks that aren't on the disk yet, and deletes those that the history has given up. It reports whether
// it has made progress. These chunks may be ahead of the log on the disk: a start deletes all that are later than its checkpoint.
func (d *Disk) StoreHistory(h *watch.History) (stored bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.installing.Load() {
		return false, nil // h still has the events of the replaced state
	}
	change, last := d.history(h, math.MaxInt64, historyStep)
	if last == d.archived {
		return !h.Backlog(), nil // a checkpoint has stored them
	}
	if free, err := d.Store.Free(); err == nil && free < d.size.Load()+change.Bytes()+historySpace {
		return false, nil
	}
	if err := d.Store.CommitChunks(change); err != nil {
		return false, unlessFileProblem(err)
	}
	d.changed(change)
	d.archived = last
	h.Durable(last)
	return true, nil
}

// Installed says that the history in memory belongs to the snapshot of the last Install.
func (d *Disk) Installed() { d.installing.Store(false) }

// history returns the changes that bring the manifest's history up to a zxid, or by about that many bytes, and the number of the last
// chunk that it then has. Chunks that are no longer needed stay while a snapshot with them is being sent.
func (d *Disk) history(h *watch.History, upTo op.Zxid, bytes int) (change storage.ChunkChange, last uint64) {
	fresh, keep := h.Sealed(d.archived)
	last = d.archived
	for _, c := range fresh {
		if c.Last > upTo || bytes <= 0 {
			break
		}
		last = c.Seq
		if _, ok := d.stored[c.Seq]; !ok && c.Bytes != nil {
			change.Add = append(change.Add, toStored(c))
			bytes -= c.Size
		}
	}
	if d.sending > 0 {
		return change, last
	}
	for seq := range d.stored {
		if seq < keep {
			change.Drop = append(change.Drop, seq)
		}
	}
	return change, last
}

func toStored(c watch.Chunk) storage.Chunk {
	return storage.Chunk{Data: c.Bytes,
		Seq: c.Seq, First: uint64(c.First), Last: uint64(c.Last), Size: c.Size, Events: c.Events}
}

func (d *Disk) changed(change storage.ChunkChange) {
	for _, c := range change.Add {
		d.stored[c.Seq] = c.ChunkInfo
	}
	for _, c := range change.Staged {
		d.stored[c.Seq] = c
	}
	for _, seq := range change.Drop {
		delete(d.stored, seq)
	}
}

// archive reads the history from the store. A stream that meets a lost chunk gets history_gone.
type archive struct {
	store   *storage.Store
	history *watch.History
}

// Chunk implements watch.Archive.
func (a *archive) Chunk(seq uint64) ([]byte, error) {
	packed, err := a.store.Chunk(seq)
	if isLostChunk(packed, err) {
		a.history.Lost(seq)
	}
	return packed, err
}

func isLostChunk(packed []byte, err error) bool {
	return errors.Is(err, storage.ErrLost) || (err == nil && packed == nil)
}

// forgetLostHistory takes the chunks out of the history that a new manifest lacks.
func (d *Disk) forgetLostHistory(h *watch.History) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for seq := range d.stored {
		if !d.installing.Load() && !d.Store.HasChunk(seq) {
			delete(d.stored, seq)
			h.Lost(seq)
		}
	}
}

// shrinkHistory gives up older events, if that frees these bytes. It reports whether it has.
func (d *Disk) shrinkHistory(h *watch.History, bytes int64) (bool, error) {
	spare := d.Store.Stats().Manifest - historySpace - bytes
	if spare < 0 {
		return false, nil
	}
	err := d.Store.ShrinkHistory(spare / 2) // the other half is room for further writes
	d.forgetLostHistory(h)
	return err == nil, err
}

// loadHistory loads the latest chunks, up to room bytes. The older ones are loaded when a stream
// needs them.
func loadHistory(s *storage.Store, infos []storage.ChunkInfo, room int) ([]watch.Chunk, error) {
	stored := make([]watch.Chunk, len(infos))
	for i, c := range slices.Backward(infos) {
		stored[i] = watch.Chunk{Seq: c.Seq, First: op.Zxid(c.First), Last: op.Zxid(c.Last), Size: c.Size, Events: c.Events}
		room -= c.Size
		if room < 0 {
			continue
		}
		packed, err := s.Chunk(c.Seq)
		if isLostChunk(packed, err) {
			// The chunk stays in the list without its data, so that its number isn't used again. forgetLostHistory drops it.
			room = -1
			continue
		}
		if err != nil {
			return nil, err
		}
		stored[i].Bytes = packed
	}
	return stored, nil
}
