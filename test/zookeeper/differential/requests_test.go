package differential

import "github.com/coord-kv/coord/internal/protocol/jute"

// What scripts and random requests are made of.

const anyVersion, anyWatch = -1, 3

var open = []entry{{31, "world", "anyone"}}

var users = []string{"ann:secret", "bob:secret", "ann:other", "no colon", "a:b:c", "é:ü"}

var validACLs = [][]entry{
	{{1, "world", "anyone"}},
	{{30, "world", "anyone"}},
	{{13, "world", "anyone"}},
	{{16, "world", "anyone"}},
	{{0, "world", "anyone"}},
	{{31, "auth", ""}},
	{{31, "auth", "ignored"}, {1, "world", "anyone"}},
	{{31, "auth", ""}, {31, "digest", digest(users[0])}},
	{{31, "digest", digest(users[0])}},
	{{31, "digest", digest(users[1])}, {5, "world", "anyone"}},
	{{15, "digest", digest(users[0])}, {17, "digest", digest(users[1])}},
	{{3, "world", "anyone"}, {3, "world", "anyone"}, {28, "world", "anyone"}},
	{{31, "ip", "127.0.0.1"}},
	{{23, "ip", "127.9.9.9/8"}},
	{{31, "ip", "10.0.0.0/8"}, {4, "ip", "0.0.0.0/0"}},
	{{31, "sasl", "ann"}, {1, "world", "anyone"}},
}

var oddACLs = [][]entry{
	nil,
	{},
	{{31, "world", "someone"}},
	{{31, "World", "anyone"}},
	{{31, "nothing", "x"}},
	{{31, "", ""}},
	{{31, "super", ""}},
	{{31, null, "anyone"}},
	{{31, "auth", null}},
	{{31, "digest", "ann"}},
	{{31, "digest", "ann:"}},
	{{31, "digest", ":x"}},
	{{31, "digest", "ann:not a hash"}},
	{{31, "digest", "a:b:c"}},
	{{31, "digest", "a:b:"}},
	{{31, "ip", "localhost"}},
	{{31, "ip", "127.0.0"}},
	{{31, "ip", "127.0.0.256"}},
	{{31, "ip", "127.0.0.1/33"}},
	{{31, "ip", "127.0.0.1/"}},
	{{31, "world", "anyone"}, {31, "nothing", "x"}},
}

// oddPaths assume that /a may exist, and that /none doesn't.
var oddPaths = []string{
	"", "/", "a", "a/b", "//", "//a", "/a/", "/a//b", "/.", "/..", "/a/.", "/a/..", "/a/./b", "/a/../b", "/none/", "/none/.", "/none/b",
	"/a/...", "/a/.b", "/a/ ", " ", " /", "/a/\x00", "/\x00/b", "/a/\x01", "/none/\x01", "/a/\x7f", "/a/\u009f", "/a/\u00a0", "/a/\ud7ff",
	"/a/\ue000", "/a/\uf900", "/a/\uffef", "/a/\ufff0", "/a/😀", "/a/\xff", "/a/%2F?#",
}

func create(path string, mode jute.CreateMode) request {
	r := request{Op: jute.OpCreate, Path: path, Data: []byte("new"), ACL: open, Number: int32(mode)}
	if hasTTL(r) {
		r.Op, r.TTL = jute.OpCreateTTL, longTimeout
	} else if mode == jute.Container {
		r.Op = jute.OpCreateContainer
	}
	return r
}

func guardedNode(path string, acl []entry) request {
	return request{Op: jute.OpCreate, Path: path, ACL: acl}
}

func set(path string) request {
	return request{Op: jute.OpSetData, Path: path, Data: []byte("changed"), Number: anyVersion}
}

func setACL(path string, acl []entry) request {
	return request{Op: jute.OpSetACL, Path: path, ACL: acl, Number: anyVersion}
}

func remove(path string) request { return request{Op: jute.OpDelete, Path: path, Number: anyVersion} }

func read(o jute.Opcode, path string) request  { return request{Op: o, Path: path} }
func watch(o jute.Opcode, path string) request { return request{Op: o, Path: path, Watch: true} }

func numbered(o jute.Opcode, path string, n int32) request {
	return request{Op: o, Path: path, Number: n}
}

func addWatch(path string, mode watchMode) request {
	return numbered(jute.OpAddWatch, path, int32(mode-persistent))
}

func multi(ops ...request) request { return request{Op: jute.OpMulti, Ops: ops} }

func auth(credentials string) request {
	return request{Op: jute.OpAuth, Path: "digest", Data: []byte(credentials)}
}

var reads = []jute.Opcode{
	jute.OpExists, jute.OpGetData, jute.OpGetChildren, jute.OpGetChildren2, // with a flag for a watch
	jute.OpGetACL, jute.OpGetAllChildrenNumber, jute.OpGetEphemerals, jute.OpSync,
}
