package zkmove

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// Both walks reach every child once, and drain does so in byte order, also if names differ only after many bytes.
func TestWalksReachAllChildren(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for size := range 3*together + 2 {
		root := &node{children: map[string]*node{}}
		var want []string
		for len(root.children) < size {
			name := "log-"
			for range r.IntN(5) {
				name += []string{"0", "a", "\xff", "0000000", "00000000"}[r.IntN(5)]
			}
			root.children[name] = &node{data: make([]byte, r.IntN(3))}
		}
		for _, name := range slices.Sorted(maps.Keys(root.children)) {
			want = append(want, "/"+name)
		}
		var walked, drained []string
		root.walk(pathBuffer(), func(path []byte, _ *node) bool {
			walked = append(walked, string(path))
			return true
		})
		slices.Sort(walked)
		root.drain("/", func(path string, _ *node) bool {
			drained = append(drained, path)
			return true
		})
		if !slices.Equal(walked[1:], want) || !slices.Equal(drained[1:], want) {
			t.Fatalf("walk visits %q, and drain %q; want the root and %q", walked, drained, want)
		}
	}
}
