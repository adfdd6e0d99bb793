package e2e

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// allBytes returns data for a driver with every byte, which is no valid UTF-8.
func allBytes() string {
	data := []rune("b:")
	for b := range rune(256) {
		data = append(data, b)
	}
	return string(data)
}

func libraryNodes(s *stage) {
	c, path := s.client(nil), s.dir+"/a"
	c.do("get", path).is(nil)
	c.do("delete", path).is(false)
	c.try("children", path).fails("no_node").raises("CoordError")

	first := c.do("create", path).is(dict{"path": path, "data": "b:"})
	c.do("get", path).is(first.Value)
	c.try("create", path, "again").fails("node_exists")

	old := named{"if_match": first.text("etag")}
	second := c.do("set", path, allBytes(), old).is(dict{"path": path, "data": allBytes()})
	c.try("set", path, "late", old).fails("bad_version")
	c.try("delete", path, old).fails("bad_version")

	// A condition that is empty or misspelt must not turn into an unconditional write.
	for _, mistake := range []named{{"if_match": nil}, {"if_match": ""}, {"fence": nil}, {"fence": ""}, {"if_mach": "1.0"}} {
		c.try("set", path, "unguarded", mistake).expect("error")
		c.try("delete", path, mistake).expect("error")
	}
	c.do("get", path).is(second.Value)

	current := named{"if_match": second.text("etag")}
	c.do("delete", path, current).is(true)
	c.try("delete", path, current).raises("CoordError")

	c.try("set", path+"/b", "é").fails("no_node")
	c.do("set", path+"/b", "é", named{"parents": true})
	c.do("get", path+"/b").is(dict{"data": "b:\u00c3\u00a9"})
	c.do("create", path+"/c/n-", "x", named{"parents": true, "sequence": true}).is(dict{"path": path + "/c/n-0000000000"})
	c.do("children", path).is([]string{"b", "c"})
	c.try("delete", path).fails("not_empty")
	c.do("delete", path, named{"recursive": true}).is(true)
	c.do("children", s.dir).is([]string{})
}

func libraryTTL(s *stage) {
	c, path := s.client(nil), s.dir+"/a"
	hour := named{"ttl": forever}
	first := c.do("create", path, "1", hour)
	c.try("create", path, "2", hour).fails("node_exists")
	c.try("set", path, "2", hour, named{"if_match": first.text("etag")}).fails("bad_request")
	c.try("set", path, "2", named{"ttl": 60}).fails("node_exists")
	c.do("set", path, "2", hour)
	c.do("set", path, "3")
	c.do("request", "GET", "/v1/nodes"+path).is(dict{"data": "3", "stat": dict{"ttl": "1h0m0s"}})

	c.do("set", s.dir+"/persistent", "1")
	c.try("set", s.dir+"/persistent", "2", hour).fails("node_exists")
	c.try("set", s.dir+"/zero", "1", named{"ttl": 0}).expect("error")

	short := named{"ttl": 0.05}
	c.do("set", s.dir+"/b", "1", short)
	c.do("create", s.dir+"/c-", "1", short, named{"sequence": true})
	s.await("the nodes with a short TTL have expired", func() bool {
		return c.do("children", s.dir).has([]string{"a", "persistent"})
	})
}

// libraryHints makes a newcomer's first mistakes.
func libraryHints(s *stage) {
	c, path := s.client(nil), s.dir+"/no parent/a"
	expect := func(r reply, code, hint string, want bool) {
		s.t.Helper()
		if strings.Contains(r.fails(code).text("hint"), hint) != want {
			s.t.Errorf("%v; want %q in its hint: %t", r, hint, want)
		}
	}

	option, field := "parents=True", `"parents": True`
	if s.language.name == "node" {
		option, field = "{ parents: true }", "add parents: true"
	}
	expect(c.try("set", path, "x"), "no_node", option, true)
	expect(c.try("create", path, "x"), "no_node", option, true)
	expect(c.try("create", path, "x", named{"sequence": true}), "no_node", option, true)
	expect(c.try("set", path, "x", named{"if_match": "1.0"}), "no_node", option, false)
	expect(c.try("txn", []dict{{"op": "create", "path": path}}), "no_node", field, true)
	c.do("txn", []dict{{"op": "create", "path": path, "parents": true}})
	expect(c.try("create", path, "x"), "node_exists", "Use set", true)

	for _, r := range []reply{
		c.try("lock", "a/b", aBlock), c.try("elect", "a/b", aBlock), c.try("work", "a/b", aBlock),
		c.try("once", "a/b", aBlock, hourly), c.try("push", "a/b", "x"), c.try("config", "a/b"),
	} {
		expect(r, "bad_path", "billing-eu", true)
	}
}

// libraryOddNames goes through a proxy, and lets another client confirm the names.
func libraryOddNames(s *stage) {
	c, _ := s.relayed(passAll)
	watch := c.do("watch", s.dir, named{"recursive": true})

	names := []string{"a b", "a+b", "100%", "%2F", "%2e%2e", "a?b=c&d", "a#b", `a\b`, `"';,`, "日本é", "a\u2028b", "...", "__proto__"}
	for _, name := range names {
		path := s.dir + "/" + name
		c.do("set", path, "x").is(dict{"path": path})
		c.do("get", path).is(dict{"path": path, "data": "b:x"})
		watch.do("next").is(dict{"path": path})
		s.operate("GET", "/v1/nodes"+s.dir+"/"+url.PathEscape(name), "")
	}
	for _, path := range []string{s.dir + "/x/../y", s.dir + "/./y", s.dir + "//y"} {
		c.try("set", path, "x").expect("error")
	}
	c.do("children", s.dir).is(slices.Sorted(slices.Values(names)))

	odd := s.name + " 日+%?#=,"
	s.allow("/locks/" + url.PathEscape(odd))
	s.allow("/elections/" + url.PathEscape(odd))
	s.settle()
	for _, verb := range []string{"lock", "elect"} {
		call := c.begin(verb, odd, aBlock)
		grant := call.granted()
		c.do("set", s.dir, "x", named{"fence": grant})
		grant.do("end")
		call.next().expect("result")
	}
}

func libraryPages(s *stage) {
	const largestPage = 10_000
	var names []string
	var ops []dict
	for i := range largestPage + 1 {
		names = append(names, fmt.Sprintf("%05d +&", i))
		ops = append(ops, dict{"op": "create", "path": s.dir + "/" + names[i]})
	}
	for part := range slices.Chunk(ops, 500) {
		s.write("POST", "/v1/txn", string(orPanic(json.Marshal(dict{"ops": part}))))
	}

	s.client(nil).do("children", s.dir).is(names)
}

func libraryTxn(s *stage) {
	c, path := s.client(nil), s.dir+"/a"
	create := dict{"op": "create", "path": path, "data": allBytes()}
	set := dict{"op": "set", "path": path, "data": "text"}
	get := dict{"op": "get", "path": path}
	ifVersion := func(v int) named { return named{"checks": []dict{{"path": path, "version": v}}} }

	c.do("txn", []dict{create, get}).is([]dict{{"path": path}, {"data": allBytes()}})
	c.try("txn", []dict{set}, ifVersion(7)).fails("bad_version")
	c.try("txn", []dict{set, create}).fails("node_exists")
	c.do("txn", []dict{set, get}, ifVersion(0)).is([]dict{{"op": "set"}, {"data": "b:text"}})
}

func libraryUnsetConditions(s *stage) {
	c, unset := s.client(nil), []any{nil}
	if s.language.name == "node" {
		unset = append(unset, "@undefined")
	}

	set := []dict{{"op": "set", "path": s.dir, "data": "unguarded"}}
	for _, value := range unset {
		for _, field := range []string{"version", "absent"} {
			c.try("txn", set, named{"checks": []dict{{"path": s.dir, field: value}}}).raises("TypeError")
		}
		c.try("txn", []dict{{"op": "delete", "path": s.dir, "version": value}}).raises("TypeError")
	}
	c.do("get", s.dir).is(dict{"data": "b:"})
}

func libraryWatch(s *stage) {
	c, path := s.client(nil), s.dir+"/a"
	single := c.do("watch", s.dir)
	all := c.do("watch", s.dir, named{"recursive": true})

	c.do("create", path, allBytes())
	created := all.do("next").is(dict{"type": "created", "path": path, "data": allBytes()})
	c.do("delete", path)
	deleted := all.do("next").is(dict{"type": "deleted", "path": path, "data": nil})
	if created.number("zxid") >= deleted.number("zxid") {
		s.t.Errorf("%v, and then %v; want a higher zxid", created, deleted)
	}

	c.do("set", s.dir, "x")
	changed := dict{"type": "changed", "path": s.dir, "data": "b:x"}
	single.do("next").is(changed)
	all.do("next").is(changed)

	waiting := single.begin("next")
	single.do("close")
	waiting.next().expect("result").is(nil)

	s.force("DELETE", "/v1/rules"+s.dir)
	all.try("next").fails("denied")
}

// libraryWatchGap reveals a subtree, whose earlier events the watch may have skipped.
func libraryWatchGap(s *stage) {
	waiting := s.client(nil).do("watch", s.dir, named{"recursive": true}).begin("next")

	// A member reports that only during a poll.
	s.await("the watch ends", func() bool {
		s.operate("PUT", "/v1/rules"+s.dir+"/hidden", `{"acl":[{"scheme":"user","id":"ops","perms":"r"}]}`)
		s.settle()
		s.allow(s.dir + "/hidden")
		return len(waiting.replies) > 0
	})
	waiting.next().fails("history_gone")
}

// libraryDenied shows that every call passes a refusal on, also those that outlast outages.
func libraryDenied(s *stage) {
	c := s.client(nil)
	for verb, args := range everyCall("foreign") {
		c.try(verb, args...).fails("denied")
	}
}

// everyCall returns arguments for each method of a client.
func everyCall(name string) map[string][]any {
	path := "/" + name
	return map[string][]any{
		"get":       {path},
		"set":       {path, "x"},
		"create":    {path},
		"delete":    {path},
		"children":  {path},
		"txn":       {[]dict{{"op": "create", "path": path}}},
		"watch":     {path},
		"lock":      {name, aBlock},
		"elect":     {name, aBlock},
		"leader":    {name},
		"register":  {name, anInstance},
		"instances": {name},
		"config":    {name},
		"push":      {name, "x"},
		"work":      {name, aBlock},
		"once":      {name, aBlock, hourly},
		"request":   {"GET", "/v1/counters" + path},
	}
}

var anInstance = named{"id": "a", "address": "127.0.0.1", "port": 8080}
