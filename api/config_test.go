package api

import (
	"fmt"
	"strings"
	"testing"
)

// TestConfigETag: each direct write of a value changes the configuration's ETag, for caches and for conditions.
func TestConfigETag(t *testing.T) {
	f := newFixture(t)
	const target = "/v1/config/shop"
	tag := f.must("PUT", target, `{"values":{"a":"1","b":"1"}}`).Header.Get("Etag")
	for _, write := range [][2]string{{"PUT", "a"}, {"PUT", "new"}, {"DELETE", "b"}, {"PUT", "a/child"}} {
		if r := f.send("GET", target, "", "If-None-Match: "+tag); r.StatusCode != 304 {
			t.Errorf("before %v, the current ETag gets %d; want 304", write, r.StatusCode)
		}
		f.must(write[0], "/v1/nodes/config/shop/"+write[1], "")
		read := f.send("GET", target, "", "If-None-Match: "+tag)
		change := f.send("PUT", target, `{"values":{}}`, "If-Match: "+tag)
		if read.StatusCode != 200 || change.StatusCode != 412 {
			t.Fatalf("after %v, the old ETag gets %d and %d; want 200 and 412", write, read.StatusCode, change.StatusCode)
		}
		tag = read.Header.Get("Etag")
	}
	for range 3 { // only the first one makes a version
		tag = f.must("PUT", target, `{"values":{"c":"1"}}`, "If-Match: "+tag).Header.Get("Etag")
	}
}

// TestRollbackRepeated: a repetition gets the first response, although the previous version is now another one, or the
// rollback has deleted the version that it restored.
func TestRollbackRepeated(t *testing.T) {
	f := newFixture(t)
	for n := range 100 {
		f.must("PUT", "/v1/config/shop", fmt.Sprintf(`{"values":{"n":"%d"}}`, n))
	}
	for i, test := range [][2]string{{`{"version":1}`, `"rolled_back_to":1,`}, {`{}`, `"rolled_back_to":100,`}} {
		key := fmt.Sprint("Idempotency-Key: k", i)
		first := f.must("POST", "/v1/config/shop/rollback", test[0], key)
		again := f.send("POST", "/v1/config/shop/rollback", test[0], key)
		if !strings.Contains(string(first.body), test[1]) || string(again.body) != string(first.body) {
			t.Errorf("%s gets %s, and then %s; want %s twice", test[0], first.body, again.body, test[1])
		}
	}
}
