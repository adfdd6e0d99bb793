package journal

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// A record has a checksum and its length, of four bytes each, then a head with the zxid, time, place, type and path, and then the rest.
// The checksum also covers the record's offset, so a record that was written elsewhere is damage too.
//
// New fields go to the end. A release ignores what follows its last field, so all releases read each other's files.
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

// head is the part of a record that a scan needs.
type head struct {
	history.Moment
	place int32 // among the records of its zxid, which can be in several lanes
	typ   op.EventType
	path  string
}

// order sorts the records of different lanes.
type order struct {
	zxid  op.Zxid
	place int32
}

func appendHead(b []byte, h *head) []byte {
	b = appendMoment(append(b, make([]byte, frameBytes)...), h.Moment)
	return wire.String(append(wire.Int(b, int64(h.place)), byte(h.typ)), h.path)
}

func appendMoment(b []byte, m history.Moment) []byte {
	return wire.Int(wire.Uint(b, uint64(m.Zxid)), int64(m.Time))
}

func readMoment(r *wire.Reader) history.Moment {
	return history.Moment{Zxid: op.Zxid(r.Uint()), Time: op.Time(r.Int())}
}

// appendRecord appends a record, which still needs frame.
func appendRecord(b []byte, e *entry, place int32) []byte {
	if e.Type == 0 { // it has the zxid of the change before it
		return appendCaller(appendHead(b, &head{e.moment(), math.MaxInt32, history.Cleared, e.Path}), e.auth)
	}
	b = appendCaller(appendHead(b, &head{e.moment(), place, e.Type, e.Path}), e.auth)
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
	ruled := e.Access.HasRules()
	b = wire.Bool(b, ruled)
	if ruled {
		b = op.AppendACL(b, readers(e.Access.RuleFor(e.Path).ACL))
	}
	b = wire.Uint(b, uint64(e.session))
	if e.Type == op.Deleted {
		b = wire.Uint(wire.Bool(b, e.recursive), e.NextSequence)
	}
	kind, acl := e.AsZooKeeper()
	return wire.Bool(wire.Bool(b, kind), acl)
}

// readers returns the entries of a rule that grant Read.
func readers(rule []op.ACL) []op.ACL {
	other := func(a op.ACL) bool { return a.Perms&op.Read == 0 }
	if !slices.ContainsFunc(rule, other) {
		return rule
	}
	return slices.DeleteFunc(slices.Clone(rule), other)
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

// read sets the fields of h, and returns the rest of the record.
func (h *head) read(raw []byte) wire.Reader {
	r := *wire.NewReader(raw[frameBytes:])
	h.Moment = readMoment(&r)
	h.place = r.Int32()
	h.typ = op.EventType(r.Byte())
	h.path = r.StringLike(h.path)
	return r
}

// decode returns a record whose checksum holds. Its data is a part of raw.
func decode(raw []byte) *history.Record {
	var h head
	r := h.read(raw)
	x := &history.Record{Moment: h.Moment, Type: h.typ, Path: h.path}
	if x.Type == history.Erased {
		return x
	}
	for range r.Count(2) { // the address comes first, and says the least
		x.Caller = strings.TrimSuffix(strings.TrimSuffix(r.String()+":"+r.String(), ":")+" "+x.Caller, " ")
	}
	if x.Type == history.Cleared {
		return x
	}
	x.Data = r.Bytes()
	x.Stat.Czxid = op.Zxid(r.Uint())
	x.Stat.Mzxid = x.Zxid - op.Zxid(r.Uint())
	x.Stat.Mtime = x.Time - op.Time(r.Int())
	x.Stat.Kind = op.NodeKind(r.Byte())
	x.Stat.Version = r.Int32()
	x.Stat.TTL = time.Duration(r.Int()) * time.Millisecond
	x.ACL = op.OpenACL
	if open := r.Bool(); !open {
		x.ACL, x.Inherited = op.DecodeACL(&r), r.Bool()
	}
	if hasQuota := r.Bool(); hasQuota {
		x.Quota = op.DecodeQuota(&r)
	}
	x.Complete = r.Len() > 0
	if !x.Complete {
		return x
	}
	x.Rule = op.OpenACL
	if ruled := r.Bool(); ruled {
		x.Rule = op.DecodeACL(&r)
	}
	x.Session = op.SessionID(r.Uint())
	if x.Type == op.Deleted {
		x.Recursive = r.Bool()
		x.NextSequence = r.Uint()
	}
	x.HasZooKeeper = r.Len() > 0
	if x.HasZooKeeper {
		x.ZooKeeperKind, x.ZooKeeperACL = r.Bool(), r.Bool()
	}
	return x
}
