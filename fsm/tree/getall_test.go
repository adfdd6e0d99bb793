package tree

import (
	"slices"
	"testing"
)

// There are so many keys that some share a bucket and a tag.
func TestGetAll(t *testing.T) {
	m := NewMap[int, int](new(Epoch))
	var keys []int
	for k := range 10_001 {
		m.Set(k, -k)
		keys = append(keys, k)
	}
	var all []entry[int, int]
	for some := range slices.Chunk(keys, Together) {
		all = asTable(m).GetAll(all, some)
	}
	for _, k := range keys {
		if all[k] != (entry[int, int]{k, -k}) {
			t.Fatalf("GetAll returned %v for the key %d, want %v", all[k], k, entry[int, int]{k, -k})
		}
	}
}

func TestGetAllOfMissingKeys(t *testing.T) {
	m := NewMap[int, int](new(Epoch))
	for k := 1; k < 10_000; k++ {
		want := []entry[int, int]{{}, {k - 1, k - 1}, {}}
		if got := asTable(m).GetAll(nil, []int{k, k - 1, -k}); !slices.Equal(got, want) {
			t.Fatalf("GetAll returned %v, want %v", got, want)
		}
		m.Set(k, k)
	}
}
