package tree

// PrefetchKeys was the number of keys for one call of Prefetch.
//
// Deprecated: Prefetch does nothing.
const PrefetchKeys = 16

// Large reports whether Prefetch helps, which it never does.
//
// Deprecated: Prefetch does nothing.
func (t *Table[K, E]) Large() bool { return false }

// Prefetch does nothing.
//
// Deprecated: lookups need no preparation.
func (t *Table[K, E]) Prefetch([]K) (read uint64) { return 0 }
