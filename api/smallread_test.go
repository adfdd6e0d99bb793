package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// A small response of a large subtree needs no turn. It isn't shared either, which would take a
// look at all ACLs.
func TestSmallReadsOfLargeSubtrees(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection would remove the slots

	inBubble(t, Limits{}, func(b *bubble) {
		b.write(set("/config/shop/limit", "1"))
		for i := range 100 {
			b.write(set(fmt.Sprintf("/config/shop/.history/%03d", i), ""))
		}
		for range cap(b.s.builds) {
			b.s.builds <- struct{}{}
		}

		for _, target := range []string{
			"/v1/config/shop",
			"/v1/nodes/config/shop?children&data",
			"/v1/nodes/config/shop?acl",
			"/v1/nodes/config/shop?depth=1",
			"/v1/nodes/config?depth=2",
			"/v1/nodes/config/shop/.history?children&limit=10",
			"/v1/nodes/config/shop/.history?children&after=090",
			"/v1/nodes/config?depth=0&after=/config/shop/.history/090",
			"/v1/watch/config/shop?children&initial",
		} {
			c := askFrom(b, 1, target, "*/*")
			if body := c.finish(); body == "" || c.Code != http.StatusOK {
				t.Errorf("%s: got %d %q while all turns are taken, want a response", target, c.Code, body)
			}
		}
		if n := len(b.s.shared.all); n != 0 {
			t.Errorf("small responses have %d slots for sharing, want none", n)
		}
	})
}

func TestPollBeginsWithLargeState(t *testing.T) {
	testenv.Long(t)
	for _, test := range []struct {
		children, bytes int
		fits            bool
	}{
		{handler.MaxPage, 1, true},
		{handler.MaxPage + 1000, 1, false},
		{8, 500_000, true},
		{12, 500_000, false},
	} {
		inBubble(t, Limits{}, func(b *bubble) {
			for i := range test.children {
				b.write(set(fmt.Sprint("/hosts/h", i), strings.Repeat("x", test.bytes)))
			}

			body := askFrom(b, 1, "/v1/watch/hosts?initial", "*/*").finish()
			var got struct {
				Nodes []spec.NodePath
				Code  string
			}
			if err := json.Unmarshal([]byte(body), &got); err != nil {
				t.Fatal(err)
			}

			switch {
			case test.fits && len(got.Nodes) != 1+test.children:
				t.Errorf("%+v: got %d nodes and the code %q, want all nodes", test, len(got.Nodes), got.Code)
			case !test.fits && got.Code != op.TooLarge.String():
				t.Errorf("%+v: got %.200s, want too_large", test, body)
			}
		})
	}
}
