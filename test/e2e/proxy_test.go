package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// TestProxies runs the configurations of the manual with the real programs, and the usual ones that decode URLs. Behind each, a lock
// has one holder, and a request is about the name that was sent, whatever that is.
func TestProxies(t *testing.T) {
	testenv.Long(t)
	const keeps = "proxy_pass http://coord$coord_uri;"
	for _, test := range []struct {
		name, program string
		changes       []string
		decodes       bool
		refuses       string // the characters that this proxy can't pass on
	}{
		{name: "nginx", program: "nginx"},
		{name: "haproxy", program: "haproxy"},
		{name: "nginx that decodes", program: "nginx", changes: []string{keeps, "proxy_pass http://coord/;"}, decodes: true},
		{name: "nginx with a capture", program: "nginx", decodes: true, refuses: " %?", changes: []string{
			"location /coord/ {", "location ~ ^/coord/(.*)$ {", keeps, "proxy_pass http://coord/$1$is_args$args;",
		}},
		{name: "haproxy that decodes", program: "haproxy", decodes: true, refuses: " %?", changes: []string{
			"    option httpchk", "    http-request set-path %[path,url_dec]\n    option httpchk",
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			needProxy(t, test.program)
			t.Parallel()
			c := startCluster(t, 1)
			direct := c.members[0]
			addr := startPlainProxy(t, test.program, direct.http, test.changes...).addr
			proxy := &process{name: test.name, http: addr + proxyPrefix}
			endpoint := "--endpoints=http://" + proxy.http

			tryNames(t, "http://"+proxy.http, test.refuses)
			for _, name := range []string{"/billing", "/a/renew", "%2F", `a\b`, "a;b", "a b+c?d#é"} {
				if strings.ContainsAny(name, test.refuses) {
					continue
				}
				lock := "/v1/locks/" + url.PathEscape(name) + "?wait=0s&ttl=1h"
				direct.must(t, "POST", lock, "", nil)
				if out, err := c.output(nil, "locks", "acquire", endpoint, "--ttl=1h", "--", name); err == nil || !strings.Contains(err.Error(), "lock_held") {
					t.Errorf("locks acquire %q: %s, %v; want lock_held", name, out, err)
				}
				if test.decodes {
					continue
				}
				if _, text, _ := proxy.do(t.Context(), "POST", lock, "", nil); !strings.Contains(text, `"code":"lock_held"`) {
					t.Errorf("POST %s: %s; want lock_held", lock, text)
				}
			}
			c.command("lock", "/billing", endpoint, "--try", "--", "true").says(124) // over WebSocket

			long := "/v1/nodes/" + strings.Repeat("n", map[string]int{"nginx": 65_534, "haproxy": 8000}[test.program])
			proxy.must(t, "PUT", long, strings.Repeat("x", 1<<20), nil)
			if text, _ := proxy.must(t, "GET", long+"?raw", "", nil); len(text) != 1<<20 {
				t.Errorf("GET of a long path: %d bytes; want 1 MiB", len(text))
			}
		})
	}
}

// tryNames puts each character at each position of a name. The member must say that exactly this node or lock doesn't exist.
// A request may be refused only if the name has one of the given characters.
func tryNames(t *testing.T, endpoint, refuses string) {
	client := orPanic(coord.New(coord.WithEndpoints(endpoint)))
	defer client.Close()
	parts := []string{"é", "\u00a0", "\u202e", "語", "%2F", "%2e", "%41", "..", `\\`, "?recursive"}
	for c := ' '; c <= '~'; c++ {
		if c != '/' {
			parts = append(parts, string(c))
		}
	}
	for _, part := range parts {
		for _, name := range []string{part, part + "x", "x" + part + "y", "x" + part} {
			if op.CheckPath("/"+name) != nil {
				continue
			}
			for path, node := range map[string]string{
				spec.ReadNode.URL("/" + name):        "/" + name,
				spec.ReadNode.URL("/" + name + "/z"): "/" + name + "/z",
				spec.ReadLock.URL(name):              "/locks/" + name,
			} {
				_, err := client.Do(t.Context(), &coord.Request{Method: "GET", Path: path})
				e, ok := errors.AsType[*coord.Error](err)
				switch {
				case !ok:
					t.Errorf("GET %s: %v; want that it doesn't exist", path, err)
				case e.Code == op.NoNode || e.Code == op.NoLock:
					if e.Path != node {
						t.Errorf("GET %s was about %q: %v", path, e.Path, err)
					}
				case !strings.ContainsAny(name, refuses):
					t.Errorf("GET %s was refused: %v", path, err)
				case !strings.Contains(e.Detail, "a proxy"):
					t.Errorf("GET %s: %v; want that the refusal names the proxy", path, err)
				}
			}
		}
	}
}

// TestProxiesCarryPolls: behind the configurations of the manual, more long polls can wait than
// nginx's defaults allow, and a poll ends at the member when its client hangs up.
func TestProxiesCarryPolls(t *testing.T) {
	testenv.Long(t)
	const polls = 300
	for _, program := range []string{"nginx", "haproxy"} {
		t.Run(program, func(t *testing.T) {
			needProxy(t, program)
			t.Parallel()
			direct := startCluster(t, 1).members[0]
			proxy := &process{name: program, http: startPlainProxy(t, program, direct.http).addr + proxyPrefix}

			waiting := func(n int) {
				serves(t, direct.http, "/metrics", fmt.Sprintf("coord_capacity_used{resource=\"polls\"} %d\n", n))
			}
			ctx, hangUp := context.WithCancel(t.Context())
			go proxy.do(ctx, "GET", "/v1/watch/app?wait=5m", "", nil)
			waiting(1)
			hangUp()
			waiting(0)

			responses := make(chan string, polls)
			for range polls {
				go func() {
					_, text, _ := proxy.do(t.Context(), "GET", "/v1/watch/app?wait=5m", "", nil)
					responses <- text
				}()
			}
			waiting(polls)

			proxy.must(t, "PUT", "/v1/nodes/app", "", nil)
			for range polls {
				if text := <-responses; !strings.Contains(text, `"created"`) {
					t.Fatalf("a poll got %q; want the event", text)
				}
			}
		})
	}
}
