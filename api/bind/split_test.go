package bind

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"
)

// FuzzSplit: objects, arrays and strings have the same content as for encoding/json.
func FuzzSplit(f *testing.F) {
	for _, s := range []string{
		`{}`, " [\r\n\t] ", `[1, "a,b]", [2,[3]], {"c":4}, null]`, `{"a" : "\\", "b\"}":{"c":[":"]} , "":-1e3}`, `{"a":1,"\u0061":2}`,
		`"é"`, `"\n\u00e9"`, `{"\ud83d":""}`, `7`,
	} {
		f.Add([]byte(s))
	}
	same := func(a, b json.RawMessage) bool { return bytes.Equal(a, b) }
	f.Fuzz(func(t *testing.T, text []byte) {
		if CheckJSON(text) != nil {
			return
		}
		o := NewObject()
		var fields map[string]json.RawMessage
		json.Unmarshal(text, &fields)
		if o.Open(text) != (fields != nil) || !maps.EqualFunc(o.Fields, fields, same) {
			t.Errorf("%s has the fields %q, want %q", text, o.Fields, fields)
		}
		text = bytes.TrimSpace(text)
		var items []json.RawMessage
		json.Unmarshal(text, &items)
		if got, ok := o.elements("a", text); ok != (items != nil) || (len(items) <= MaxElements && !slices.EqualFunc(got, items, same)) {
			t.Errorf("%s has the elements %q, want %q", text, got, items)
		}
		var s string
		err := json.Unmarshal(text, &s)
		if got, ok := jsonString(text); got != s || ok != (err == nil && !halfSurrogate(text)) {
			t.Errorf("%s is the string %q, %t, want %q, %v", text, got, ok, s, err)
		}
	})
}

func BenchmarkSplit(b *testing.B) {
	object := []byte("{" + strings.Repeat(`"s-10000002a":"AAAAAAAAAAAAAAAAAAAAAA",`, 500) + `"a":""}`)
	b.Run("split", func(b *testing.B) {
		for b.Loop() {
			for range split(object) {
			}
		}
	})
	b.Run("json.Decoder", func(b *testing.B) {
		for b.Loop() {
			d := json.NewDecoder(bytes.NewReader(object))
			for d.Token(); d.More(); d.Decode(new(json.RawMessage)) {
				d.Token()
			}
		}
	})
}
