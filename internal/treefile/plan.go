package treefile

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/op"
)

// Plan is the difference between a subtree and a file.
type Plan struct {
	Changes  []Change // quotas of prefixes; deletions, children first; the others, parents first
	Extra    int      // nodes that only pruning would delete
	Notes    []string // differences that remain
	Warnings []string // what can harm an application

	// Containers are listed in the file as directories, and may be the parents of a lock. An attempt
	// to create such a parent outside of a transaction makes it persistent.
	Containers []string

	root   string
	limits op.Limits
	mode   Mode

	have     map[string]*Node // the subtree as it was compared
	replaced map[string]bool  // the nodes whose covering ACL changes
	equal    []op.Op          // checks of the values that stay
	prefixes []prefixEntry    // see ComparePrefixes
}

// Mode says what a plan does with the nodes that exist.
type Mode int

// The modes. None changes the nodes of sessions, or deletes those above them.
const (
	Merge Mode = iota // what the file doesn't mention stays: nodes, data, ACLs and quotas
	Prune             // it is deleted or reset instead
)

// Plan compares the file with the subtree at root, which needn't exist.
// limits are those of the cluster. The error is that of src, or a *userfile.Error with the line that can't be applied.
func (f *File) Plan(root string, src Source, limits op.Limits, mode Mode) (*Plan, error) {
	if f.partial && mode == Prune {
		return nil, errorAt(0, "pruning would delete what this export lacks; run etcdctl get without --limit and --keys-only")
	}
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
	p := &Plan{root: root, limits: limits, mode: mode, have: have, Warnings: slices.Clone(f.lost)}
	p.replaced, p.prefixes = map[string]bool{}, want[root].prefixes
	p.deleteOthers(have, want, mode == Prune)
	children := map[string]int32{}
	for path := range want {
		children[op.Parent(path)]++
	}
	var unknown, jobs []string
	for _, path := range slices.Sorted(maps.Keys(want)) {
		e := want[path]
		if e.unknownSequence {
			unknown = append(unknown, path)
		}
		if have[path] == nil {
			p.create(path, e, children[path])
			if job := op.Parent(path); op.Parent(job) == recipenode.OnceDir && op.Base(path) == recipenode.Period && e.ttl > 0 {
				jobs = append(jobs, op.Base(job))
			}
		} else if err := p.compare(have[path], e); err != nil {
			return nil, err
		}
	}
	if len(p.Containers) > 0 {
		p.Notes = append(p.Notes, "the file lists containers as plain nodes: "+some(p.Containers)+
			". An import makes the parents of a lock persistent; any other container keeps its kind")
	}
	if len(jobs) > 0 { // a period finds the record of its run by its czxid
		p.Warnings = append(p.Warnings, "an imported period of coord once counts as unfinished, so these jobs can run again: "+some(jobs))
	}
	if f.foreign {
		p.warnOfNestedKeys(want)
	}
	if len(unknown) > 0 {
		p.Warnings = append(p.Warnings, WarnOfUnknownSequences(some(unknown)))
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
			return nil, errorAt(e.line, "below %s, the path is too long or too deep: %.200q", root, e.name)
		case int64(len(e.data)) > limits.DataBytes:
			return nil, errorAt(e.line, "the data of %.200q has %d bytes; the limit data_bytes is %d", e.name, len(e.data), limits.DataBytes)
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

// create adds the creation of a node, which gets that many children.
func (p *Plan) create(path string, e *entry, children int32) {
	stat := op.Stat{Kind: *cmp.Or(e.kind, new(op.Persistent)), TTL: e.ttl, NumChildren: children}
	n := &Node{Path: path, Data: e.data, Stat: stat, ACL: e.acl, Quota: *cmp.Or(e.quota, &op.Quota{}), NextSequence: e.nextSequence}
	n.ZooKeeperKind, n.ZooKeeperACL = e.zooKeeperKind, e.zooKeeperACL
	p.Changes = append(p.Changes, Change{Path: path, New: n, line: e.line})
}

// compare adds the change that makes old equal to e.
func (p *Plan) compare(old *Node, e *entry) error {
	switch {
	case old.Unreadable():
		return errorAt(e.line, "no permission to read %s", old.Path)
	case old.Stat.Kind == op.Ephemeral:
		return errorAt(e.line, "%s is ephemeral: it belongs to session %s", old.Path, old.Stat.EphemeralOwner)
	case e.implied:
		return nil
	}

	if p.replaced[old.inherits] && e.restricts() { // the node must not lose its ACL with that change
		old.ACL = op.OpenACL
	}
	c := Change{old.Path, old, e.applied(*old, p.mode == Prune), e.line}
	if old.Covers && c.ChangesACL() {
		p.replaced[old.Path] = true
	}

	kind := *cmp.Or(e.kind, new(op.Persistent))
	if kind == op.Persistent && old.Stat.Kind == op.Container && old.Data == nil && old.OwnACL() == nil {
		p.Containers = append(p.Containers, c.Path)
	} else if (e.kind != nil || p.mode == Prune) && (kind != old.Stat.Kind || e.ttl != old.Stat.TTL) {
		p.Notes = append(p.Notes, fmt.Sprintf("%s keeps its kind %s; for %s, delete it first",
			c.Path, kindText(old.Stat.Kind, old.Stat.TTL), kindText(kind, e.ttl)))
	}
	c.New.NextSequence = max(old.NextSequence, e.nextSequence)
	if !c.Empty() {
		p.Changes = append(p.Changes, c)
	}

	// Without these checks, two imports at once could leave the values of neither file. Other kinds
	// of nodes are renewed or deleted all the time.
	if p.mode == Prune && e.hasData && !c.ChangesData() && old.Stat.Kind == op.Persistent {
		p.equal = append(p.equal, &op.Check{Path: c.Path, If: c.unchanged()})
	}
	return nil
}

// applied returns n with the data, ACL and quota of e. With reset, what e doesn't mention gets its default.
func (e *entry) applied(n Node, reset bool) *Node {
	if e.hasData || reset {
		n.Data = e.data
	}
	if e.quota != nil || reset {
		n.Quota = *cmp.Or(e.quota, &op.Quota{})
	}
	if e.restricts() {
		// An equal ACL never begins to cover, because an older file doesn't say whether it did.
		if n.Covers || !slices.Equal(n.ACL, e.acl) {
			n.ZooKeeperACL = e.zooKeeperACL
		}
		n.ACL = e.acl
	} else if (e.acl != nil || reset) && n.OwnACL() != nil {
		n.ACL, n.ZooKeeperACL = op.OpenACL, false
	}
	return &n
}

// WarnOfUnknownSequences returns the warning for directories whose records lack their sequence numbers.
func WarnOfUnknownSequences(dirs string) string {
	return "release 0.4 has deleted " + dirs + ", and hasn't recorded their sequence numbers: " +
		"their sequence nodes can get numbers that were used before. ClickHouse then drops inserts"
}

// some names the first few of a list.
func some(names []string) string {
	const most = 5
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}
