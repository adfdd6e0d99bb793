package journal

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/protocol/history"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// A record has a checksum and its length, of four bytes each, then a head with the zxid, time, type and path, and then the rest.
// The checksum also covers the record's place, so a record that was written elsewhere is damage too.
const frameBytes = 8

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	errDamaged = errors.New("wrong checksum")
)

func (s *segment) checksum(raw []byte, offset int) uint32 {
	return crc32.Update(s.seed+uint32(offset), castagnoli, raw[4:])
}

// frame completes a record that will be at offset.
func (s *segment) frame(raw []byte, offset int) {
	binary.LittleEndian.PutUint32(raw[4:], uint32(len(raw)))
	binary.LittleEndian.PutUint32(raw, s.checksum(raw, offset))
}

// first returns the record at the start of b, which is at offset, or nil if it is damaged.
func (s *segment) first(b []byte, offset int) []byte {
	if len(b) < frameBytes {
		return nil
	}
	n := int64(binary.LittleEndian.Uint32(b[4:]))
	if n <= frameBytes || n > int64(len(b)) || binary.LittleEndian.Uint32(b) != s.checksum(b[:n], offset) {
		return nil
	}
	return b[:n]
}

func appendHead(b []byte, at history.Moment, t op.EventType, path string) []byte {
	b = append(b, make([]byte, frameBytes)...)
	return wire.String(append(appendMoment(b, at), byte(t)), path)
}

func appendMoment(b []byte, m history.Moment) []byte {
	return wire.Int(wire.Uint(b, uint64(m.Zxid)), int64(m.Time))
}

func readMoment(r *wire.Reader) history.Moment {
	return history.Moment{Zxid: op.Zxid(r.Uint()), Time: op.Time(r.Int())}
}

// appendRecord appends a record, which still needs frame.
func appendRecord(b []byte, e *entry) []byte {
	if e.Type == 0 {
		return appendCaller(appendHead(b, e.moment(), history.Cleared, e.Path), e.auth)
	}
	b = appendCaller(appendHead(b, e.moment(), e.Type, e.Path), e.auth)
	data, stat, inherited := e.Node()
	if e.Type == op.Created {
		data = nil
	}
	b = wire.Uint(wire.Bytes(b, data), uint64(stat.Czxid))
	b = wire.Int(wire.Uint(b, uint64(e.Zxid-stat.Mzxid)), int64(e.time-stat.Mtime))
	b = wire.Int(wire.Int(append(b, byte(stat.Kind)), int64(stat.Version)), stat.TTL.Milliseconds())
	open := len(e.ACL.List) == 1 && e.ACL.List[0] == op.OpenACL[0]
	b = wire.Bool(b, open)
	if !open {
		b = wire.Bool(op.AppendACL(b, e.ACL.List), inherited)
	}
	b = wire.Bool(b, e.Quota != nil)
	if e.Quota != nil {
		b = op.AppendQuota(b, *e.Quota)
	}
	return b
}

// appendCaller leaves out the hashes of passwords.
func appendCaller(b []byte, auth []op.Identity) []byte {
	b = wire.Uint(b, uint64(len(auth)))
	for _, id := range auth {
		if id.Scheme == "digest" {
			id.ID, _, _ = strings.Cut(id.ID, ":")
		}
		b = wire.String(wire.String(b, id.Scheme), id.ID)
	}
	return b
}

// readHead sets the fields of the head in x, and returns the rest of the record.
func readHead(raw []byte, x *history.Record) wire.Reader {
	r := *wire.NewReader(raw[frameBytes:])
	x.Moment, x.Type, x.Path = readMoment(&r), op.EventType(r.Byte()), r.StringLike(x.Path)
	return r
}

// decode returns a record whose checksum holds. Its data is a part of raw.
func decode(raw []byte) *history.Record {
	x := new(history.Record)
	r := readHead(raw, x)
	if x.Type == history.Erased {
		return x
	}
	for range r.Count(2) { // the address comes first, and says the least
		x.Caller = strings.TrimSuffix(strings.TrimSuffix(r.String()+":"+r.String(), ":")+" "+x.Caller, " ")
	}
	if x.Type == history.Cleared {
		return x
	}
	x.Data, x.Stat.Czxid, x.Stat.Mzxid, x.Stat.Mtime = r.Bytes(), op.Zxid(r.Uint()), x.Zxid-op.Zxid(r.Uint()), x.Time-op.Time(r.Int())
	x.Stat.Kind, x.Stat.Version, x.Stat.TTL = op.NodeKind(r.Byte()), r.Int32(), time.Duration(r.Int())*time.Millisecond
	x.ACL = op.OpenACL
	if open := r.Bool(); !open {
		x.ACL, x.Inherited = op.DecodeACL(&r), r.Bool()
	}
	if hasQuota := r.Bool(); hasQuota {
		x.Quota = op.DecodeQuota(&r)
	}
	return x
}
