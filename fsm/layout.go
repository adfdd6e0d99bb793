package fsm

import "unsafe"

// How a node is stored decides the cost of a large tree. Its path and data are one run of bytes. A node without extra fields is
// inline: these bytes follow it in the same allocation, which Go takes for one without pointers. The garbage collector then
// marks one object instead of three and reads none, and a lookup has one cache miss instead of three.
//
// The collector doesn't see the pointers of an inline node. That is safe because rare is nil, and text points into the node's own
// allocation.

const nodeBytes = int(unsafe.Sizeof(node{}))

// with returns a new node that has the fields of n, and copies of path and data. path isn't empty.
func (n node) with(path string, data []byte) *node {
	n.setLengths(len(path), data)
	n.inline = n.rare == nil && len(data) <= inlineHash
	var at *node
	var text []byte
	if size := len(path) + len(data); n.inline {
		words := unsafe.Pointer(unsafe.SliceData(make([]uint64, (nodeBytes+size+7)/8)))
		at, text = (*node)(words), unsafe.Slice((*byte)(unsafe.Add(words, nodeBytes)), size)
	} else {
		at, text = new(node), make([]byte, size)
	}
	copy(text[copy(text, path):], data)
	n.text = &text[0]
	*at = n
	return at
}

func (n *node) setLengths(pathLen int, data []byte) {
	n.pathLen = uint16(pathLen)
	n.dataLen = uint32(len(data))
	n.null = data == nil
}

// Key returns the path. It keeps the data in memory too.
func (n *node) Key() string { return unsafe.String(n.text, n.pathLen) }

// bytes returns the data without copying it. The caller must not change it.
func (n *node) bytes() []byte {
	if n.null {
		return nil
	}
	return unsafe.Slice(n.text, uint32(n.pathLen)+n.dataLen)[n.pathLen:]
}

// bytesOf returns the bytes of s without copying them. The caller must not change them.
func bytesOf(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

// stringOf returns b as a string without copying it. The string is valid until b changes.
func stringOf(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// clone returns a copy of n that can be changed, including rare.
func (n *node) clone() *node {
	c := *n
	c.inline = false
	if n.rare != nil {
		c.rare = new(*n.rare)
	}
	return &c
}

// mutableExtra returns n.rare for writing. n must not be in the tree yet.
func (n *node) mutableExtra() *nodeExtra {
	if n.inline {
		panic("fsm: an inline node can't have extra fields")
	}
	if n.rare == nil {
		n.rare = new(nodeExtra)
	}
	return n.rare
}
