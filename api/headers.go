package api

import (
	"crypto/sha256"
	"encoding/binary"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/api/bind"
	"github.com/coord-kv/coord/internal/base/suggest"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/protocol/opjson"
	"github.com/coord-kv/coord/op"
)

// header returns the value of a header that may be sent only once, or "".
func (c *call) header(name string) string {
	v := c.r.Header[name]
	switch len(v) {
	case 0:
		return ""
	case 1:
		return strings.TrimSpace(v[0])
	}
	c.q.Faults.Add(name, "is sent more than once")
	return v[0]
}

// ownHeaders are the request headers that coord defines.
var ownHeaders = []string{
	"Coord-Consistency", "Coord-Min-Zxid", "Coord-Session", "Coord-Session-Secret", "Coord-Fencing-Token",
}

// checkHeaders refuses unknown headers that begin with Coord-. A misspelt Coord-Fencing-Token would protect nothing. For the
// same reason, it refuses each guard of a write that the route doesn't list in its Headers.
func (c *call) checkHeaders() {
	for name := range c.r.Header {
		if strings.HasPrefix(name, "Coord-") && !slices.Contains(ownHeaders, name) {
			reason := "there is no such header in requests"
			if meant := suggest.Nearest(name, ownHeaders); meant != "" {
				reason += "; did you mean " + meant + "?"
			}
			c.q.Faults.Unknown(name, "%s", reason)
		}
	}
	r := c.route.spec
	if r.Method == http.MethodGet || c.route.has(ignoresWriteHeaders) {
		return
	}
	switch {
	case r.Headers.HasKey() || c.route.has(ignoresKey):
	case r.Headers.Repeatable:
		c.refuseKey(keyNeedless)
	default:
		c.refuseKey(keyUnusable)
	}
	if !slices.Contains(r.Headers.Request, "fencingToken") {
		c.refuseFence("has no effect on this request")
	}
	c.refuseConditions()
}

// Why a request can't have an Idempotency-Key.
const (
	keyNeedless = "has no effect here: this request can be repeated without it"
	keyUnusable = "can't be used here; to repeat this request safely, send it in your own session, and check first what the session has"
)

func (c *call) refuseKey(why string) {
	if c.header("Idempotency-Key") != "" {
		c.q.Faults.Add("Idempotency-Key", "%s", why)
	}
}

func (c *call) refuseFence(why string) {
	if len(c.r.Header["Coord-Fencing-Token"]) > 0 {
		c.q.Faults.Add("Coord-Fencing-Token", "%s", why)
	}
}

// readOptions returns how fresh the state must be for the caller: Coord-Consistency or ?consistency=, and Coord-Min-Zxid.
//
// A sequential read must not be older than what the caller has seen. HTTP clients send the zxid of that in Coord-Min-Zxid.
// Without this header the read is linearizable, which is stronger, and the response says so.
func (c *call) readOptions() op.ReadOptions {
	var o op.ReadOptions
	if s := c.header("Coord-Min-Zxid"); s != "" && o.MinZxid.UnmarshalText([]byte(s)) != nil {
		c.q.Faults.Add("Coord-Min-Zxid", "must be a zxid: a decimal number")
	}
	o.Level, o.Max = c.consistency()
	if o.Level == op.Sequential && o.MinZxid == 0 {
		o.Level = op.Linearizable
	}
	return o
}

func (c *call) consistency() (op.Level, time.Duration) {
	from, s := "Coord-Consistency", c.header("Coord-Consistency")
	if c.q.Has("consistency") {
		if s != "" {
			c.q.Faults.Add("consistency", "is given both as a header and in the query")
		}
		from, s = "consistency", c.q.Text("consistency")
		if age, ok := c.q.Take("max"); ok {
			s += "; max=" + age
		}
	}
	if s == "" {
		return op.Linearizable, 0
	}
	level, age, why := bind.ParseConsistency(s)
	if why == bind.NoLevel && from == "consistency" {
		why = noLevelInQuery
	}
	if why != "" {
		c.q.Faults.Add(from, "%s", why)
	}
	return level, age
}

const (
	noLevelInQuery = "must be " + bind.Models + ", as in consistency=bounded&max=500ms"
)

// Fencing.

// fence returns the checks that Coord-Fencing-Token asks for. Its elements are separated by commas, or sent in several headers.
// An element is name=token for the exclusive lock in the directory /locks/name, or term:name=token for the election in
// /elections/name. A name that begins with a slash is the directory itself. Names may be percent-encoded.
func (c *call) fence() []op.Op {
	var checks []op.Op
	for _, line := range c.r.Header["Coord-Fencing-Token"] {
		for s := range strings.SplitSeq(line, ",") {
			check, why := bind.ParseFence(strings.TrimSpace(s))
			if why != "" {
				c.q.Faults.Add("Coord-Fencing-Token", "%s", why)
				return nil
			}
			checks = append(checks, check)
		}
	}
	return checks
}

// Idempotency.

// key returns the Idempotency-Key of the request, or nil. The key belongs to the session of the request, or without one to the
// caller's identity. Callers without a session and an identity share their keys. The hash covers everything that determines what
// the request does.
func (c *call) key(session op.SessionID) *op.Key {
	s := c.header("Idempotency-Key")
	if len(c.r.Header["Idempotency-Key"]) == 0 || !c.route.spec.Headers.HasKey() {
		return nil
	}
	if s == "" {
		c.q.Faults.Add("Idempotency-Key", bind.EmptyGuard)
		return nil
	}
	if len(s) > bind.MaxKeyBytes || strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r >= 0x7f }) {
		c.q.Faults.Add("Idempotency-Key", "must be 1 to %d visible ASCII characters", bind.MaxKeyBytes)
		return nil
	}
	return &op.Key{Principal: frontend.Principal(session, c.who.Auth), Key: s, Hash: c.requestHash()}
}

// setKeyed records whether the request has a key, and sets the header that says how long the key is kept.
func (c *call) setKeyed(key *op.Key) {
	c.keyed = key != nil
	if c.keyed {
		c.setHeader("Coord-Idempotency-Window", strconv.FormatInt(int64(c.keyWindow/time.Second), 10))
	}
}

func (c *call) requestHash() (h [16]byte) {
	sum := sha256.New()
	part := func(s string) {
		sum.Write(binary.AppendUvarint(nil, uint64(len(s))))
		sum.Write([]byte(s))
	}
	part(c.r.Method)
	part(c.keyedPath())
	part(c.r.URL.RawQuery)
	part(strings.Join(c.r.Header["If-Match"], ","))
	part(strings.Join(c.r.Header["If-None-Match"], ","))
	part("") // stored hashes have this in place of the fencing token, so the next holder can retry
	part(string(c.body))
	copy(h[:], sum.Sum(nil))
	return h
}

// keyedPath returns the path as coord's own clients write it, because a retry may arrive through a proxy that encodes it in another way.
func (c *call) keyedPath() string {
	r := c.route.spec
	return r.URL(strings.SplitN(c.arg, "/", strings.Count(r.Path, "{"))...)
}

// Answer headers.

// setHeader sets a header, whose name must be in canonical form. A response has about six headers, so their values are stored in
// an array of the call, which saves allocations.
func (c *call) setHeader(name, value string) {
	if c.ownValues == len(c.values) {
		c.w.Header()[name] = []string{value}
		return
	}
	at := c.ownValues
	c.ownValues++
	c.values[at] = value
	c.w.Header()[name] = c.values[at : at+1 : at+1]
}

func (c *call) setZxid(z op.Zxid) {
	c.setHeader("Coord-Zxid", strconv.FormatUint(uint64(z), 10))
	if next, ok := bind.NextPosition(c.r, z); ok {
		c.setHeader("Coord-Min-Zxid", strconv.FormatUint(uint64(next), 10))
	}
}

// setFreshness sets the headers that show how fresh the response is.
func (c *call) setFreshness(info op.ReadInfo) {
	c.weak = info.Level != op.Linearizable
	c.setHeader("Coord-Consistency", info.Level.String())
	if info.Staleness >= 0 {
		c.setHeader("Coord-Staleness", opjson.Seconds(info.Staleness))
	}
	c.setZxid(info.Zxid)
}
