package tree

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func checkValues(t *testing.T, s Names, want map[string]string) {
	t.Helper()
	names := slices.Sorted(maps.Keys(want))
	checkNames(t, s, names)
	i := 0
	for name, value := range s.All() {
		if name != names[i] || value != want[name] || s.Value(name) != value {
			t.Fatalf("All yields %q with %q, and Value returns %q; want %q with %q", name, value, s.Value(name), names[i], want[names[i]])
		}
		i++
	}
	if i != len(names) {
		t.Fatalf("All yields %d names, want %d", i, len(names))
	}
}

// Names with values behave like a map while they grow and shrink, and versions of earlier epochs don't change.
func TestValuesAgainstMap(t *testing.T) {
	for _, kind := range slices.Sorted(maps.Keys(vocabularies)) {
		t.Run(kind, func(t *testing.T) {
			r := rand.New(rand.NewPCG(1, 2))
			var e Epoch
			var s, old Names
			model, oldModel := map[string]string{}, map[string]string{}
			var names []string
			for i := range 3000 {
				name := vocabularies[kind](r)
				value := strings.Repeat(string([]byte{byte(r.IntN(256))}), []int{0, 1, 60, 127, 128, 1100}[r.IntN(6)])
				if len(names) > 0 && (i > 2000 || r.IntN(3) == 0) {
					name = names[r.IntN(len(names))]
				}
				if got := s.Value(name); got != model[name] {
					t.Fatalf("Value(%q) = %q, want %q", name, got, model[name])
				}
				switch {
				case r.IntN(8) == 0:
					s, _ = s.Insert(&e, name) // which keeps a value
					value = model[name]
				case r.IntN(8) == 0, i > 2000:
					s, _ = s.Delete(&e, name)
					delete(model, name)
					continue
				default:
					s = s.Put(&e, name, value)
				}
				model[name], names = value, append(names, name)
				if r.IntN(200) == 0 {
					checkValues(t, old, oldModel)
					old, oldModel = s, maps.Clone(model)
					e.Bump()
				}
			}
			checkValues(t, s, model)
			var b NamesBuilder
			for name, value := range old.All() {
				b.Put(name, value)
			}
			checkValues(t, b.Names(), oldModel)
		})
	}
}

// A leaf is split when its values grow, so that a change never copies much.
func TestGrowingValuesSplitLeaves(t *testing.T) {
	var e Epoch
	var s Names
	for _, value := range []string{"", strings.Repeat("v", 200)} {
		for c := range 100 {
			s = s.Put(&e, string(rune('A'+c)), value)
		}
	}
	if got, want := checkTree(t, s.root, strings.Compare), 100/minLeafKeys+1; got < want {
		t.Errorf("100 values of 200 bytes are in %d leaves, want at least %d", got, want)
	}
}
