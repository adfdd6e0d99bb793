package vitals

import (
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/protocol/certid"
	"github.com/coord-kv/coord/internal/protocol/health"
	"github.com/coord-kv/coord/internal/protocol/rulekey"
	"github.com/coord-kv/coord/op"
)

const maxOldSubjects = 100 // of each kind

// oldSubjects returns the entries of rules and ACLs that name one of the certificates only by its old text.
func (c caller) oldSubjects(renamed []certid.Names) []health.OldSubject {
	slices.SortFunc(renamed, func(a, b certid.Names) int { return strings.Compare(a.ID, b.ID) })
	partial, whole := byOldText{}, byOldText{}
	for _, n := range renamed {
		if n.Partial {
			partial[n.Old] = append(partial[n.Old], n)
		} else {
			whole[n.Old] = append(whole[n.Old], n)
		}
	}
	return append(c.naming(partial), c.naming(whole)...)
}

func (c caller) naming(certs byOldText) (all []health.OldSubject) {
	if len(certs) == 0 {
		return nil
	}
	for r := range c.view.Access().Rules() {
		for _, n := range certs.onlyIn(r.ACL) {
			if c.administers() && len(all) < maxOldSubjects {
				all = append(all, health.OldSubject{Path: rulekey.Text(r.Path), Rule: true, Text: n.Old, Identity: n.ID, Partial: n.Partial})
			}
		}
	}
	for path, list := range c.view.WithACL(func(list []op.ACL) bool { return len(certs.onlyIn(list)) > 0 }) {
		for _, n := range certs.onlyIn(list) {
			if len(all) == maxOldSubjects {
				return all
			}
			s := health.OldSubject{Partial: n.Partial}
			if c.maySee(path) {
				s.Path = path
				s.Text = n.Old
				s.Identity = n.ID
			}
			all = append(all, s)
		}
	}
	return all
}

type byOldText map[string][]certid.Names

// onlyIn returns a certificate for each entry with an old text, unless the list has another name of all these certificates.
func (certs byOldText) onlyIn(list []op.ACL) (found []certid.Names) {
	unnamed := func(n certid.Names) bool {
		return !slices.ContainsFunc(list, func(e op.ACL) bool {
			return e.Scheme == certid.Scheme && (e.ID == n.ID || slices.Contains(n.Others, e.ID))
		})
	}
	for _, e := range list {
		if i := slices.IndexFunc(certs[e.ID], unnamed); i >= 0 && e.Scheme == certid.Scheme {
			found = append(found, certs[e.ID][i])
		}
	}
	return found
}
