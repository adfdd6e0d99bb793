package coord_test

import (
	"slices"
	"testing"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/clustertest"
)

func TestSubtreeDepth(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		clustertest.Must(w.Client.Create(w.Context(), "/a/b/c/d", nil, coord.Parents()))
		all := []string{"/a", "/a/b", "/a/b/c", "/a/b/c/d"}
		for depth, want := range map[int][]string{0: all, 1: all[:2], 2: all[:3], 9: all} {
			var got []string
			for n, err := range w.Client.Subtree(w.Context(), "/a", coord.Depth(depth)) {
				got = append(got, clustertest.Must(n, err).Path)
			}
			if !slices.Equal(got, want) {
				t.Errorf("depth %d: %v, want %v", depth, got, want)
			}
		}
	})
}

func TestEventString(t *testing.T) {
	for want, e := range map[string]coord.Event{
		"7 created /a": {Type: coord.Created, Path: "/a", Zxid: 7, Data: []byte("secret")},
		"8 bookmark":   {Type: coord.Bookmark, Zxid: 8},
	} {
		if got := e.String(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
