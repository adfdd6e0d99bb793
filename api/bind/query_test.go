package bind

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// TestParseParams: a query has the parameters that net/url finds in it, and is refused if net/url refuses it.
func TestParseParams(t *testing.T) {
	piece := rapid.SampledFrom([]string{"&", "=", ";", "+", "%20", "%", "%zz", "%3B", "a", "b", "é", "&&", "a=1"})
	rapid.Check(t, func(t *rapid.T) {
		raw := ""
		for _, s := range rapid.SliceOfN(piece, 0, 12).Draw(t, "pieces") {
			raw += s
		}
		want, wantErr := url.ParseQuery(raw)
		got, err := parseParams(raw, nil)
		if (err != nil) != (wantErr != nil) {
			t.Fatalf("%q: %v, want %v", raw, err, wantErr)
		}
		if err != nil {
			return
		}
		q := Query{params: got}
		for name, values := range want {
			if all := q.Strings(name); !slices.Equal(all, values) {
				t.Fatalf("%q: %q is %q, want %q", raw, name, all, values)
			}
		}
		if err := q.Done(); err != nil {
			t.Fatalf("%q: too much was found: %v", raw, err)
		}
	})
}

// TestParamsBounded: the number of parameters is limited.
func TestParamsBounded(t *testing.T) {
	if _, err := parseParams(strings.Repeat("a&", maxParams-1), nil); err != nil {
		t.Error(err)
	}
	if _, err := parseParams(strings.Repeat("a&", maxParams), nil); err != errParams {
		t.Errorf("%v", err)
	}
}

// TestUnits: queries and bodies take durations and sizes as people write them.
func TestUnits(t *testing.T) {
	q := new(Query)
	if err := q.Parse("ttl=1d&max_bytes=16Mi&limit=010"); err != nil {
		t.Fatal(err)
	}
	o, err := ParseObject([]byte(`{"ttl": "24 hours", "max_bytes": "16mib", "limit": 10}`))
	if err != nil {
		t.Fatal(err)
	}

	for _, p := range []Source{q, o} {
		got := fmt.Sprint(p.Duration("ttl"), p.Number("max_bytes", 1, 1<<30, 0), p.Number("limit", 1, 100, 0))
		if want := "24h0m0s 16777216 10"; got != want {
			t.Errorf("%T gives %s, want %s", p, got, want)
		}
	}
}
