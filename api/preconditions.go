package api

import (
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/coord-kv/coord/api/bind"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/op"
)

// Conditional requests: RFC 9110, 13.

func (c *call) setETag(s *op.Stat, f spec.Format) { c.setHeader("Etag", f.ETag(s)) }

// condition returns the condition that If-Match or ?version sets for the node at path, and whether either was sent.
func (c *call) condition(path string, v spec.IfVersion) (op.Cond, bool) {
	tags, hasVersion := strings.Join(c.r.Header["If-Match"], ","), v.Version != nil
	switch {
	case tags != "" && hasVersion:
		c.q.Faults.Add("version", "can't be given together with If-Match, which has it")
	case tags != "":
		return c.ifMatch(path, tags), true
	case len(c.r.Header["If-Match"]) > 0 && !hasVersion && c.header("If-None-Match") == "":
		c.q.Faults.Add("If-Match", bind.EmptyGuard)
	}
	return op.Cond{Version: v.Expected()}, hasVersion
}

// never is a condition that no node meets: it takes more than one zxid to reach that version.
var never = op.Cond{Version: math.MaxInt32, Mzxid: 1}

// ifMatch converts If-Match into a condition. The state machine compares only one version, so from several ETags ifMatch chooses
// the one that the node has now. Weak ETags, and ETags that aren't from coord, match nothing.
func (c *call) ifMatch(path, list string) op.Cond {
	if strings.TrimSpace(list) == "*" {
		return op.Always
	}
	tags, ok := bind.EntityTags(list)
	if !ok {
		c.q.Faults.Add("If-Match", `must be * or ETags as answers had them, such as "4294967311.0" with its quotes`)
		return never
	}
	var conds []op.Cond
	for _, tag := range tags {
		if strings.HasPrefix(tag, "W/") {
			c.weakTag = true
		} else if cond, ok := spec.ParseETag(tag[1 : len(tag)-1]); ok {
			conds = append(conds, cond)
		}
	}
	if len(conds) == 0 {
		return never
	}
	if len(conds) > 1 {
		if v, _, err := c.viewAt(op.ReadOptions{}); err == nil {
			now := v.Read(&op.Get{Path: path}, c.who.Auth).Stat
			for _, cond := range conds {
				if now != nil && cond.Mzxid == now.Mzxid && cond.Version == now.Version {
					return cond
				}
			}
		}
	}
	return conds[0]
}

// weakTagHint is the hint if a condition failed because of a weak ETag.
const weakTagHint = "If-Match has a weak ETag (W/), which never matches. A proxy that compresses answers makes them weak: " +
	"switch that off, or send the etag of the response's body."

// refuseConditions refuses HTTP conditions on a write that doesn't check them. If the server ignored them, the write could do
// what the client wanted to prevent. If-Unmodified-Since has no meaning next to If-Match (RFC 9110, 13.1.4).
func (c *call) refuseConditions() {
	takes := slices.Contains(c.route.spec.Headers.Request, "ifTag")
	for _, name := range [...]string{"If-Match", "If-None-Match", "If-Unmodified-Since"} {
		tested := takes && (name != "If-Unmodified-Since" || len(c.r.Header["If-Match"]) > 0)
		if len(c.r.Header[name]) > 0 && !tested {
			c.q.Faults.Add(name, "can't be a condition of this request; a transaction can check any node")
		}
	}
}

// createOnly reports whether If-None-Match: * was sent.
func (c *call) createOnly() bool {
	tag := c.header("If-None-Match")
	if tag != "" && tag != "*" {
		c.q.Faults.Add("If-None-Match", "must be * with this method: the node must not exist")
	}
	return tag == "*"
}

// testRead checks the conditions of a read against the node that was read. done reports that it has answered with 304:
// If-None-Match has the ETag of the response, so the client has the response already. This comparison ignores whether the ETag is
// weak, because a proxy may have made it weak.
func (c *call) testRead(s *op.Stat, f spec.Format) (done bool, err error) {
	if len(c.r.Header["If-Match"])+len(c.r.Header["If-None-Match"]) == 0 {
		return false, nil
	}
	etag := f.ETag(s)
	if list := strings.Join(c.r.Header["If-Match"], ","); list != "" && strings.TrimSpace(list) != "*" {
		if tags, _ := bind.EntityTags(list); !slices.Contains(tags, etag) {
			return false, &op.Error{Code: op.BadVersion, Path: c.arg, Stat: s}
		}
	}
	list := strings.Join(c.r.Header["If-None-Match"], ",")
	tags, _ := bind.EntityTags(list)
	same := func(tag string) bool { return strings.TrimPrefix(tag, "W/") == etag }
	if strings.TrimSpace(list) != "*" && !slices.ContainsFunc(tags, same) {
		return false, nil
	}
	c.replied = true
	c.w.WriteHeader(http.StatusNotModified)
	return true, nil
}
