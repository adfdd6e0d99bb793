// Package jute has ZooKeeper's binary encoding, and the numbers of its protocol. ZooKeeper uses the encoding on the wire and in
// its files.
//
// Numbers are big-endian. A buffer, a string and a list begin with their length as an int, which is -1 for null. A record is its
// fields in order, without tags.
package jute

import (
	"encoding/binary"
	"errors"

	"github.com/coord-kv/coord/op"
)

// ErrMalformed means that a record is cut off, or has an impossible length.
var ErrMalformed = errors.New("malformed record")

// Reader decodes a record. After an error, all methods return zero values. Nothing that it allocates is larger than a fixed
// multiple of its input.
type Reader struct {
	rest []byte
	err  error
}

// NewReader returns a reader of b.
func NewReader(b []byte) *Reader { return &Reader{rest: b} }

// Err returns ErrMalformed if a value couldn't be decoded. Unread bytes are no error: newer versions append fields.
func (r *Reader) Err() error { return r.err }

// Len returns the number of unread bytes.
func (r *Reader) Len() int { return len(r.rest) }

// Fail makes the record malformed.
func (r *Reader) Fail() { r.rest, r.err = nil, ErrMalformed }

func (r *Reader) take(n int) []byte {
	if n < 0 || n > len(r.rest) || r.err != nil {
		r.Fail()
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

// Int decodes 4 bytes.
func (r *Reader) Int() int32 {
	if b := r.take(4); b != nil {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

// Long decodes 8 bytes.
func (r *Reader) Long() int64 {
	if b := r.take(8); b != nil {
		return int64(binary.BigEndian.Uint64(b))
	}
	return 0
}

// Bool decodes one byte.
func (r *Reader) Bool() bool {
	b := r.take(1)
	return b != nil && b[0] != 0
}

// Buffer decodes a buffer, which is nil for null. It aliases the input.
func (r *Reader) Buffer() []byte {
	if n := r.Int(); n != -1 {
		return r.take(int(n))
	}
	return nil
}

// String decodes a string, which is empty for null.
func (r *Reader) String() string { return string(r.Buffer()) }

// Count decodes the length of a list whose items have at least itemBytes each. It is 0 for null.
func (r *Reader) Count(itemBytes int) int {
	n := int(r.Int())
	if n < -1 || n > len(r.rest)/itemBytes {
		r.Fail()
		return 0
	}
	return max(n, 0)
}

// Strings decodes a list of strings.
func (r *Reader) Strings() []string {
	list := make([]string, r.Count(4))
	for i := range list {
		list[i] = r.String()
	}
	return list
}

// DefaultMaxFrame is the size of the largest frame that ZooKeeper and its Java client accept, unless jute.maxbuffer is set.
const DefaultMaxFrame = 0xfffff

// MaxTTL is the longest time to live in milliseconds. ZooKeeper encodes it in 40 bits.
const MaxTTL = 1<<40 - 1

// UnknownPerm stands for all bits of an ACL entry that are no permission.
const UnknownPerm op.Perm = 1 << 7

// ACL decodes an ACL. It is never nil, which would be the open ACL for package op.
func (r *Reader) ACL() []op.ACL {
	list := make([]op.ACL, r.Count(12))
	for i := range list {
		bits := r.Int()
		perms := op.Perm(bits) & op.AllPerm
		if int32(perms) != bits {
			perms |= UnknownPerm
		}
		list[i] = op.ACL{Perms: perms, Scheme: r.String(), ID: r.String()}
	}
	return list
}

// Stat decodes the stat of a response.
func (r *Reader) Stat() op.Stat {
	return op.Stat{
		Czxid: op.Zxid(r.Long()), Mzxid: op.Zxid(r.Long()), Ctime: op.Time(r.Long()), Mtime: op.Time(r.Long()),
		Version: r.Int(), Cversion: r.Int(), Aversion: r.Int(), EphemeralOwner: op.SessionID(r.Long()),
		DataLength: r.Int(), NumChildren: r.Int(), Pzxid: op.Zxid(r.Long()),
	}
}

// AppendInt appends 4 bytes.
func AppendInt[T ~int32 | ~int](b []byte, v T) []byte {
	return binary.BigEndian.AppendUint32(b, uint32(v))
}

// AppendLong appends 8 bytes.
func AppendLong[T ~int64 | ~uint64](b []byte, v T) []byte {
	return binary.BigEndian.AppendUint64(b, uint64(v))
}

// AppendBool appends one byte.
func AppendBool(b []byte, v bool) []byte {
	if v {
		return append(b, 1)
	}
	return append(b, 0)
}

// AppendBuffer appends a buffer, or null for nil.
func AppendBuffer(b, v []byte) []byte {
	if v == nil {
		return AppendInt(b, -1)
	}
	return append(AppendInt(b, len(v)), v...)
}

// AppendString appends a string.
func AppendString(b []byte, s string) []byte { return append(AppendInt(b, len(s)), s...) }

// AppendStrings appends a list of strings.
func AppendStrings(b []byte, list []string) []byte {
	b = AppendInt(b, len(list))
	for _, s := range list {
		b = AppendString(b, s)
	}
	return b
}

// AppendACL appends an ACL.
func AppendACL(b []byte, list []op.ACL) []byte {
	b = AppendInt(b, len(list))
	for _, a := range list {
		b = AppendString(AppendString(AppendInt(b, int32(a.Perms)), a.Scheme), a.ID)
	}
	return b
}

// AppendStat appends the stat of a response.
func AppendStat(b []byte, s *op.Stat) []byte {
	b = AppendLong(AppendLong(AppendLong(AppendLong(b, s.Czxid), s.Mzxid), s.Ctime), s.Mtime)
	b = AppendLong(AppendInt(AppendInt(AppendInt(b, s.Version), s.Cversion), s.Aversion), s.EphemeralOwner)
	return AppendLong(AppendInt(AppendInt(b, s.DataLength), s.NumChildren), s.Pzxid)
}

// BeginFrame appends space for the length that precedes every message on the wire. Pass the length of b before the call to
// EndFrame.
func BeginFrame(b []byte) []byte { return AppendInt(b, 0) }

// EndFrame writes the length of the frame that begins at start, and ends with b.
func EndFrame(b []byte, start int) []byte {
	binary.BigEndian.PutUint32(b[start:], uint32(len(b)-start-4))
	return b
}
