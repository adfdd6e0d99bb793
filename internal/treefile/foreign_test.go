package treefile

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
)

func encoded(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }

// consul returns an export with keys and values in turn.
func consul(words ...string) string {
	var list []string
	for p := range slices.Chunk(words, 2) {
		list = append(list, fmt.Sprintf(`{"key": %q, "flags": 0, "value": %q}`, p[0], encoded(p[1])))
	}
	return "[" + strings.Join(list, ",\n") + "]"
}

// etcd is like consul. etcdctl leaves out empty values.
func etcd(words ...string) string {
	var list []string
	for p := range slices.Chunk(words, 2) {
		kv := fmt.Sprintf(`{"key":%q,"create_revision":2,"version":1,"value":%q}`, encoded(p[0]), encoded(p[1]))
		list = append(list, strings.Replace(kv, `,"value":""`, "", 1))
	}
	return `{"header":{"cluster_id":18446744073709551615,"revision":4},"kvs":[` + strings.Join(list, ",") + `]}`
}

func TestForeignKeysBecomeNodes(t *testing.T) {
	keys := []string{"/", "top", "a/", "", "a", "1", "/b/c", "\xff\x00", "d", "2", "d/", "", "e", "", "f/", "", "g/", "3"}
	own := newCluster(t)
	own.load("/to", `{.: top, a: "1", b/c: {data_base64: /wA=}, d: "2", e: "", f: null, g: "3"}`, false)
	edited := "\ufeff// by hand\r\n" + strings.Replace(consul(keys...), "]", ",]", 1)
	for _, text := range []string{consul(keys...), etcd(keys...), edited} {
		c := newCluster(t)
		if p := c.load("/to", text, true); len(p.Warnings) > 0 {
			t.Errorf("warnings: %q", p.Warnings)
		}
		c.expect("/to", own.export("/to", YAML))
	}
}

func TestForeignKeysAreAllNamed(t *testing.T) {
	keys := []string{"a//b", "1", "good", "1", ".", "1", "//", "", "/c", "1", "c", "2"}
	want := []string{
		`"a//b": the path has an empty segment (// or a trailing /)`, `".": the path has a relative segment (. or ..)`, `"//": it has no name`,
		`"c": it has the same path as "/c"`,
	}
	for _, text := range []string{consul(keys...), etcd(keys...)} {
		_, err := Parse("", []byte(text))
		e, ok := errors.AsType[*KeysError](err)
		if !ok || !slices.Equal(e.Lines(4), want) || !slices.Equal(e.Lines(1), []string{want[0], "and 3 more"}) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestForeignLosses(t *testing.T) {
	limited := strings.Replace(etcd("a", "1"), `"kvs"`, `"more":true,"kvs"`, 1)
	for text, want := range map[string]string{
		`[{"key": "a", "flags": 18446744073709551615, "value": ""}]`:         `flags don't carry over, so 1 key will have none: "a"`,
		`[{"key": "a", "flags": 0, "value": "", "namespace": "team"}]`:       `namespaces and partitions don't carry over, so 1 key will be beside the others: "a" of "team"`,
		strings.Replace(etcd("a", "1", "b", "2"), `"version"`, `"lease"`, 1): `leases and sessions don't carry over, so the import leaves out 1 key: "a"`,
		limited:       "etcd has more keys than the 1 of this export, which was made with --limit",
		etcd("a", ""): "no key has a value, as with etcdctl get --keys-only, so the data of existing nodes stays",
	} {
		if got := newCluster(t).load("/to", text, false).Warnings; !slices.Equal(got, []string{want}) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}

	// An export that lacks keys or values destroys nothing.
	c := newCluster(t)
	c.load("/to", "a: old", false)
	if p := c.load("/to", etcd("a", ""), false); len(p.Changes) > 0 {
		t.Errorf("an export without values changes %+v", p.Changes)
	}
	for text, want := range map[string]string{
		limited: "--limit", etcd("a", ""): "--keys-only", "[]": "no keys", `{"header":{"revision":4}}`: "no keys",
		etcd("a", "1")[:70]: "not JSON", `[{"key": "a", "value": "text"}]`: "consul kv export", `[{"key": "a", "flags": 0, "value": "?"}]`: "not base64",
	} {
		if _, err := c.plan("/to", text, true); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestEphemeralKeysAreLeftOut(t *testing.T) {
	for _, text := range []string{
		strings.Replace(etcd("locks/a", "1", "b", "x"), `"version"`, `"lease"`, 1),
		strings.Replace(etcd("no//path", "1", "b", "x"), `"version"`, `"lease"`, 1),
		`[{"Key": "leader", "Flags": 7, "Value": "MQ==", "Session": "adf4238a"}, {"Key": "b", "Flags": 0, "Value": "eA=="}]`,
	} {
		c := newCluster(t)
		if got := c.load("/to", text, false).Warnings; len(got) != 1 || !strings.Contains(got[0], "leaves out 1 key") {
			t.Errorf("%s: got the warnings %q, want one about the key that is left out", text, got)
		}
		c.expect("/to", ".: null\nb: x\n")

		f, err := Parse("", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if values, err := f.Values(); err == nil {
			t.Errorf("%s: got the values %v, want an error", text, values)
		}
	}
}

func TestOwnFileWithNamesOfEtcd(t *testing.T) {
	c := newCluster(t)
	c.load("/to", `{"header": {"data": "revision"}, "kvs": null}`, false)
	c.expect("/to", ".: null\nheader: revision\nkvs: null\n")
}

// FuzzForeign: an accepted export has only valid paths, and each once.
func FuzzForeign(f *testing.F) {
	f.Add(consul("a/", "", "a", "1", "/", "2"))
	f.Add(etcd("/a/b", "1", "c", ""))
	f.Fuzz(func(t *testing.T, text string) {
		x, ok := readForeign([]byte(text))
		if !ok {
			return
		}
		file, err := x.file(len(text))
		if err != nil {
			return
		}
		seen := map[string]bool{}
		for _, e := range file.entries {
			path := absolute(op.Root, e.name)
			if op.CheckPath(path) != nil || seen[path] {
				t.Fatalf("%q is invalid, or there twice", path)
			}
			seen[path] = true
		}
	})
}
