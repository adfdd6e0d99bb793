package differential

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/zookeeper/servers"
)

// TestScripts runs each script on an empty tree, in which clients 0 and 1 have new sessions.
func TestScripts(t *testing.T) {
	t.Parallel()
	p := startPair(t, 1, 0)
	for _, script := range []struct {
		name string
		run  func(*pair)
	}{
		{"initial nodes", initialNodes},
		{"checking watches", checkingWatches},
		{"paths", paths},
		{"modes", modes},
		{"data and versions", dataAndVersions},
		{"ACLs", acls},
		{"auth", authentication},
		{"multi", multis},
		{"triggers", triggers},
		{"hidden events", hiddenEvents},
		{"removing watches", removingWatches},
		{"setWatches", settingWatches},
		{"sessions", sessions},
		{"other opcodes", otherOpcodes},
		{"pipelining", pipelining},
		{"the comparison can fail", tampering},
	} {
		passed := t.Run(script.name, func(t *testing.T) {
			p.t, p.failures = t, 0
			p.connect(0, hello{})
			p.connect(1, hello{short: true})
			script.run(p)
			p.reset()
		})
		p.t = t
		if !passed {
			return // the trees may differ now
		}
	}
	for i, timeout := range []int32{2 * longTimeout, 12_345, -5, 1} { // last, because these sessions expire
		b := batch{client: 10 + i, hello: &hello{timeout: timeout}}
		servers.Until(t, "coord opens the session within its short timeout", func() bool {
			frames := p.frames(b)
			if _, difference := p.compare(b, frames); difference != "" && frames[1][0] != nil {
				t.Error(difference)
			}
			for _, s := range p.sides {
				clear(s.sessions) // only one may have got a session
			}
			return frames[1][0] != nil
		})
	}
	t.Logf("%d requests, %d notifications", p.sent, p.notifications)
}

func initialNodes(p *pair) {
	for _, path := range []string{"/", "/zookeeper", "/zookeeper/quota", "/zookeeper/config"} {
		for _, o := range reads {
			p.send(0, read(o, path))
		}
		p.send(0, create(path, jute.Persistent), remove(path), multi(remove(path)))
	}
	p.send(0, set("/"), read(jute.OpGetData, "/"))
}

func checkingWatches(p *pair) {
	p.onlyWatcher = true
	p.send(0, create("/a", jute.Persistent), watch(jute.OpGetData, "/a"), watch(jute.OpGetChildren, "/"), watch(jute.OpExists, "/none"))
	for _, path := range []string{"/", "/a", "/none", "/other"} {
		for kind := range int32(4) {
			p.send(0, numbered(jute.OpCheckWatches, path, kind))
		}
	}
	p.onlyWatcher = false
}

func paths(p *pair) {
	p.send(1, addWatch("/", recursive))
	for _, path := range append([]string{null}, oddPaths...) {
		p.send(0, create("/a", jute.Persistent))
		for _, r := range []request{
			create(path, jute.Persistent), create(path, jute.EphemeralSequential), guardedNode(path, nil), set(path), setACL(path, open),
			setACL(path, nil), multi(numbered(jute.OpCheck, path, 0)), multi(set("/a"), remove(path)), remove(path),
			{Op: jute.OpMultiRead, Ops: []request{read(jute.OpGetData, path), read(jute.OpGetChildren, path)}},
		} {
			p.send(0, r)
		}
		for _, o := range reads {
			p.send(0, watch(o, path))
		}
		if path != null {
			p.send(0, numbered(jute.OpCheckWatches, path, anyWatch), numbered(jute.OpRemoveWatches, path, anyWatch))
			p.send(1, addWatch(path, recursive))
		}
	}
}

func modes(p *pair) {
	n := 0
	for _, o := range []jute.Opcode{jute.OpCreate, jute.OpCreate2, jute.OpCreateContainer, jute.OpCreateTTL} {
		for mode := int32(-1); mode < 9; mode++ {
			for _, ttl := range []int64{longTimeout, 1<<40 - 1, 1 << 40, 0, -1} {
				if o != jute.OpCreateTTL && ttl != 0 {
					continue
				}
				for _, wrap := range []func(request) request{func(r request) request { return r }, func(r request) request { return multi(r) }} {
					n++
					path := fmt.Sprintf("/n%d-", n)
					p.send(0, wrap(request{Op: o, Path: path, ACL: open, Number: mode, TTL: ttl}),
						read(jute.OpGetData, path), create(path+"/child", jute.Ephemeral))
				}
			}
		}
	}
	p.send(0, read(jute.OpGetEphemerals, "/"), read(jute.OpGetEphemerals, "/n1"))
}

func dataAndVersions(p *pair) {
	for i, data := range [][]byte{nil, {}, {0, 255}, bytes.Repeat([]byte("large"), 200_000)} {
		path := fmt.Sprint("/n", i)
		p.send(0, request{Op: jute.OpCreate2, Path: path, Data: data, ACL: open}, read(jute.OpGetData, path), set(path),
			request{Op: jute.OpSetData, Path: path, Data: data, Number: 1}, read(jute.OpGetData, path))
	}
	for _, version := range []int32{-2, 1, 1<<31 - 1, -1 << 31, 0, -1} {
		p.send(0, create("/a", jute.Persistent), create("/a/b", jute.Persistent), multi(numbered(jute.OpCheck, "/a", version)),
			numbered(jute.OpDelete, "/a", version), request{Op: jute.OpSetACL, Path: "/a", ACL: open, Number: version},
			numbered(jute.OpSetData, "/a", version), numbered(jute.OpDelete, "/a/b", version),
			create("/a/", jute.PersistentSequential), read(jute.OpGetChildren2, "/a"))
	}
	p.send(0, request{Op: jute.OpGetData, Path: "/a", Extra: []byte("more")}, request{Op: jute.OpDelete, Path: "/n0", Number: 2, Extra: []byte("more")})
}

func acls(p *pair) {
	p.send(1, auth(users[0]), auth(users[1]))
	for i, acl := range slices.Concat(validACLs, oddACLs) {
		for client := range 2 {
			path := fmt.Sprintf("/n%d-%d", i, client)
			p.send(client, guardedNode(path, acl))
			p.send(client, guardedNode("/none/x", acl), setACL("/none", acl), multi(guardedNode(path+"-multi", acl)))
			for user := range 2 {
				for _, o := range reads {
					p.send(user, read(o, path))
				}
				p.send(user, set(path), create(path+"/child", jute.Persistent), read(jute.OpGetData, path+"/child"), remove(path+"/child"),
					multi(numbered(jute.OpCheck, path, anyVersion)), setACL(path, acl))
			}
		}
	}
	for _, dir := range []string{"/config", "/locks", "/services"} { // coord's own recipes let an ACL cover the nodes below
		p.send(1, create(dir, jute.Persistent), guardedNode(dir+"/x", validACLs[5]), create(dir+"/x/open", jute.Persistent), create(dir+"/x/open/y", jute.Persistent))
		p.send(0, read(jute.OpGetData, dir+"/x/open"), read(jute.OpGetACL, dir+"/x/open"), remove(dir+"/x/open/y"))
	}
}

func authentication(p *pair) {
	whoAmI := request{Op: jute.OpWhoAmI}
	for i, r := range []request{
		auth(users[0]), auth("no colon"), auth(""), auth(":"), auth("a:b:c"), auth("é:ü"), {Op: jute.OpAuth, Path: "ip"},
		{Op: jute.OpAuth, Path: "world"}, {Op: jute.OpAuth, Path: "nothing"}, {Op: jute.OpAuth, Path: "sasl"}, {Op: jute.OpAuth, Path: "x509"},
	} {
		path := fmt.Sprint("/n", i)
		p.connect(0, hello{resume: true}, whoAmI) // identities end with their connection
		p.send(0, r, r, whoAmI, guardedNode(path, []entry{{31, "auth", ""}}), read(jute.OpGetACL, path))
	}
	p.connect(0, hello{resume: true})
}

func multis(p *pair) {
	p.send(1, addWatch("/", recursive))
	good := []request{
		create("/a", jute.Persistent), create("/a/s", jute.PersistentSequential), create("/a/s", jute.EphemeralSequential), set("/a"),
		numbered(jute.OpCheck, "/a", 1), create("/c", jute.Container), create("/t", jute.PersistentSequentialWithTTL), remove("/c"),
	}
	for i := range len(good) + 1 {
		p.send(0, multi(slices.Insert(slices.Clone(good), i, remove("/none"))...))
	}
	p.send(0, multi(), multi(good...), multi(good...), multi(request{Op: jute.OpCreate2, Path: "/b", ACL: open}))
	p.send(0, multi(create("/e", jute.Ephemeral), create("/e/child", jute.Persistent)), multi(create("/x", jute.Ephemeral), remove("/x"), create("/x", jute.Persistent)))
	p.send(0, multi(slices.Repeat([]request{set("/a")}, 5000)...), read(jute.OpGetAllChildrenNumber, "/"))
	p.send(0, request{Op: jute.OpMultiRead}, request{Op: jute.OpMultiRead, Ops: []request{
		watch(jute.OpGetData, "/a"), read(jute.OpGetData, "/none"), watch(jute.OpGetChildren, "/"),
	}}, set("/a"), create("/d", jute.Persistent))
	for _, ops := range [][]request{{set("/a"), read(jute.OpGetData, "/a")}, {setACL("/a", open)}, {read(jute.OpExists, "/a")}, {multi()}} {
		p.send(0, multi(ops...))
		p.send(0, request{Op: jute.OpMultiRead, Ops: ops})
	}
}

var allWatches = []func(path string) request{
	func(path string) request { return watch(jute.OpExists, path) },
	func(path string) request { return watch(jute.OpGetData, path) },
	func(path string) request { return watch(jute.OpGetChildren, path) },
	func(path string) request { return addWatch(path, persistent) },
	func(path string) request { return addWatch(path, recursive) },
}

// triggers sets each pair of watches on a node and its parent, before each change. The watcher makes half of the changes itself.
func triggers(p *pair) {
	var all []request
	for _, w := range allWatches {
		all = append(all, w("/a"), w("/a/b"))
	}
	for i, first := range all {
		for _, second := range all[i:] {
			p.connect(1, hello{resume: true, of: 1})
			for n, change := range []request{
				create("/a", jute.Persistent), create("/a/b", jute.Persistent), set("/a/b"), setACL("/a/b", open), set("/a"),
				multi(remove("/a/b"), create("/a/b", jute.Persistent), set("/a/b"), set("/a/b")), multi(remove("/a/b"), remove("/a")),
			} {
				p.send(1, first, second)
				p.send((i+n)%2, change)
			}
		}
	}
}

// hiddenEvents changes nodes that the watcher can't read, or whose parent it can't read.
func hiddenEvents(p *pair) {
	hidden := []entry{{30, "world", "anyone"}}
	for _, w := range allWatches {
		for _, path := range []string{"/a", "/a/b"} {
			p.connect(1, hello{resume: true, of: 1})
			p.send(0, create("/a", jute.Persistent), create("/a/b", jute.Persistent))
			for _, changes := range [][]request{
				{setACL(path, hidden), set("/a"), set("/a/b"), create("/a/c", jute.Persistent), setACL(path, open), set(path), remove("/a/c")},
				{guardedNode("/a/hidden", hidden), remove("/a/hidden")},
				{setACL(path, hidden), multi(remove("/a/b"), remove("/a"), create("/a", jute.Persistent), create("/a/b", jute.Persistent))},
				{remove("/a/b"), remove("/a")},
			} {
				p.send(1, w("/a"), w("/a/b"))
				p.send(0, changes...)
			}
		}
	}
}

func removingWatches(p *pair) {
	p.send(0, create("/a", jute.Persistent))
	for _, w := range allWatches {
		for kind := range int32(7) {
			p.connect(1, hello{resume: true, of: 1}, w("/a"))
			check, unwatch := numbered(jute.OpCheckWatches, "/a", kind), numbered(jute.OpRemoveWatches, "/a", kind)
			p.send(1, check, unwatch, check, unwatch, set("/a"), create("/a/b", jute.Persistent), remove("/a/b"))
		}
	}
	p.send(1, numbered(jute.OpAddWatch, "/b", 2), numbered(jute.OpAddWatch, "/c", -1))
}

func settingWatches(p *pair) {
	for _, o := range []jute.Opcode{jute.OpSetWatches, jute.OpSetWatches2} {
		for kind := range 5 {
			var changes []request
			r := request{Op: o}
			for _, name := range []string{"same", "changed", "deleted", "parent", "again", "hidden", "new", "never"} {
				path := fmt.Sprintf("/%s-%d-%d", name, o, kind)
				r.Watches[kind] = append(r.Watches[kind], path)
				changes = append(changes, create(path, jute.Persistent), set(path), create(path+"/later", jute.Persistent))
			}
			n := r.Watches[kind]
			for _, path := range n[:6] {
				p.send(0, create(path, jute.Persistent))
			}
			p.disconnect(1)
			p.send(0, set(n[1]), remove(n[2]), create(n[3]+"/child", jute.Persistent), remove(n[4]), create(n[4], jute.Persistent),
				set(n[5]), setACL(n[5], validACLs[1]), create(n[6], jute.Persistent))
			p.connect(1, hello{resume: true, of: 1}, auth(users[0]), r)
			p.send(0, changes...)
		}
	}
}

func sessions(p *pair) {
	p.send(0, create("/a", jute.Persistent), create("/a/x", jute.Ephemeral), create("/a/y", jute.Ephemeral), create("/z", jute.Ephemeral))
	p.send(1, addWatch("/", recursive), watch(jute.OpGetChildren, "/a"), read(jute.OpGetEphemerals, "/"))
	p.disconnect(0)
	p.refused(0, hello{resume: true, wrongPassword: true})
	p.refused(0, hello{resume: true, wrongPassword: true, short: true})
	p.refused(0, hello{resume: true, ahead: true})
	p.refused(2, hello{ahead: true})
	p.connect(0, hello{resume: true, timeout: longTimeout / 2, readOnly: true})
	p.connect(2, hello{resume: true, of: 0, short: true}) // takes the session from an open connection
	p.exchange(batch{client: 0})
	p.send(2, read(jute.OpGetEphemerals, "/a"), watch(jute.OpGetData, "/z"), request{Op: jute.OpPing}, request{Op: jute.OpCloseSession})
	p.refused(2, hello{resume: true, of: 2})
}

func otherOpcodes(p *pair) {
	for _, r := range []request{
		{Op: jute.OpReconfig}, {Op: jute.OpPing}, numbered(jute.OpCheck, "/", 0), {Op: 0}, {Op: 10}, {Op: 500},
	} {
		p.send(0, r)
		p.connect(0, hello{resume: true})
	}
	p.exchange(batch{client: 0, requests: []request{{Op: jute.OpSetData, Path: "/", Data: make([]byte, 1<<20)}}}) // too large
	p.connect(0, hello{resume: true})
}

func pipelining(p *pair) {
	requests := []request{create("/a", jute.Persistent)}
	for range 300 {
		requests = append(requests, watch(jute.OpGetData, "/a"), set("/a"), set("/none"), watch(jute.OpGetChildren2, "/a"),
			create("/a/x", jute.Ephemeral), remove("/a/x"), read(jute.OpSync, "/"))
	}
	p.send(0, slices.Insert(requests, 1000, request{Op: jute.OpPing})...)
}

// tampering changes coord's frames. The comparison must find a change of any byte, a missing frame, and another order.
func tampering(p *pair) {
	b := batch{requests: []request{
		watch(jute.OpExists, "/a"), create("/a", jute.Ephemeral), watch(jute.OpGetData, "/a"), multi(set("/a")),
		read(jute.OpGetACL, "/a"), read(jute.OpGetChildren2, "/"),
	}}
	frames := p.frames(b)
	seen := [2]op.Zxid{p.sides[0].clients[0].seen, p.sides[1].clients[0].seen}
	differs := func(changed [][]byte) bool {
		for i, s := range p.sides {
			s.clients[0].seen, s.zxids.highest = seen[i], seen[i]
		}
		_, difference := p.compare(b, [2][][]byte{frames[0], changed})
		return difference != ""
	}
	for i, frame := range frames[1] {
		if !differs(slices.Delete(slices.Clone(frames[1]), i, i+1)) {
			p.t.Errorf("the loss of frame %d isn't found", i)
		}
		if swapped := slices.Clone(frames[1]); i > 0 {
			swapped[i-1], swapped[i] = swapped[i], swapped[i-1]
			if !differs(swapped) {
				p.t.Errorf("frame %d may overtake the one before", i)
			}
		}
		for at := 0; at < len(frame); at++ {
			if isRecent(op.Time(jute.NewReader(frame[at:]).Long())) {
				at += 7
				continue
			}
			changed := slices.Clone(frames[1])
			changed[i] = slices.Clone(frame)
			if frame[at] == 0 {
				changed[i][at] = 0x40
			} else {
				changed[i][at] = 0
			}
			if !differs(changed) {
				p.t.Errorf("a change of byte %d in frame %d isn't found: %x", at, i, frame)
			}
		}
	}
	if differs(frames[1]) {
		p.t.Error("the unchanged frames differ")
	}
}
