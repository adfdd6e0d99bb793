package zkmove

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/protocol/jute"
)

// contradictions has the records that don't fit the tree. Without a digest, only they show that the log of an epoch is missing.
//
// A snapshot may be ahead of the first records, so two things are no contradiction: a node that is younger than the record, and a
// missing node that a later record deletes.
type contradictions struct {
	first   contradiction
	missing map[string]contradiction // nodes that a record needs, by path
}

type contradiction struct {
	zxid  int64
	text  string
	child bool // the record creates a child, so the node isn't ephemeral
}

// expect records a contradiction unless the record fits, or the node is younger. ZooKeeper changes its own nodes without records.
func (x *contradictions) expect(fits bool, n *node, c change, path []byte, otherwise string) {
	if !fits && n.czxid < c.zxid && x.first.zxid == 0 && !strings.HasPrefix(string(path), "/zookeeper/") {
		x.first = contradiction{zxid: c.zxid, text: fmt.Sprintf(otherwise, string(path))}
	}
}

// lack records that a node doesn't exist.
func (x *contradictions) lack(c change, path []byte) {
	if _, known := x.missing[string(path)]; known || strings.HasPrefix(string(path), "/zookeeper/") {
		return
	}
	if x.missing == nil {
		x.missing = map[string]contradiction{}
	}
	child := c.kind != jute.OpSetData && c.kind != jute.OpSetACL
	x.missing[string(path)] = contradiction{c.zxid, fmt.Sprintf("needs %.200q, which doesn't exist", string(path)), child}
}

// excuseEphemerals is for the end of a session whose record has no paths: any missing node may have been one of them.
func (x *contradictions) excuseEphemerals() {
	maps.DeleteFunc(x.missing, func(_ string, c contradiction) bool { return !c.child })
}

// earliest describes the first contradiction that remains, or returns "".
func (x *contradictions) earliest() string {
	all := slices.Collect(maps.Values(x.missing))
	if x.first.zxid != 0 {
		all = append(all, x.first)
	}
	if len(all) == 0 {
		return ""
	}
	c := slices.MinFunc(all, func(a, b contradiction) int { return cmp.Or(cmp.Compare(a.zxid, b.zxid), cmp.Compare(a.text, b.text)) })
	return "the record with zxid " + hex(c.zxid) + " " + c.text
}
