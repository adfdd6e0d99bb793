package router

import (
	"errors"
	"net/url"
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/op"
)

var paths = []struct {
	escaped string
	want    string // "" if it is refused
}{
	{"", "/"},
	{"/", "/"},
	{"/a", "/a"},
	{"/a/b.c/d-e_f~g", "/a/b.c/d-e_f~g"},
	{"/a%20b", "/a b"},
	{"/a+b", "/a+b"},
	{"/%61", "/a"},
	{"/a;x=y", "/a;x=y"},
	{"/a%3Fb%23c", "/a?b#c"},
	{"/%25", "/%"},
	{"/%252F", "/%2F"},
	{"/A", "/A"},
	{"/caf%C3%A9", "/café"},
	{"/cafe%CC%81", "/cafe\u0301"}, // another name than the one before: nothing is normalised
	{`/a\b`, `/a\b`},
	{"/...", "/..."},
	{"/zookeeper", "/zookeeper"},
	{"//", ""},
	{"/a/", ""},
	{"//a", ""},
	{"/a//b", ""},
	{"/.", ""},
	{"/./a", ""},
	{"/a/..", ""},
	{"/../a", ""},
	{"/%2e%2e/a", ""},
	{"/%2E/a", ""},
	{"/a%2Fb", "/a/b"}, // as generated clients send a path
	{"/%2fa%2fb", "/a/b"},
	{"/a%2F%2Fb", ""},
	{"/a/%2Fb", ""},
	{"/a%2F", ""},
	{"/%2F%2Fa", ""},
	{"//a%2Fb", ""},
	{"/a%2F..%2Fb", ""},
	{"/%00", ""},
	{"/a%0Ab", ""},
	{"/%7F", ""},
	{"/%C2%80", ""},       // a control character
	{"/%C0%AF", ""},       // an overlong slash
	{"/%FF", ""},          // not UTF-8
	{"/%ED%A0%80", ""},    // half a surrogate pair
	{"/%EF%BF%BE", ""},    // U+FFFE
	{"/%EE%80%80", ""},    // private use
	{"/%F0%9F%98%80", ""}, // beyond U+FFFF, which ZooKeeper's clients can't name
	{"/%", ""},
	{"/%4", ""},
	{"/%zz", ""},
	{"/" + strings.Repeat("a", op.MaxPathBytes), ""},
	{strings.Repeat("/a", op.MaxDepth+1), ""},
	{strings.Repeat("/a", op.MaxDepth), strings.Repeat("/a", op.MaxDepth)},
	{"/" + strings.Repeat("%61", 4000), "/" + strings.Repeat("a", 4000)},
	{strings.Repeat("/%61", 500_000), ""},
}

func TestNodePath(t *testing.T) {
	for _, test := range paths {
		got, err := nodePath(test.escaped)
		switch {
		case test.want == "" && !errors.Is(err, &op.Error{Code: op.BadPath}):
			t.Errorf("nodePath(%.80q) = %.80q, %v; want bad_path", test.escaped, got, err)
		case test.want != "" && (err != nil || got != test.want):
			t.Errorf("nodePath(%.80q) = %.80q, %v; want %.80q", test.escaped, got, err, test.want)
		}
	}
}

// TestSentPath: what was sent is what is parsed, also where net/url would write it in another way.
func TestSentPath(t *testing.T) {
	for _, sent := range []string{"/v1/nodes/a%2Fb^", "/v1/nodes/a%2fb", "/v1/nodes/a b", "/v1/nodes/[a]|b", "/v1/nodes/a%5Eb^"} {
		u, err := url.ParseRequestURI(sent)
		if err != nil {
			continue
		}
		if got := SentPath(u); got != sent {
			t.Errorf("%q was sent, %q is parsed", sent, got)
		}
	}
}

// FuzzNodePath: what is accepted is a path that a node may have, and its own URL leads back to it, in one canonical way.
func FuzzNodePath(f *testing.F) {
	for _, test := range paths {
		if len(test.escaped) < 100 {
			f.Add(test.escaped)
		}
	}
	f.Fuzz(func(t *testing.T, escaped string) {
		if escaped != "" && escaped[0] != '/' {
			return
		}
		path, err := nodePath(escaped)
		if err != nil {
			return
		}
		if err := op.CheckPath(path); err != nil {
			t.Fatalf("%q was accepted as %q: %v", escaped, path, err)
		}
		again, err := nodePath(strings.TrimPrefix(spec.ReadNode.URL(path), problem.NodesURL))
		if err != nil || again != path {
			t.Fatalf("%q became %q, whose URL leads to %q, %v", escaped, path, again, err)
		}
		slashes := strings.Count(strings.ReplaceAll(strings.ToLower(escaped), "%2f", "/"), "/")
		if had := slashes - strings.Count(path, "/"); path != op.Root && had != 0 && (had != 1 || strings.HasPrefix(escaped, "//")) {
			t.Fatalf("%q became %q, which has other segments", escaped, path)
		}
	})
}

// TestOriginalPath: the header confirms what a proxy can have made of a path, and leads nowhere else.
func TestOriginalPath(t *testing.T) {
	for _, test := range []struct {
		header, arrived string
		confirmed       bool
	}{
		{"/v1/locks/%2Fa%2Fb", "/v1/locks/%2fa%2fb", true},
		{"/v1/locks/%2Fa%2Fb", "/v1/locks//a/b", true},
		{"/v1/locks/%2Fa%2Fb", "/v1/locks/a/b", true},
		{"/v1/nodes/a%3Bb", "/v1/nodes/a;b", true},
		{"/v1/nodes/a:b", "/v1/nodes/a%3Ab", true},
		{"/v1/nodes/a%5Cb", `/v1/nodes/a\b`, true},
		{"/v1/nodes/a%5C%5Cb", "/v1/nodes/a//b", true},
		{"/v1/nodes/a%5C%5Cb", "/v1/nodes/a/b", true},

		// The proxy has lost or changed a part of the name.
		{"/v1/nodes/why%3F", "/v1/nodes/why", false},
		{"/v1/nodes/a%3Bb", "/v1/nodes/a", false},
		{"/v1/nodes/%2541", "/v1/nodes/%41", false},
		{"/v1/nodes/a+b", "/v1/nodes/a%20b", false},
		{"/v1/queues/../items", "/v1/items", false},

		// No proxy does that to a path, so a proxy that blocks the header's path has seen another one.
		{"/v1/nodes/secret", "/v1/nodes%5Csecret", false},
		{"/v1/nodes/secret", `/v1/nodes\secret`, false},
		{"/v1/nodes/secret", "/v1/nodes%2Fsecret", false},
		{"/v1/nodes/secret", "/v1/nodes//secret", false},
		{"/v1/nodes/secret", "//v1/nodes/secret", false},
		{"/v1/nodes/secret", "/v1/nodes/secret/", false},
		{"/v1/nodes/%zz", "/v1/nodes/%25zz", false},
		{"v1/nodes/secret", "/v1/nodes/secret", false},
	} {
		path, err := OriginalPath(test.arrived, []string{test.header})
		if confirmed := err == nil && path == test.header; confirmed != test.confirmed {
			t.Errorf("%s with the header %s: %q, %v; want confirmed = %v", test.arrived, test.header, path, err, test.confirmed)
		}
	}
}
