package vitals

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/op"
)

const (
	maxMarks = 10_000 // seconds with a write
	maxGone  = 10_000 // services
	keepGone = 24 * time.Hour
)

// Past keeps two facts that the state lacks: when this member applied a write, and which services have lost their last
// instance. The node of such a service is a container, so it is deleted at once. Past is safe for concurrent use.
type Past struct {
	mu       sync.Mutex
	marks    []mark          // ascending, at most one for each second
	listed   op.Zxid         // pzxid of discovery.Dir when services was read
	services map[string]bool // paths of the containers that had an instance
	gone     map[string]op.Time
}

// mark says that the member had applied a zxid at a time.
type mark struct {
	zxid op.Zxid
	at   op.Time
}

// Observe takes a state of the member, and the time of its wall clock.
func (p *Past) Observe(v *fsm.View, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m := mark{v.Zxid(), op.Time(now.UnixMilli())}
	switch n := len(p.marks); {
	case n > 0 && m.zxid <= p.marks[n-1].zxid:
		return
	case n > 1 && m.at/1000 == p.marks[n-1].at/1000: // the first mark dates nothing
		p.marks[n-1] = m
	default:
		p.marks = append(p.marks[max(0, n+1-maxMarks):], m)
	}
	p.observeServices(v, m.at)
}

func (p *Past) observeServices(v *fsm.View, now op.Time) {
	super := []op.Identity{op.Super}
	dir := cmp.Or(v.Read(&op.Exists{Path: discovery.Dir}, super).Stat, &op.Stat{})
	if dir.Pzxid == p.listed {
		return
	}
	exists := func(path string) bool { _, ok := v.Usage(path); return ok }
	if p.gone == nil {
		p.gone = map[string]op.Time{}
	}
	maps.DeleteFunc(p.gone, func(path string, at op.Time) bool { return forgotten(at, now.Std()) || exists(path) })
	for path := range p.services {
		if !exists(path) && len(p.gone) < maxGone {
			p.gone[path] = now
		}
	}
	known := p.services
	p.listed, p.services = dir.Pzxid, map[string]bool{}
	for _, n := range v.Read(&op.Children{Path: discovery.Dir, WithStat: true}, super).Nodes {
		if n.Stat.Kind == op.Container && discovery.CheckName(op.Base(n.Path)) == nil && (known[n.Path] || hasInstance(v, n.Path)) {
			p.services[n.Path] = true
		}
	}
}

// hasInstance reports whether the first child of a directory is an instance. Curator keeps its own kind below the same path.
func hasInstance(v *fsm.View, dir string) bool {
	for _, n := range v.Read(&op.Children{Path: dir, WithData: true, Limit: 1}, []op.Identity{op.Super}).Nodes {
		_, ok := discovery.StatusOf(n.Data)
		return ok
	}
	return false
}

func forgotten(gone op.Time, now time.Time) bool { return now.Sub(gone.Std()) > keepGone }

// AppliedAt returns the time of the first observed state with a zxid, or 0 if the observations don't go back so far.
func (p *Past) AppliedAt(z op.Zxid) op.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	i, _ := slices.BinarySearchFunc(p.marks, z, func(m mark, z op.Zxid) int { return cmp.Compare(m.zxid, z) })
	if i == 0 || i == len(p.marks) {
		return 0
	}
	return p.marks[i].at
}

// GoneServices returns the paths of the services that have lost their last instance within a day, and when that happened.
func (p *Past) GoneServices(now time.Time) map[string]op.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.gone, func(_ string, at op.Time) bool { return forgotten(at, now) })
	return maps.Clone(p.gone)
}
