package tree

import "iter"

// Map is a [Table] of keys and values. Only one goroutine, the writer, may use a Map. Readers use a Snapshot.
type Map[K comparable, V any] struct{ now table[K, entry[K, V]] }

// Snap is the content of a Map when Snapshot was called. Any number of goroutines can use it after the next Bump. It is
// a small value to be copied. The zero value is empty.
type Snap[K comparable, V any] struct{ table table[K, entry[K, V]] }

type entry[K comparable, V any] struct {
	key K
	val V
}

func (x entry[K, V]) Key() K { return x.key }

// NewMap returns an empty map that uses e.
func NewMap[K comparable, V any](e *Epoch) *Map[K, V] { return &Map[K, V]{newTable[K, entry[K, V]](e)} }

// Get returns the value of k.
func (m *Map[K, V]) Get(k K) (V, bool) {
	x, ok := get(&m.now, k)
	return x.val, ok
}

// Len returns the number of entries.
func (m *Map[K, V]) Len() int { return m.now.n }

// Snapshot returns the current content in constant time. Call Bump on the map's Epoch afterwards; after that, no write
// changes the Snapshot.
func (m *Map[K, V]) Snapshot() Snap[K, V] { return Snap[K, V]{m.now} }

// Set sets the value of k. If the entry exists, it keeps its key, which may be another string with the same content.
func (m *Map[K, V]) Set(k K, v V) {
	if old := addOrFind(&m.now, k, entry[K, V]{k, v}); old != nil {
		old.val = v
	}
}

// Delete deletes k and returns its value.
func (m *Map[K, V]) Delete(k K) (v V, ok bool) {
	x, ok := deleteKey(&m.now, k)
	return x.val, ok
}

// Get returns the value of k.
func (s Snap[K, V]) Get(k K) (v V, ok bool) {
	x, ok := get(&s.table, k)
	return x.val, ok
}

// Len returns the number of entries.
func (s Snap[K, V]) Len() int { return s.table.n }

// All yields all entries. The order differs in each process, so use it only for results that don't depend on it, such
// as sums.
func (s Snap[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		allEntries(&s.table, func(k K, x entry[K, V]) bool { return yield(k, x.val) })
	}
}
