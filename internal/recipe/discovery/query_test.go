package discovery_test

import (
	"fmt"
	"testing"

	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
	"github.com/coord-kv/coord/op"
)

// serviceOf returns a registry whose service web has n instances with these JSON fields.
func serviceOf(t *testing.T, n int, fields string) *discovery.Registry {
	c := recipetest.New(1).Open()
	data := []byte(`{"address":"127.0.0.1","port":80,` + fields + `}`)
	for i := range n {
		create := &op.Create{Path: fmt.Sprint("/services/web/", i), Data: data, Kind: op.Ephemeral, Parents: true}
		if _, err := c.Do(t.Context(), create); err != nil {
			t.Fatal(err)
		}
	}
	return discovery.New(c)
}

func TestResolveDoesNotDecodeWhatItLeavesOut(t *testing.T) {
	const instances = 200
	r := serviceOf(t, instances, `"tags":["v10"],"status":"critical"`)

	for _, q := range []discovery.Query{{Passing: true}, {Tags: []string{"v1"}}} {
		got := testing.AllocsPerRun(3, func() { r.Resolve(t.Context(), "web", q, op.ReadOptions{}) })
		if got > 2*instances { // the listing has a path for each
			t.Errorf("Resolve(%+v) allocates %v times, want at most %d", q, got, 2*instances)
		}
	}
}

// Any client may write the node of an instance, with its own encoder.
func TestResolveMatchesAnySpelling(t *testing.T) {
	for _, c := range []struct {
		fields, tag string
		want        int
	}{
		{`"tags" : [ "v10", "v1" ], "status" : "passing"`, "v1", 1},
		{`"tags":["a\u003cb"],"status":"passing"`, "a<b", 1},
		{`"tags":["v1"],"status":"p\u0061ssing"`, "v1", 1},
		{`"tags":["` + "\xff" + `"],"status":"passing"`, "\ufffd", 1},
		{`"tags":[null],"status":"passing"`, "", 1},
		{`"meta":{"v1":"v1"},"status":"passing"`, "v1", 0},
		{`"tags":["v1","passing"],"status":"warning"`, "v1", 0},
	} {
		q := discovery.Query{Passing: true, Tags: []string{c.tag}}
		list, _, err := serviceOf(t, 1, c.fields).Resolve(t.Context(), "web", q, op.ReadOptions{})
		if err != nil || len(list) != c.want {
			t.Errorf("Resolve(%+v) of %s = %v, %v; want %d instances", q, c.fields, list, err, c.want)
		}
	}
}
