package tree

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// What the builders return can be read and changed like any other set and map, and an earlier version stays as it is.
func TestBuilders(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, n := range []int{0, 1, 2, 33, 34, 1025, 6000} {
		for _, longest := range []int{1, 30, 1200} {
			var (
				e       Epoch
				names   NamesBuilder
				entries TableBuilder[string, entry[string, int]]
				want    []string
			)
			for i := range n {
				want = append(want, fmt.Sprintf("%05d%s", i, strings.Repeat("x", r.IntN(longest))))
				names.Add(want[i])
				entries.Add(entry[string, int]{want[i], -1})
				entries.Add(entry[string, int]{want[i], i})
			}
			built, m := names.Names(), NewMap[string, int](&e)
			entries.MoveTo(asTable(m))
			e.Bump()
			s := built
			for _, i := range r.Perm(n) {
				var had, added bool
				s, had = s.Delete(&e, want[i])
				s, added = s.Insert(&e, want[i]+"y")
				if v, ok := m.Delete(want[i]); !had || !added || !ok || v != i {
					t.Fatalf("name %d of %d: deleted %t, added %t, value %d, %t", i, n, had, added, v, ok)
				}
			}
			if !slices.Equal(slices.Collect(built.After("")), want) || m.Len() != 0 || built.Len() != n || s.Len() != n || !slices.IsSorted(slices.Collect(s.After(""))) {
				t.Errorf("%d names of up to %d bytes: the sets are wrong", n, longest)
			}
		}
	}
}
