package bind

import (
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/protocol/acltext"
	"github.com/coord-kv/coord/op"
)

// FuzzHeaders gives the small parsers of headers and parameters anything. What they accept means what it says.
func FuzzHeaders(f *testing.F) {
	for _, s := range []string{
		"linearizable", "bounded; max=500ms", "bounded;max=9e99h", `4294967311.0`, "1.-2", "1.0-raw", "text/*;q=0.5, */*", "nightly=41", "term:/a=1", "%41=1,b=2",
		"wait=30", "respond-async, wait=10", "world:anyone:r", "ip:::1:cdrwa", "digest:ann:hash=:rw",
	} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if level, age, why := ParseConsistency(s); why == "" && (level == op.Bounded) != (age > 0) {
			t.Errorf("%q is %s of %s", s, level, age)
		}
		if c, ok := spec.ParseETag(s); ok && !strings.HasPrefix(s, (&op.Stat{Mzxid: c.Mzxid, Version: c.Version}).ETag()) {
			t.Errorf("%q is read as %+v", s, c)
		}
		if w := acceptWeight([]string{s}, spec.JSON); w < 0 || w > 1 {
			t.Errorf("%q has the weight %g", s, w)
		}
		if check, why := ParseFence(s); why == "" {
			checkFence(t, s, check)
		}
		if wait, ok := PreferredWait([]string{s}); ok && wait < 0 {
			t.Errorf("%q waits %s", s, wait)
		}
		if a, ok := acltext.Split(s); ok && (strings.Contains(a.Scheme, ":") || a.Perms&^op.AllPerm != 0) {
			t.Errorf("%q is %+v", s, a)
		}
		if hash, ok := HashSecret(s); ok && hash == (op.Hash{}) {
			t.Errorf("%q has no hash", s)
		}
	})
}

func checkFence(t *testing.T, s string, check op.Op) {
	var dir string
	var token op.Zxid
	switch x := check.(type) {
	case *op.Holder:
		dir, token = x.Dir, x.Token
	case *op.Term:
		dir, token = x.Dir, x.Token
	}
	if op.CheckPath(dir) != nil || token == 0 {
		t.Errorf("%q asks for %q, %d", s, dir, token)
	}
}
