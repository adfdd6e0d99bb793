package treefile

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coord-kv/coord/op"
)

// Plan is the difference between a subtree and a file.
type Plan struct {
	Changes []Change // deletions, children first; then the others, parents first
	Extra   int      // nodes that only pruning would delete
	Notes   []string // differences that remain

	root   string
	limits op.Limits
}

// Plan compares the file with the subtree at root, which needn't exist. What the file doesn't mention stays: nodes, data,
// ACLs and quotas. With prune, it is deleted or reset instead, except for the nodes of sessions and those above them.
// limits are those of the cluster. The error is that of src, or a *userfile.Error with the line that can't be applied.
func (f *File) Plan(root string, src Source, limits op.Limits, prune bool) (*Plan, error) {
	want, err := f.byPath(root, limits)
	if err != nil {
		return nil, err
	}
	have := map[string]*Node{}
	for n, err := range src.nodes() {
		if errors.Is(err, &op.Error{Code: op.NoNode}) {
			clear(have)
			break
		}
		if err != nil {
			return nil, err
		}
		have[n.Path] = n
	}
	p := &Plan{root: root, limits: limits}
	p.deleteOthers(have, want, prune)
	for _, path := range slices.Sorted(maps.Keys(want)) {
		if err := p.compare(path, have[path], want[path], prune); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// Size returns the number of the file's nodes below root, with the parents that it leaves out, and the bytes of their paths.
// The memory of a plan grows with both, and can be a thousand times the size of the file.
func (f *File) Size(root string) (nodes, pathBytes int) {
	seen := map[string]bool{top: true}
	for _, e := range f.entries {
		for name := e.name; name != "" && !seen[name]; name = name[:max(0, strings.LastIndexByte(name, '/'))] {
			seen[name], pathBytes = true, pathBytes+len(root)+1+len(name)
		}
	}
	return len(seen) - 1, pathBytes
}

// byPath returns the entries, and implied ones for root and for the parents that the file leaves out.
func (f *File) byPath(root string, limits op.Limits) (map[string]*entry, error) {
	want := map[string]*entry{root: {line: 1, implied: true}}
	// Each node costs about 800 bytes of memory, and a path implies one for every two of its bytes. A file that names all its nodes
	// needs ten times as much text.
	allowed := 100_000 + f.bytes/20
	left := allowed
	for _, e := range f.entries {
		path := absolute(root, e.name)
		switch {
		case op.CheckPath(path) != nil:
			return nil, errorAt(e.line, "below %s, the path is too long or too deep", root)
		case int64(len(e.data)) > limits.DataBytes:
			return nil, errorAt(e.line, "the data has %d bytes; the limit data_bytes is %d", len(e.data), limits.DataBytes)
		case int64(len(e.acl)) > limits.ACLEntries:
			return nil, errorAt(e.line, "the ACL has %d entries; the limit acl_entries is %d", len(e.acl), limits.ACLEntries)
		}
		want[path] = e
		var parent *entry
		for dir := op.Parent(path); path != root && want[dir] == nil; dir = op.Parent(dir) {
			if parent == nil {
				parent = &entry{line: e.line, implied: true}
			}
			want[dir] = parent
			left--
		}
		if left < 0 {
			return nil, errorAt(e.line, "the paths up to here imply more than %d parents; name each before its children, or split the file", allowed)
		}
	}
	return want, nil
}

func (p *Plan) deleteOthers(have map[string]*Node, want map[string]*entry, prune bool) {
	needed := map[string]bool{}
	for _, path := range slices.Backward(slices.Sorted(maps.Keys(have))) {
		switch n := have[path]; {
		case want[path] != nil:
		case n.Unreadable() || n.foreign() || needed[path]:
			needed[op.Parent(path)] = true
			if prune && n.Unreadable() {
				p.Notes = append(p.Notes, path+" stays: no permission to read it")
			} else if prune && !n.foreign() {
				p.Notes = append(p.Notes, path+" stays: a node below it is ephemeral or unreadable")
			}
		case prune:
			p.Changes = append(p.Changes, Change{Path: path, Old: n})
		default:
			p.Extra++
		}
	}
}

// compare adds the change that makes old, which may be nil, equal to e.
func (p *Plan) compare(path string, old *Node, e *entry, prune bool) error {
	kind, quota := *cmp.Or(e.kind, new(op.Persistent)), *cmp.Or(e.quota, &op.Quota{})
	switch {
	case old == nil:
		n := &Node{Node: op.Node{Path: path, Data: e.data, Stat: op.Stat{Kind: kind, TTL: e.ttl}}, ACL: e.acl, Quota: quota}
		p.Changes = append(p.Changes, Change{Path: path, New: n, line: e.line})
		return nil
	case old.Unreadable():
		return errorAt(e.line, "no permission to read %s", path)
	case old.Stat.Kind == op.Ephemeral:
		return errorAt(e.line, "%s is ephemeral: it belongs to session %s", path, old.Stat.EphemeralOwner)
	case e.implied:
		return nil
	}
	n := *old
	if e.hasData || prune {
		n.Data = e.data
	}
	if e.quota != nil || prune {
		n.Quota = quota
	}
	if e.acl != nil && !slices.Equal(e.acl, op.OpenACL) {
		n.ACL = e.acl
	} else if (e.acl != nil || prune) && old.ownACL() != nil {
		n.ACL = op.OpenACL
	}
	if (e.kind != nil || prune) && (kind != old.Stat.Kind || e.ttl != old.Stat.TTL) {
		p.Notes = append(p.Notes, fmt.Sprintf("%s keeps its kind %s; for %s, delete it first",
			path, kindText(old.Stat.Kind, old.Stat.TTL), kindText(kind, e.ttl)))
	}
	if c := (Change{path, old, &n, e.line}); c.changesData() || c.changesACL() || n.Quota != old.Quota {
		p.Changes = append(p.Changes, c)
	}
	return nil
}
