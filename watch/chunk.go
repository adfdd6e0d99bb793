package watch

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// The packed form of a chunk, in the encoding of op/wire:
//
//	format   1 byte, chunkFormat
//	first    uint, the first zxid that it covers
//	span     uint, the last zxid that it covers minus first
//	count    uint, the number of events
//	events   count times:
//	  step     uint, zxid minus that of the previous event; for the first event, minus first
//	  what     1 byte, kind in the upper four bits, type in the lower
//	  path     string
//	  version  int
//	  acl      uint, index in the chunk's list of ACLs, in order of first use; the first use is followed by
//	    id       uint
//	    list     as written by op.AppendACL
//	checksum 4 bytes, CRC32C of everything before it, big endian
//
// Paths aren't compressed against each other. Otherwise a few bytes could stand for a long path, and decoding a chunk
// could need many times its size.

const (
	chunkFormat   = 1
	checksumBytes = 4
	minEventBytes = 5
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Chunk is a closed part of the history. It has all events from zxid First to Last, including both, and there may be
// none.
type Chunk struct {
	Seq         uint64 // number of the chunk on this member; grows with the zxid
	First, Last op.Zxid
	Events      int    // number of events
	Size        int    // size of the packed form in bytes
	Bytes       []byte // the packed form, which must not be changed; nil if it is only in the Archive
}

// ParseChunk returns the Chunk with this packed form, after checking the checksum and the header. The Chunk refers to
// packed. The error wraps wire.ErrMalformed.
func ParseChunk(seq uint64, packed []byte) (Chunk, error) {
	c, _, err := openChunk(packed)
	c.Seq = seq
	return c, err
}

// CheckChunk is like ParseChunk, but for a chunk from another member, which has no number yet. It checks the events
// too.
func CheckChunk(packed []byte) (Chunk, error) {
	c, r, err := openChunk(packed)
	if err != nil {
		return Chunk{}, err
	}
	// A snapshot has millions of events. As garbage, they would cause several collections of the state that was just loaded.
	u := newUnpacker(c, r)
	for range c.Events {
		u.event()
	}
	return c, r.Done()
}

// openChunk checks the checksum and decodes the header. The reader is then at the first event.
func openChunk(packed []byte) (Chunk, *wire.Reader, error) {
	body := len(packed) - checksumBytes
	if body < 0 || binary.BigEndian.Uint32(packed[body:]) != crc32.Checksum(packed[:body], castagnoli) {
		return Chunk{}, nil, fmt.Errorf("%w: the checksum of a history chunk doesn't match", wire.ErrMalformed)
	}
	r := wire.NewReader(packed[:body])
	if v := r.Byte(); v != chunkFormat {
		r.Fail("unknown format %d of a history chunk", v)
	}
	c := Chunk{First: op.Zxid(r.Uint()), Size: len(packed), Bytes: packed}
	span := op.Zxid(r.Uint())
	c.Last = c.First + span
	if c.Last < span {
		r.Fail("the zxids of a history chunk overflow")
	}
	c.Events = r.Count(minEventBytes)
	return c, r, r.Err()
}

// unpack returns the events of a packed chunk.
func unpack(packed []byte) (Chunk, []op.Event, error) {
	c, r, err := openChunk(packed)
	if err != nil {
		return Chunk{}, nil, err
	}
	u := newUnpacker(c, r)
	events := make([]op.Event, c.Events)
	for i := range events {
		events[i] = u.event()
		events[i].Path = string(u.path)
	}
	return c, events, r.Done()
}

type unpacker struct {
	*wire.Reader
	zxid, last op.Zxid
	acls       []*op.ACLRef
	ids        map[uint64]bool // of acls
	path       []byte          // of the last event
}

func newUnpacker(c Chunk, r *wire.Reader) *unpacker {
	return &unpacker{Reader: r, zxid: c.First, last: c.Last, ids: make(map[uint64]bool)}
}

// event returns the next event without its path.
func (u *unpacker) event() op.Event {
	u.path = u.path[:0]
	step := op.Zxid(u.Uint())
	if step > u.last-u.zxid {
		u.Fail("an event after the end of its chunk")
		return op.Event{}
	}
	u.zxid += step
	what := u.Byte()
	ev := op.Event{Zxid: u.zxid, Type: op.EventType(what & 15), Kind: op.NodeKind(what >> 4)}
	if ev.Type < op.Created || ev.Type > op.ACLChanged || ev.Kind > op.TTL {
		u.Fail("an event of type %d on a node of kind %d", what&15, what>>4)
	}
	size := u.Count(1)
	u.path = slices.Grow(u.path, size)[:size]
	u.Fixed(u.path)
	ev.Version = u.Int32()
	ev.ACL = u.acl()
	return ev
}

func (u *unpacker) acl() *op.ACLRef {
	i := u.Uint()
	switch n := uint64(len(u.acls)); {
	case i < n:
		return u.acls[i]
	case i > n:
		u.Fail("ACL %d, but only %d are known", i, n)
		return nil
	}
	id := u.Uint()
	if u.ids[id] {
		u.Fail("ACL %d twice", id)
	}
	ref := &op.ACLRef{ID: id, List: op.DecodeACL(u.Reader)}
	u.acls = append(u.acls, ref)
	u.ids[id] = true
	return ref
}

// packer builds the packed events of a chunk.
type packer struct {
	first op.Zxid // first zxid that the chunk covers
	zxid  op.Zxid // of the last event; first if there is none
	count int
	buf   []byte
	acls  map[uint64]uint64 // index of each ACL by its id
}

// reset empties p for a chunk that begins at first.
func (p *packer) reset(first op.Zxid) {
	p.first = first
	p.zxid = first
	p.count = 0
	p.buf = p.buf[:0]
	if p.acls == nil {
		p.acls = make(map[uint64]uint64)
	}
	clear(p.acls)
}

func (p *packer) add(ev *op.Event) {
	p.buf = wire.Uint(p.buf, uint64(ev.Zxid-p.zxid))
	p.buf = append(p.buf, byte(ev.Kind)<<4|byte(ev.Type))
	p.buf = wire.String(p.buf, ev.Path)
	p.buf = wire.Int(p.buf, int64(ev.Version))
	p.addACL(ev.ACL)
	p.zxid = ev.Zxid
	p.count++
}

func (p *packer) addACL(ref *op.ACLRef) {
	i, known := p.acls[ref.ID]
	if !known {
		i = uint64(len(p.acls))
		p.acls[ref.ID] = i
	}
	p.buf = wire.Uint(p.buf, i)
	if !known {
		p.buf = op.AppendACL(wire.Uint(p.buf, ref.ID), ref.List)
	}
}

// seal returns the chunk with the added events, which covers the zxids up to last.
func (p *packer) seal(seq uint64, last op.Zxid) Chunk {
	const headerBytes = 1 + 3*binary.MaxVarintLen64
	b := make([]byte, 0, headerBytes+len(p.buf)+checksumBytes)
	b = append(b, chunkFormat)
	b = wire.Uint(b, uint64(p.first))
	b = wire.Uint(b, uint64(last-p.first))
	b = wire.Uint(b, uint64(p.count))
	b = append(b, p.buf...)
	b = binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
	return Chunk{Seq: seq, First: p.first, Last: last, Events: p.count, Size: len(b), Bytes: b}
}
