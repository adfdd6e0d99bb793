package dns

import (
	"context"
	"iter"
	"net/netip"
	"strings"
	"sync"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/op"
)

// index has the instances of a service, so arranged that a query touches only those of its
// response. Queries share it.
type index struct {
	byTag   map[string]*targets // by the tag in lower case; "" has all instances
	parents map[string]bool     // "eu", if there is a tag "v1.eu"
	bytes   int                 // approximate memory
}

// targets has the usable instances that can give a record of each type. Both a and aaaa have those
// with a host name.
type targets struct{ srv, a, aaaa pool }

// target is where an instance listens.
type target struct {
	addr netip.Addr
	host string // if addr isn't valid
	port uint16
}

// Approximate sizes of the parts of an index, without their strings.
const (
	targetBytes = 48
	placeBytes  = 24 // of an instance in the pools of one tag
	tagBytes    = 160
)

// minCachedNodes is the size of a service below which each query reads it.
const minCachedNodes = 8

// indexOf returns the index of a service in the state v or a newer one, as anyone may read it.
func (s *Server) indexOf(ctx context.Context, v *fsm.View, service string) (x *index, err error) {
	build := func() (*index, int, error) {
		registry := discovery.New(frontend.StateConn{State: v})
		list, _, err := registry.Resolve(ctx, service, discovery.Query{}, op.ReadOptions{})
		built := newIndex(list)
		return built, built.bytes, err
	}

	dir := op.Join(discovery.Dir, service)
	if size, _ := v.Usage(dir); size.Nodes < minCachedNodes {
		x, _, err = build()
	} else {
		x, _, err = s.indexes.Get(v, dir, build)
	}
	return x, err
}

func newIndex(list []discovery.Instance) *index {
	x := &index{byTag: map[string]*targets{}, parents: map[string]bool{}, bytes: 2 * tagBytes}
	type candidate struct {
		target *target
		status discovery.Status
	}

	tagged := map[*targets][]candidate{}
	for _, instance := range list {
		t := targetOf(&instance)
		x.bytes += targetBytes + len(t.host)

		for _, tag := range append(instance.Tags, "") {
			all := x.addTag(strings.ToLower(tag)) // also if none of its instances is usable
			tagged[all] = append(tagged[all], candidate{t, instance.Status})
		}
	}

	for all, candidates := range tagged {
		for _, c := range discovery.InUse(candidates, func(c candidate) discovery.Status { return c.status }) {
			all.add(c.target)
			x.bytes += placeBytes
		}
	}
	return x
}

func targetOf(x *discovery.Instance) *target {
	if addr, ok := x.IP(); ok {
		return &target{addr: addr, port: x.Port}
	}
	return &target{host: x.Address, port: x.Port}
}

func (x *index) addTag(tag string) *targets {
	if x.byTag[tag] != nil {
		return x.byTag[tag]
	}

	x.byTag[tag] = &targets{srv: pool{withPort: true}}
	x.bytes += tagBytes + len(tag)
	for _, parent, ok := strings.Cut(tag, "."); ok; _, parent, ok = strings.Cut(parent, ".") {
		x.parents[parent] = true
		x.bytes += placeBytes
	}
	return x.byTag[tag]
}

func (all *targets) add(t *target) {
	all.srv.list = append(all.srv.list, t)
	if !t.addr.Unmap().Is6() {
		all.a.list = append(all.a.list, t)
	}
	if !t.addr.Unmap().Is4() {
		all.aaaa.list = append(all.aaaa.list, t)
	}
}

// pool has the targets from which a response is drawn. It keeps duplicates, so that a machine with
// more instances comes first more often.
type pool struct {
	list     []*target
	withPort bool // otherwise targets that differ only in their ports are duplicates

	counted  sync.Once // most pools are replaced before anyone asks for them
	distinct int
}

func (p *pool) at(i int) target {
	t := *p.list[i]
	if !p.withPort {
		t.port = 0
	}
	return t
}

func (p *pool) countDistinct() {
	seen := make(map[target]bool, len(p.list))
	for i := range p.list {
		seen[p.at(i)] = true
	}
	p.distinct = len(seen)
}

// draw yields the distinct targets of up to maxInstances instances, in random order. It is a
// Fisher-Yates shuffle that notes its swaps in a map, and so needn't copy the list.
func (p *pool) draw(random func(n int) int) iter.Seq[target] {
	p.counted.Do(p.countDistinct)

	return func(yield func(target) bool) {
		seen := map[target]bool{}
		shift := map[int]int{} // position i of the shuffled list has list[i+shift[i]]
		for i := 0; i < maxInstances && len(seen) < p.distinct; i++ {
			j := i + random(len(p.list)-i)
			t := p.at(j + shift[j])
			shift[j] = i + shift[i] - j

			if !seen[t] && !yield(t) {
				return
			}
			seen[t] = true
		}
	}
}
