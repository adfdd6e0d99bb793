package spec

import (
	"strconv"
	"strings"

	"github.com/coord-kv/coord/op"
)

// Format is a media type of a response. If a URL has several, each has its own ETags: a cache could otherwise return the wrong
// one. A write accepts any of them as its condition, because they change together.
type Format string

// The formats.
const (
	JSON Format = "application/json"
	Raw  Format = "application/octet-stream"
	Env  Format = "text/x-env"
	YAML Format = "application/yaml"
)

// etagSuffixes are the ends of the ETags of each format.
var etagSuffixes = map[Format]string{Raw: "-raw", Env: "-env", YAML: "-yaml"}

// ETag returns the ETag of a resource in that format, with its quotes.
func (f Format) ETag(s *op.Stat) string {
	b := s.AppendETag(append(make([]byte, 0, 40), '"'))
	return string(append(append(b, etagSuffixes[f]...), '"'))
}

// ParseETag reads an ETag without its quotes as a condition.
func ParseETag(s string) (op.Cond, bool) {
	for _, suffix := range etagSuffixes {
		s = strings.TrimSuffix(s, suffix)
	}
	mzxid, version, ok := strings.Cut(s, ".")
	z, err := strconv.ParseUint(mzxid, 10, 63)
	v, err2 := strconv.ParseInt(version, 10, 32)
	c := op.Cond{Version: int32(v), Mzxid: op.Zxid(z)}
	return c, ok && err == nil && err2 == nil && (&op.Stat{Mzxid: c.Mzxid, Version: c.Version}).ETag() == s
}
