package handler

import (
	"unicode/utf8"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/op"
)

// The approximate memory of responses, before they are encoded.

// recordBytes is a node or the result of an operation in JSON, without its path and data.
const recordBytes = 400

// ResultBytes returns the size of a result, without the escapes of JSON.
func ResultBytes(res *op.Result) int { return resultBytes(res, func(v []byte) int { return len(v) }) }

func resultBytes(res *op.Result, value func([]byte) int) int {
	n := len(res.Path) + value(res.Data)
	if res.Stat != nil {
		n += recordBytes
	}

	for _, a := range res.ACL {
		n += len(a.Scheme) + len(a.ID)
	}
	for i := range res.Nodes {
		n += recordBytes + len(res.Nodes[i].Path) + value(res.Nodes[i].Data)
	}
	for i := range res.Results {
		n += resultBytes(&res.Results[i], value)
	}
	return n
}

// escapedBytes judges a value by its beginning. JSON makes one of zeros six times as large.
func escapedBytes(v []byte) int {
	sample := v[:min(len(v), 256)]
	n := len(sample)
	for _, c := range sample {
		if c < '\t' {
			n += len(`u0000`)
		}
	}

	if n == 0 || !utf8.Valid(sample) {
		return len(v) / 3 * 4
	}
	return len(v) / len(sample) * n
}

// TxnBytes returns the size of the response that the larger branch of t would have in this member's
// state.
func TxnBytes(b frontend.Backend, auth []op.Identity, t *op.Txn) int {
	return max(branchBytes(b, auth, t.Then), branchBytes(b, auth, t.Else))
}

func branchBytes(b frontend.Backend, auth []op.Identity, ops []op.Op) (n int) {
	var v *fsm.View
	for _, o := range ops {
		if !o.Verb().Reads() {
			if path, _ := dataOf(o); path != "" {
				n += recordBytes + len(path)
			}
			continue
		}

		if v == nil {
			v, _, _, _ = b.ViewNow(op.ReadOptions{Level: op.Eventual})
		}
		if v == nil {
			return fsm.PageBytes // unknown
		}

		n += readBytes(v, auth, o)
		if int64(n) > 4*v.Limits().RequestBytes { // it fails with too_large, or has the largest room anyway
			break
		}
	}
	return n
}

// readBytes doesn't execute a long listing, whose result would take the memory in question.
func readBytes(v *fsm.View, auth []op.Identity, o op.Op) int {
	nodes := Listed(v, o)
	if nodes < frontend.ManyEvents {
		res := v.Read(o, auth)
		return resultBytes(&res, escapedBytes)
	}

	var below fsm.Usage
	switch x := o.(type) {
	case *op.Subtree:
		below, _ = v.Usage(x.Path)
	case *op.Children:
		if x.WithData {
			below, _ = v.Usage(x.Path)
		}
	}
	return nodes*recordBytes + int(min(below.Bytes, fsm.PageBytes))
}

// ItemBytes returns the size of the first item of the queue in dir, in this member's state.
func ItemBytes(b frontend.Backend, auth []op.Identity, dir string) int {
	v, _, _, _ := b.ViewNow(op.ReadOptions{Level: op.Eventual})
	if v == nil {
		return 0
	}
	if size, _ := v.Usage(dir); size.Bytes < frontend.LargeAnswer {
		return 0
	}

	res := v.Read(queuenode.PeekAt(dir), auth)
	if res.Err != nil {
		return 0 // the recipe reports it
	}
	return readBytes(v, auth, &op.Get{Path: op.Join(dir+queuenode.Items, queuenode.PeekOf(&res).First)})
}
