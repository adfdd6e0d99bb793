package health

import (
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/protocol/condition"
	"github.com/coord-kv/coord/op"
)

// oldKinds has the texts of release 0.3 for the kinds that rules compare. They never change.
var oldKinds = map[string]*condition.Kind{
	"no stream to peer":               condition.PeerUnreachable,
	"the handshake with a peer fails": condition.PeerRefuses,
	"the replacement of a member is in progress, and blocks other changes and automatic replacements": condition.Replacing,
}

// modernize returns a report as a member of this release would have made it. Members up to 0.3 have no codes and kinds, and those up
// to 0.2 no conditions. This is the only function that reads texts.
func modernize(old *Report, now time.Time) *Report {
	self := slices.IndexFunc(old.Members, func(m Member) bool { return m.Name == old.Member })
	if self < 0 || old.Members[self].Code != "" {
		return old
	}
	r := *old
	r.Members = slices.Clone(old.Members)
	for i := range r.Members {
		r.Members[i].Replaced = strings.Contains(r.Members[i].Name, " (old, ")
	}
	m := &r.Members[self]
	switch {
	case m.State == "ok":
		m.Code = OK
	case m.Ready:
		m.Code = Limited
	case strings.HasSuffix(m.State, "linearizable reads wait"):
		m.Code = Stale
	default:
		m.Code = NotReady
	}

	m.Conditions = nil
	add := func(k *condition.Kind, cause string) {
		if k != nil {
			m.Conditions = append(m.Conditions, Export(condition.Condition{Kind: k, Cause: cause}))
		}
	}
	reason := strings.TrimPrefix(m.State, "not ready: ")
	if m.Code != OK {
		add(condition.OfServing(m.Ready, reason), reason)
	}
	if refusal, ok := strings.CutPrefix(reason, "waiting to join: "); ok {
		add(condition.JoinRefused, refusal)
	}
	add(condition.OfMemory(r.State.MemoryUsed, r.State.MemoryLimit), condition.MemoryCause(r.State.MemoryLimit))
	if r.State.OverQuota > 0 {
		add(condition.OverQuota, condition.SoftQuotaCause(r.State.OverQuota))
	}
	if m.CertificateExpires != 0 {
		add(condition.OfCertificates(now, condition.Validity{Until: m.CertificateExpires.Std()}))
	}

	derived := m.Conditions
	for _, c := range old.Members[self].Conditions {
		if slices.ContainsFunc(derived, func(d op.MemberCondition) bool { return d.Name == c.Name }) {
			continue
		}
		c.Kind = c.Name
		if k := oldKinds[c.Problem]; k != nil {
			c.Kind = k.ID
		}
		if _, args, ok := strings.Cut(c.Repair, ": coord "); ok {
			c.Command = "coord " + args
		}
		m.Conditions = append(m.Conditions, c)
	}
	return &r
}
