package fsm

import (
	"cmp"
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"strings"

	"github.com/coord-kv/coord/op"
)

// grant says that the rule of a path has an entry for an identity. The policy has them sorted by identity and then by path, so
// that no question about one caller reads all rules.
type grant struct {
	to   op.Identity // a network is in its canonical form
	path string
}

func compareGrants(a, b grant) int {
	return cmp.Or(strings.Compare(a.to.Scheme, b.to.Scheme), strings.Compare(a.to.ID, b.to.ID), strings.Compare(a.path, b.path))
}

func grantOf(path string, e op.ACL) grant {
	if e.Scheme == "ip" {
		if network, err := netip.ParsePrefix(e.ID); err == nil {
			e.ID = network.Masked().String()
		}
	}
	return grant{op.Identity{Scheme: e.Scheme, ID: e.ID}, path}
}

// namesFrom reports whether a rule names the caller whose path is at least from, and begins with prefix.
func (a *policy) namesFrom(from, prefix string, auth []op.Identity) bool {
	for id := range a.grantees(auth) {
		if g := a.firstGrant(grant{id, from}); g.to == id && strings.HasPrefix(g.path, prefix) {
			return true
		}
	}
	return false
}

// RulesNaming returns the paths of the first n rules that have an entry for the caller, in order.
func (a *Access) RulesNaming(auth []op.Identity, n int) (paths []string) {
	p := a.Policy.(*policy)
	for id := range p.grantees(auth) {
		end := len(paths) + n
		for g := range p.grants.Ascend(grant{to: id}) {
			if g.to != id || len(paths) == end {
				break
			}
			paths = append(paths, g.path)
		}
	}

	slices.Sort(paths)
	paths = slices.Compact(paths)
	return paths[:min(len(paths), n)]
}

// firstGrant returns the first grant that isn't below from, or the zero value.
func (a *policy) firstGrant(from grant) grant {
	for g := range a.grants.Ascend(from) {
		return g
	}
	return grant{}
}

// grantees yields each identity by which a rule can name the caller. The networks of its address come last, because they are many.
func (a *policy) grantees(auth []op.Identity) iter.Seq[op.Identity] {
	return func(yield func(op.Identity) bool) {
		if !yield(op.Identity{Scheme: "world", ID: "anyone"}) {
			return
		}
		for _, id := range auth {
			if !yield(id) {
				return
			}
		}
		if a.firstGrant(grant{to: op.Identity{Scheme: "ip"}}).to.Scheme != "ip" {
			return
		}
		for _, id := range auth {
			addr, err := netip.ParseAddr(id.ID)
			if id.Scheme != "ip" || err != nil || addr.Zone() != "" {
				continue
			}
			addr = addr.Unmap()
			for bits := range addr.BitLen() + 1 {
				if !yield(op.Identity{Scheme: "ip", ID: netip.PrefixFrom(addr, bits).Masked().String()}) {
					return
				}
			}
		}
	}
}

// maxGrantees is the number of entries of rules and ACLs that Grantees looks at.
const maxGrantees = 1000

// Grantees returns a text that two callers have in common only if they have the same rights in this state. It lists those entries of
// all rules and ACLs that match the caller, so an address or a certificate that none names makes no difference. In a state with very
// many entries, it lists the caller's identities instead.
func (v *View) Grantees(auth []op.Identity) string {
	s := v.State.(*state)
	matched := []string{fmt.Sprint(slices.Contains(auth, op.Super))}
	looked := 0
	for list := range s.accessLists() {
		looked += 1 + len(list)
		if looked > maxGrantees {
			return fmt.Sprintf("%q", auth)
		}
		for _, e := range list {
			if op.Permits([]op.ACL{e}, auth, e.Perms) {
				matched = append(matched, e.Scheme+":"+e.ID)
			}
		}
	}
	slices.Sort(matched)
	return fmt.Sprintf("entries %q", slices.Compact(matched))
}

// accessLists yields the list of each rule and of each distinct ACL.
func (s *state) accessLists() iter.Seq[[]op.ACL] {
	return func(yield func([]op.ACL) bool) {
		for _, list := range s.access.rules.Snapshot().All() {
			if !yield(list) {
				return
			}
		}
		for _, a := range s.nodes.acls.Snapshot().All() {
			if !yield(a.ref.List) {
				return
			}
		}
	}
}
