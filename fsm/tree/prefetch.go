package tree

import "unsafe"

// PrefetchKeys is the number of keys for one call of Prefetch.
const PrefetchKeys = 16

// Large reports whether the table is too large for the processor's caches, so that Prefetch helps.
func (t *Table[K, E]) Large() bool { return t.n > 1<<14 }

// Prefetch loads into the processor's cache what lookups of the keys will read. A lookup waits for memory once at each level.
// Prefetch takes one step for all keys before the next step, so these waits overlap. The result only keeps the compiler
// from removing the loads.
//
//go:noinline
func (t *Table[K, E]) Prefetch(keys []K) (read uint64) {
	var hashes, indexes [PrefetchKeys]uint64
	var at [PrefetchKeys]unsafe.Pointer
	for i, k := range keys {
		hashes[i] = t.hash(k)
		indexes[i], at[i] = t.index(hashes[i]), t.dir.root
	}
	for shift := t.dir.bits; shift > 0; {
		shift -= fanBits
		for i := range keys {
			n := (*radixNode)(at[i])
			at[i], read = n.children[indexes[i]>>(shift&63)&fanMask], read+n.stamp
		}
	}
	for i := range keys {
		if b := (*bucket[K, E])(at[i]); b != nil {
			read += b.stamp
		}
	}
	found := make([]E, 0, PrefetchKeys)
	for i := range keys {
		for b := (*bucket[K, E])(at[i]); b != nil; b = b.next {
			for j := range b.n {
				if b.tags[j] == tag(hashes[i]) && len(found) < cap(found) {
					found = append(found, b.entries[j])
				}
			}
		}
	}
	for _, x := range found {
		x.Key()
	}
	return read
}
