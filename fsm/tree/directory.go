package tree

import "unsafe"

// directory is a copy-on-write list of pointers: a radix tree that is only as high as its length needs, so that a write to a short
// list copies little. The zero value is a list of one nil pointer.
//
// A child is a node or an element, depending on its level. An interface would say which, but double the size of each copy.
type directory struct {
	root unsafe.Pointer
	bits uint // of an index; a multiple of fanBits
}

const (
	fanBits = 4
	fanMask = 1<<fanBits - 1
)

type radixNode struct {
	children [1 << fanBits]unsafe.Pointer
	stamp    uint64
}

// at returns element i.
func (d *directory) at(i uint64) unsafe.Pointer {
	p := d.root
	for shift := d.bits; shift > 0; {
		shift -= fanBits
		p = (*radixNode)(p).children[i>>(shift&63)&fanMask]
	}
	return p
}

// slot returns the place of element i for writing. If i is the length, it adds an element, which invalidates earlier slots.
func (d *directory) slot(e *Epoch, i uint64) *unsafe.Pointer {
	if i>>d.bits > 0 {
		top := &radixNode{stamp: e.n}
		top.children[0] = d.root
		d.root, d.bits = unsafe.Pointer(top), d.bits+fanBits
	}
	p := &d.root
	for shift := d.bits; shift > 0; {
		shift -= fanBits
		p = &writableNode(e, p).children[i>>(shift&63)&fanMask]
	}
	return p
}

// pop removes element i, which is the last one but not the first, and the nodes that only it needed.
func (d *directory) pop(e *Epoch, i uint64) {
	if i == 1<<(d.bits-fanBits) {
		d.root, d.bits = (*radixNode)(d.root).children[0], d.bits-fanBits
		return
	}
	p := &d.root
	for shift := d.bits; i&(1<<shift-1) != 0; {
		shift -= fanBits
		p = &writableNode(e, p).children[i>>shift&fanMask]
	}
	*p = nil
}

// writableNode makes *p a node of the current epoch: it keeps, copies or creates it.
func writableNode(e *Epoch, p *unsafe.Pointer) *radixNode {
	old := (*radixNode)(*p)
	if old != nil && old.stamp == e.n {
		return old
	}
	n := &radixNode{stamp: e.n}
	if old != nil {
		n.children = old.children
	}
	*p = unsafe.Pointer(n)
	return n
}
