package bind

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
)

// ParseFence reads one element of Coord-Fencing-Token. It returns the check, or why the element is invalid.
func ParseFence(s string) (op.Op, string) {
	at := strings.LastIndexByte(s, '=')
	if at < 0 {
		return nil, "must be name=token, such as nightly=41, or term:name=token for an election"
	}
	var token op.Zxid
	if token.UnmarshalText([]byte(s[at+1:])) != nil || token == 0 {
		return nil, "has a token that is not a positive decimal number"
	}
	name, isTerm := strings.CutPrefix(s[:at], "term:")
	name, err := url.PathUnescape(name)
	if err != nil {
		return nil, "has a name whose percent-encoding is broken"
	}
	base := recipe.LocksDir
	if isTerm {
		base = recipe.ElectionsDir
	}
	dir := spec.Dir(name).In(base)
	if err := op.CheckPath(dir); err != nil {
		return nil, "has a name that can't be a path: " + problem.Detail(err.(*op.Error))
	}
	if isTerm {
		return &op.Term{Dir: dir, Token: token}, ""
	}
	return &op.Holder{Dir: dir, Token: token}, ""
}

// NextPosition returns the Coord-Min-Zxid for the next request of a client whose request r was answered at zxid z. It returns
// false unless r names a consistency model that needs a zxid.
func NextPosition(r *http.Request, z op.Zxid) (op.Zxid, bool) {
	name := ""
	if v := r.Header["Coord-Consistency"]; len(v) > 0 {
		name = v[0]
	} else {
		for pair := range strings.SplitSeq(r.URL.RawQuery, "&") { // URL.Query would take 3 % of a read
			if v, ok := strings.CutPrefix(pair, "consistency="); ok {
				name, _ = url.QueryUnescape(v)
			}
		}
	}
	if name == "" {
		return 0, false
	}
	if level, _, ok := op.CutLevel(name); !ok || level != op.Sequential {
		return 0, false
	}
	var sent op.Zxid // can be higher than z: a repeated write gets the zxid of its first attempt
	if sent.UnmarshalText([]byte(r.Header.Get("Coord-Min-Zxid"))) != nil {
		return z, true
	}
	return max(z, sent), true
}

// PreferredWait returns the wait that Prefer asks for. Preferences that it can't read are ignored, as RFC 7240 requires.
func PreferredWait(lines []string) (time.Duration, bool) {
	for _, line := range lines {
		for pref := range strings.SplitSeq(line, ",") {
			pref, _, _ = strings.Cut(pref, ";") // its parameters
			name, value, _ := strings.Cut(pref, "=")
			n, err := strconv.ParseUint(strings.Trim(strings.TrimSpace(value), `"`), 10, 31)
			if strings.EqualFold(strings.TrimSpace(name), "wait") && err == nil {
				return time.Duration(n) * time.Second, true
			}
		}
	}
	return 0, false
}

// EntityTags splits a list of ETags, which may contain commas. The ETags keep their quotes.
func EntityTags(s string) (tags []string, ok bool) {
	const between = " \t,"
	for s = strings.Trim(s, between); s != ""; s = strings.TrimLeft(s, between) {
		from := len(s) - len(strings.TrimPrefix(s, "W/"))
		if !strings.HasPrefix(s[from:], `"`) {
			return nil, false
		}
		n := strings.IndexByte(s[from+1:], '"')
		if n < 0 {
			return nil, false
		}
		end := from + n + 2
		tags, s = append(tags, s[:end]), strings.TrimLeft(s[end:], " \t")
		if s != "" && s[0] != ',' {
			return nil, false
		}
	}
	return tags, len(tags) > 0
}
