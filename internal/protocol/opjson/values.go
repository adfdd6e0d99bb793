// Package opjson writes the JSON forms of op's types.
//
// Zxids are strings, because JavaScript loses precision above 2^53. Durations are Go's ("15s"), times are RFC 3339. Bytes are
// "data" if they are text and "data_base64" if not, never both, and null data is null.
//
// The functions append to a buffer: encoding/json takes several times as long, and every read and event needs them.
package opjson

import (
	"encoding/base64"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/coord-kv/coord/op"
)

const hexDigits = "0123456789abcdef"

// AppendString appends s, which must be valid UTF-8, as a JSON string. U+2028 and U+2029 are escaped, because people paste JSON
// into JavaScript.
func AppendString[T string | []byte](b []byte, s T) []byte {
	b = append(b, '"')
	start := 0
	for i := 0; i < len(s); i++ {
		size := escapeSize(s, i)
		if size == 0 {
			continue
		}
		b = append(b, s[start:i]...)
		b = appendEscape(b, s[i], s[i+size-1])
		i += size - 1
		start = i + 1
	}
	b = append(b, s[start:]...)
	return append(b, '"')
}

// escapeSize returns how many bytes the character at i has if it must be escaped, else 0.
func escapeSize[T string | []byte](s T, i int) int {
	switch c := s[i]; {
	case c < ' ', c == '"', c == '\\':
		return 1
	case c == 0xe2 && i+2 < len(s) && s[i+1] == 0x80 && (s[i+2] == 0xa8 || s[i+2] == 0xa9):
		return 3
	}
	return 0
}

// appendEscape appends the escape of a character with that first and last byte.
func appendEscape(b []byte, first, last byte) []byte {
	switch first {
	case '"', '\\':
		return append(b, '\\', first)
	case '\n':
		return append(b, '\\', 'n')
	case '\r':
		return append(b, '\\', 'r')
	case '\t':
		return append(b, '\\', 't')
	case 0xe2:
		return append(b, '\\', 'u', '2', '0', '2', "89"[last&1])
	}
	return append(b, '\\', 'u', '0', '0', hexDigits[first>>4], hexDigits[first&15])
}

// IsText reports whether JSON has these bytes as a string, and not in base64. JSON needs six bytes for most control characters, so
// a large value with many of them isn't text: its response could exceed what a client reads.
func IsText(v []byte) bool {
	if len(v) <= 1<<20 || !utf8.Valid(v) {
		return utf8.Valid(v)
	}
	control := 0
	for _, c := range v {
		if c < ' ' && c != '\n' && c != '\r' && c != '\t' {
			control++
		}
	}
	return control <= len(v)/6
}

// AppendValue appends the member called name, or name_base64, with the bytes v.
func AppendValue(b []byte, name string, v []byte) []byte {
	b = append(append(b, '"'), name...)
	switch {
	case v == nil:
		return append(b, `":null`...)
	case IsText(v):
		return AppendString(append(b, `":`...), v)
	}
	b = append(b, `_base64":"`...)
	return append(base64.StdEncoding.AppendEncode(b, v), '"')
}

// AppendZxid appends a zxid with its name.
func AppendZxid(b []byte, name string, z op.Zxid) []byte {
	b = append(append(append(b, '"'), name...), `":"`...)
	return append(strconv.AppendUint(b, uint64(z), 10), '"')
}

// AppendInt appends a number with its name.
func AppendInt(b []byte, name string, v int64) []byte {
	b = append(append(append(b, '"'), name...), `":`...)
	return strconv.AppendInt(b, v, 10)
}

func appendTime(b []byte, name string, t op.Time) []byte {
	b = append(append(append(b, '"'), name...), `":"`...)
	return append(t.Append(b), '"')
}

// AppendStat appends a stat: ZooKeeper's fields, the kind, and the ETag for a compare-and-set.
func AppendStat(b []byte, s *op.Stat) []byte {
	b = append(b, `{"etag":"`...)
	b = append(s.AppendETag(b), `",`...)
	b = append(AppendZxid(b, "czxid", s.Czxid), ',')
	b = append(AppendZxid(b, "mzxid", s.Mzxid), ',')
	b = append(AppendZxid(b, "pzxid", s.Pzxid), ',')
	b = append(appendTime(b, "ctime", s.Ctime), ',')
	b = append(appendTime(b, "mtime", s.Mtime), ',')
	b = append(AppendInt(b, "version", int64(s.Version)), ',')
	b = append(AppendInt(b, "cversion", int64(s.Cversion)), ',')
	b = append(AppendInt(b, "aversion", int64(s.Aversion)), ',')
	b = appendOwner(b, s.EphemeralOwner)
	b = append(AppendInt(b, "data_length", int64(s.DataLength)), ',')
	b = append(AppendInt(b, "num_children", int64(s.NumChildren)), ',')
	b = append(append(append(b, `"kind":"`...), s.Kind.String()...), '"')
	if s.TTL != 0 {
		b = append(append(append(b, `,"ttl":"`...), s.TTL.String()...), '"')
	}
	return append(b, '}')
}

func appendOwner(b []byte, id op.SessionID) []byte {
	if id == 0 {
		return append(b, `"ephemeral_owner":null,`...)
	}
	return append(append(append(b, `"ephemeral_owner":"`...), id.String()...), `",`...)
}

// appendNode appends a node with its data and stat.
func appendNode(b []byte, n *op.Node) []byte {
	b = AppendString(append(b, `{"path":`...), n.Path)
	if n.Unreadable() {
		b = append(b, `,"unreadable":true`...)
	}
	b = AppendValue(append(b, ','), "data", n.Data)
	return append(AppendStat(append(b, `,"stat":`...), &n.Stat), '}')
}

// AppendEvent appends an event, with the node's data if hasData is true.
func AppendEvent(b []byte, ev *op.Event, data []byte, hasData bool) []byte {
	b = AppendZxid(append(b, '{'), "zxid", ev.Zxid)
	b = AppendString(append(b, `,"type":`...), ev.Type.String())
	b = AppendString(append(b, `,"path":`...), ev.Path)
	b = AppendString(append(b, `,"kind":`...), ev.Kind.String())
	b = AppendInt(append(b, ','), "version", int64(ev.Version))
	if hasData {
		b = AppendValue(append(b, ','), "data", data)
	}
	return append(b, '}')
}

// Seconds formats a duration as decimal seconds, rounded up to the millisecond so that a bound stays one.
func Seconds(d time.Duration) string {
	ms := int64((d + time.Millisecond - 1) / time.Millisecond)
	b := strconv.AppendInt(make([]byte, 0, 24), ms/1000, 10)
	return string(append(b, '.', '0'+byte(ms/100%10), '0'+byte(ms/10%10), '0'+byte(ms%10)))
}
