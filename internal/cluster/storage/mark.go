package storage

import (
	"encoding/binary"
	"fmt"

	"github.com/coord-kv/coord/internal/base/vfs"
)

// The watermark file contains the offset up to which the log is known to be durable. Damage below it is corruption,
// because the data may have been acknowledged. Damage above it comes from a power failure.
//
// The file has two slots in separate pages, which are written in turn. An incomplete write therefore leaves the other
// one intact:
//
//	crc u32 | version u32 | count u64 | cluster u64 | member u64 | file u64 | offset u64
//
// The watermark is written after a sync of the log, before more records follow. It isn't synced itself: if the write is
// lost, the older watermark is still true.
const (
	markVersion = 1
	markSize    = 4 + 4 + 5*8
	markStride  = 4096
)

// watermark is the content of a slot: all files before seq are durable, and file seq up to off.
type watermark struct {
	count uint64 // the slot with the higher count is current
	ids
	seq uint64
	off int64
}

func (w watermark) encode() []byte {
	b := binary.LittleEndian.AppendUint32(make([]byte, 4, markSize), markVersion)
	for _, v := range []uint64{w.count, w.cluster, w.member, w.seq, uint64(w.off)} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	binary.LittleEndian.PutUint32(b, chain(0, b[4:]))
	return b
}

// parseMark decodes a slot. It returns false if the slot is damaged.
func parseMark(slot []byte) (w watermark, version uint32, ok bool) {
	if len(slot) < markSize {
		return w, 0, false
	}
	slot = slot[:markSize]
	d := decoder{b: slot[4:]}
	version = d.u32()
	w = watermark{count: d.u64(), ids: ids{d.u64(), d.u64()}, seq: d.u64(), off: int64(d.u64())}
	return w, version, binary.LittleEndian.Uint32(slot) == chain(0, slot[4:]) && w.off >= 0
}

// parseMarks returns the current watermark. At least one slot is always intact.
func parseMarks(name string, buf []byte) (watermark, error) {
	var best watermark
	found := false
	for at := 0; at <= markStride && at < len(buf); at += markStride {
		w, version, ok := parseMark(buf[at:])
		if ok && version != markVersion {
			return best, &RefusedError{name, fmt.Sprintf("its format is version %d, but this program supports only version %d", version, markVersion),
				"start the version of coord that wrote it, or a newer one"}
		}
		if ok && (!found || w.count > best.count) {
			best, found = w, true
		}
	}
	if !found {
		return best, &CorruptError{name, 0, "neither of its marks is whole"}
	}
	return best, nil
}

// markFile writes watermarks.
type markFile struct {
	f     vfs.File
	pin   vfs.Pin
	last  watermark
	dirty bool // last isn't synced
}

// createMark creates a watermark file. Its content is durable, its name isn't yet.
func createMark(fsys vfs.FS, name string, w watermark) error {
	return createFile(fsys, name, func(f vfs.File) error {
		m := markFile{f: f, last: w}
		// Both slots, so that the file has its final size and an intact slot whichever write is torn later.
		for range 2 {
			if err := m.write(w.seq, w.off); err != nil {
				return err
			}
		}
		return syncFailed(m.sync())
	})
}

func openMark(fsys vfs.FS, name string) (*markFile, error) {
	f, buf, err := openAndRead(fsys, name, nil)
	if err != nil {
		return nil, err
	}
	w, err := parseMarks(name, buf)
	if err != nil {
		f.Close()
		return nil, err
	}
	return &markFile{f: f, pin: vfs.NewPin(fsys, name), last: w}, nil
}

// verify returns an error unless the file has its name, and the last watermark.
func (m *markFile) verify(name string) error {
	if m.pin.Changed() {
		return fmt.Errorf("%s was deleted, shortened or replaced", name)
	}
	buf := make([]byte, markStride+markSize)
	if _, err := m.f.ReadAt(buf, 0); err != nil {
		return fmt.Errorf("couldn't read %s: %w", name, err)
	}
	// The other slot doesn't matter: the next write replaces it.
	at := int64(m.last.count%2) * markStride
	if w, _, ok := parseMark(buf[at:]); !ok || w != m.last {
		return &CorruptError{name, at, "it doesn't have the last watermark"}
	}
	return nil
}

func (m *markFile) write(seq uint64, off int64) error {
	next := m.last
	next.count = next.count + 1
	next.seq = seq
	next.off = off
	if _, err := m.f.WriteAt(next.encode(), int64(next.count%2)*markStride); err != nil {
		return err
	}
	m.last, m.dirty = next, true
	return nil
}

func (m *markFile) sync() error {
	if !m.dirty {
		return nil
	}
	m.dirty = false
	return m.f.Sync()
}
