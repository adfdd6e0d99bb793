package tree

import (
	"hash/maphash"
	"iter"
	"math/bits"
	"slices"
	"unsafe"
)

// Table is a copy-on-write hash table of entries that contain their key. It uses linear hashing (Litwin 1980): it grows and
// shrinks by one bucket at a time, so the cost of a write doesn't depend on its size. A write copies its bucket and the path to
// it, each at most once per epoch.
//
// Only one goroutine, the writer, may use a Table. Any number can read a copy of it after the next Bump.
type Table[K comparable, E Keyed[K]] table[K, E]

// table is the content of a Table or Map. Its operations are functions, because Go would compile
// each method twice for each kind of Map, whether it is called or not.
type table[K comparable, E Keyed[K]] struct {
	epoch   *Epoch
	seed    maphash.Seed
	dir     directory // of *bucket
	buckets uint64
	n       int
}

// Keyed is an entry of a Table. Its key must not change.
type Keyed[K comparable] interface{ Key() K }

const (
	// The entries are in the bucket itself, not in a slice, because a lookup spends most of its time on dependent
	// memory accesses.
	bucketSize = 7
	meanLoad   = 5 // entries per bucket; a higher value makes longer chains, a lower one wastes space
)

// bucket has the entries with one address. If they don't fit, it is the first of a chain, and only this first bucket
// has free space.
type bucket[K comparable, E Keyed[K]] struct {
	stamp   uint64
	next    *bucket[K, E]
	n       uint8
	tags    [bucketSize]uint8 // eight bits of each entry's hash, so that a lookup rarely compares a wrong key
	entries [bucketSize]E
}

// NewTable returns an empty table that uses e. The hash has a random seed, so that nobody can choose keys that collide.
func NewTable[K comparable, E Keyed[K]](e *Epoch) Table[K, E] {
	return Table[K, E](newTable[K, E](e))
}

func newTable[K comparable, E Keyed[K]](e *Epoch) table[K, E] {
	return table[K, E]{epoch: e, seed: maphash.MakeSeed(), buckets: 1}
}

func (t *Table[K, E]) content() *table[K, E] { return (*table[K, E])(t) }

// Get returns the entry with the key k.
func (t *Table[K, E]) Get(k K) (x E, ok bool) { return get(t.content(), k) }

func get[K comparable, E Keyed[K]](t *table[K, E], k K) (x E, ok bool) {
	if t.n == 0 {
		return x, false
	}
	h := t.hash(k)
	if b, i := find(t.bucket(t.index(h)), tag(h), k); b != nil {
		return b.entries[i], true
	}
	return x, false
}

// Together is the number of keys that GetAll takes.
const Together = 16

// GetAll appends the entries with the keys, and the zero value for a missing one. In a large table
// it is faster than Get: each step is a short loop, so that the processor waits for the memory of
// all keys at the same time.
func (t *Table[K, E]) GetAll(to []E, keys []K) []E { return getAll(t.content(), to, keys) }

func getAll[K comparable, E Keyed[K]](t *table[K, E], to []E, keys []K) []E {
	var (
		hashes  [Together]uint64
		firsts  [Together]*bucket[K, E]
		buckets [Together]bucket[K, E]
		tagged  [Together]bool
		got     [Together]K
	)
	if t.n == 0 {
		return append(to, make([]E, len(keys))...)
	}

	for i, k := range keys {
		hashes[i] = t.hash(k)
	}
	for i := range keys {
		firsts[i] = t.bucket(t.index(hashes[i]))
	}
	for i := range keys {
		if firsts[i] != nil {
			buckets[i] = *firsts[i]
		}
	}
	for i := range keys {
		x, ok := firstWith(&buckets[i], tag(hashes[i]))
		to, tagged[i] = append(to, x), ok
	}
	found := to[len(to)-len(keys):]
	for i, x := range found {
		if tagged[i] {
			got[i] = x.Key()
		}
	}
	for i, k := range keys {
		if tagged[i] && got[i] != k {
			found[i], _ = get(t, k)
		}
	}
	return to
}

// Len returns the number of entries.
func (t *Table[K, E]) Len() int { return t.n }

// All yields all entries. The order differs in each process.
func (t *Table[K, E]) All() iter.Seq2[K, E] {
	return func(yield func(K, E) bool) { allEntries(t.content(), yield) }
}

func allEntries[K comparable, E Keyed[K]](t *table[K, E], yield func(K, E) bool) {
	for i := range t.buckets {
		for b := t.bucket(i); b != nil; b = b.next {
			for _, x := range b.entries[:b.n] {
				if !yield(x.Key(), x) {
					return
				}
			}
		}
	}
}

// Put adds x, or replaces the entry with its key.
func (t *Table[K, E]) Put(x E) {
	if old := addOrFind(t.content(), x.Key(), x); old != nil {
		*old = x
	}
}

// addOrFind adds x if its key k is new. Otherwise it returns the existing entry for writing.
func addOrFind[K comparable, E Keyed[K]](t *table[K, E], k K, x E) *E {
	h := t.hash(k)
	first := t.slot(t.index(h))
	if b, i := find(*first, tag(h), k); b != nil {
		return &writableChain(t.epoch, first, b).entries[i]
	}
	add(t.epoch, first, tag(h), x)
	t.n++
	if uint64(t.n) > meanLoad*t.buckets {
		split(t)
	}
	return nil
}

// Delete deletes the entry with the key k, and returns it.
func (t *Table[K, E]) Delete(k K) (x E, ok bool) { return deleteKey(t.content(), k) }

func deleteKey[K comparable, E Keyed[K]](t *table[K, E], k K) (x E, ok bool) {
	if t.n == 0 {
		return x, false
	}
	h := t.hash(k)
	at := t.index(h)
	b, i := find(t.bucket(at), tag(h), k)
	if b == nil {
		return x, false
	}
	x = b.entries[i]
	first := t.slot(at)
	removeEntry(first, writableChain(t.epoch, first, b), i)
	t.n--
	if t.buckets > 1 && 2*uint64(t.n) < meanLoad*t.buckets {
		merge(t)
	}
	return x, true
}

// split adds a bucket. It moves those entries there that have the new bucket's address. They all come from one older
// bucket.
func split[K comparable, E Keyed[K]](t *table[K, E]) {
	last := t.buckets
	t.buckets++
	mask := addressMask(t.buckets)
	move := t.slot(last)
	stay := t.slot(last & (mask >> 1))
	old := *stay
	for *stay = nil; old != nil; old = old.next {
		var keys [bucketSize]K // in a loop of their own, the entries are loaded from memory at the same time
		for i, x := range old.entries[:old.n] {
			keys[i] = x.Key()
		}
		for i, x := range old.entries[:old.n] {
			to := stay
			if t.hash(keys[i])&mask == last {
				to = move
			}
			add(t.epoch, to, old.tags[i], x)
		}
	}
}

// merge undoes the last split.
func merge[K comparable, E Keyed[K]](t *table[K, E]) {
	last := t.buckets - 1
	to := t.slot(last & (addressMask(t.buckets) >> 1))
	for b := t.bucket(last); b != nil; b = b.next {
		for i, x := range b.entries[:b.n] {
			add(t.epoch, to, b.tags[i], x)
		}
	}
	t.buckets--
	t.dir.pop(t.epoch, last)
}

// bucket returns bucket i, or nil if it is empty.
func (t *table[K, E]) bucket(i uint64) *bucket[K, E] { return (*bucket[K, E])(t.dir.at(i)) }

// slot returns the place of bucket i for writing.
func (t *table[K, E]) slot(i uint64) **bucket[K, E] {
	return (**bucket[K, E])(unsafe.Pointer(t.dir.slot(t.epoch, i)))
}

func (t *table[K, E]) hash(k K) uint64 { return maphash.Comparable(t.seed, k) }

// index returns the address of the bucket for hash h: the low bits of h, with one bit less if that bucket doesn't exist
// yet.
func (t *table[K, E]) index(h uint64) uint64 {
	mask := addressMask(t.buckets)
	if i := h & mask; i < t.buckets {
		return i
	}
	return h & (mask >> 1)
}

// addressMask returns the bit mask that covers the addresses of that many buckets.
func addressMask(buckets uint64) uint64 { return 1<<bits.Len64(buckets-1) - 1 }

// tag returns the highest bits of h, because the lowest ones select the bucket.
func tag(h uint64) uint8 { return uint8(h >> 56) }

// find returns the bucket and index of k in the chain, or nil.
func find[K comparable, E Keyed[K]](b *bucket[K, E], tag uint8, k K) (*bucket[K, E], int) {
	for ; b != nil; b = b.next {
		for i := range b.tags[:b.n] {
			if b.tags[i] == tag && b.entries[i].Key() == k {
				return b, i
			}
		}
	}
	return nil, 0
}

// firstWith returns the first entry with the tag.
func firstWith[K comparable, E Keyed[K]](b *bucket[K, E], tag uint8) (x E, ok bool) {
	for ; b != nil; b = b.next {
		if i := slices.Index(b.tags[:b.n], tag); i >= 0 {
			return b.entries[i], true
		}
	}
	return x, false
}

// writableChain makes the buckets from *first to b writable, and returns the new b.
func writableChain[K comparable, E Keyed[K]](e *Epoch, first **bucket[K, E], b *bucket[K, E]) *bucket[K, E] {
	for p := first; ; p = &(*p).next {
		old := *p
		if old.stamp != e.n {
			c := *old
			c.stamp = e.n
			*p = &c
		}
		if old == b {
			return *p
		}
	}
}

// add adds x, whose key is new, to the first bucket of a chain, or to a new one before that if it is full.
func add[K comparable, E Keyed[K]](e *Epoch, first **bucket[K, E], tag uint8, x E) {
	if *first == nil || (*first).n == bucketSize {
		*first = &bucket[K, E]{stamp: e.n, next: *first}
	}
	b := writableChain(e, first, *first)
	b.tags[b.n], b.entries[b.n] = tag, x
	b.n++
}

// removeEntry removes b.entries[i] from a writable chain, and moves the last entry of the first bucket into its place.
func removeEntry[K comparable, E Keyed[K]](first **bucket[K, E], b *bucket[K, E], i int) {
	f := *first
	f.n--
	b.tags[i], b.entries[i] = f.tags[f.n], f.entries[f.n]
	clear(f.entries[f.n:][:1])
	if f.n == 0 {
		*first = f.next
	}
}
