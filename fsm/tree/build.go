package tree

import "slices"

// NamesBuilder makes a Names from ascending names. Unlike Insert, it neither searches nor copies a leaf for each name. The zero
// value is ready to use.
type NamesBuilder struct {
	leaves []*node[string, packed]
	page   []byte // of the next leaf
	n      int    // names in page
	values bool   // whether page has any
}

// Add adds a name that is above all earlier ones.
func (b *NamesBuilder) Add(name string) { b.Put(name, "") }

// Put is Add for a name with a value. It stores copies of both.
func (b *NamesBuilder) Put(name, value string) {
	limit := leafBytes
	if b.values || value != "" {
		limit = valueLeafBytes - valueOverhead
	}
	if b.n >= minLeafKeys && len(b.page)+len(name)+len(value) >= limit {
		b.endLeaf()
	}
	b.page = appendEntry(b.page, name, value)
	b.values = b.values || value != ""
	b.n++
}

func (b *NamesBuilder) endLeaf() {
	if b.n > 0 {
		b.leaves = append(b.leaves, &node[string, packed]{n: b.n, keys: packed(b.page)})
		b.page, b.n = b.page[:0], 0
		b.values = false
	}
}

// Names returns the set, which belongs to the first epoch. The builder must not be used afterwards.
func (b *NamesBuilder) Names() Names {
	b.endLeaf()
	level := b.leaves
	for len(level) > 1 {
		var above []*node[string, packed]
		var parent *node[string, packed]
		for _, child := range level {
			bound := keyAt(child, 0)
			if parent == nil || len(parent.children) == maxChildren || (len(parent.children) >= 3 && len(parent.keys)+len(bound)+1 >= innerPages*leafBytes) {
				parent = new(node[string, packed])
				above = append(above, parent)
			} else {
				parent.keys = parent.keys.insert(len(parent.children)-1, bound)
			}
			parent.children, parent.n = append(parent.children, child), parent.n+child.n
		}
		level = above
	}
	if len(level) == 0 {
		return Names{}
	}
	return Names{level[0]}
}

// TableBuilder collects entries for a Table. A table that grows one entry at a time has to hash each key again several times. The
// zero value is ready to use.
type TableBuilder[K comparable, E Keyed[K]] struct{ runs [][]E }

// Add adds an entry, which replaces an earlier one with its key.
func (b *TableBuilder[K, E]) Add(x E) {
	if n := len(b.runs); n == 0 || len(b.runs[n-1]) == cap(b.runs[n-1]) {
		b.runs = append(b.runs, make([]E, 0, 16<<min(n, 10)))
	}
	last := &b.runs[len(b.runs)-1]
	*last = append(*last, x)
}

// MoveTo moves the entries to a table.
func (b *TableBuilder[K, E]) MoveTo(to *Table[K, E]) {
	t := to.content()
	n := t.n
	for _, run := range b.runs {
		n += len(run)
	}
	for meanLoad*t.buckets < uint64(n) {
		split(t)
	}
	// Adding the entries one region of the table at a time keeps that region in the processor's cache.
	type hashed struct {
		hash  uint64
		entry E
	}
	const regionBuckets = 1 << 10
	regions := make([][]hashed, t.buckets/regionBuckets+1)
	for _, run := range b.runs {
		for _, x := range run {
			h := t.hash(x.Key())
			r := &regions[t.index(h)/regionBuckets]
			if *r == nil {
				*r = make([]hashed, 0, min(n, bucketSize*regionBuckets))
			}
			*r = append(*r, hashed{h, x})
		}
	}
	b.runs = nil
	for _, region := range regions {
		for _, x := range region {
			if first := t.slot(t.index(x.hash)); hasTag(*first, tag(x.hash)) {
				to.Put(x.entry)
			} else { // the key is new, so the entry needn't be read
				add(t.epoch, first, tag(x.hash), x.entry)
				t.n++
			}
		}
	}
}

func hasTag[K comparable, E Keyed[K]](b *bucket[K, E], tag uint8) bool {
	return b != nil && (slices.Contains(b.tags[:b.n], tag) || hasTag(b.next, tag))
}
