package admincmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/netip"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/protocol/acltext"
	"github.com/coord-kv/coord/op"
)

// ruleChange finds out who loses permissions when a rule is set or removed.
type ruleChange struct {
	a       *command.Invocation
	scope   string
	covered string // a path that the rule decides
	before  *spec.Rule
	root    spec.ACL // empty if the rule of / itself changes
	err     error    // of a read, which must not keep an administrator from changing the rule
}

func beginRuleChange(ctx context.Context, a *command.Invocation, path string, prefix bool) *ruleChange {
	c := &ruleChange{a: a, scope: scope(path, prefix), covered: path}
	if prefix {
		c.covered += rand.Text() // a name without a rule of its own, or a longer prefix
	}

	c.before = c.ruleAt(ctx, c.covered)
	if path != op.Root {
		c.root = c.ruleAt(ctx, op.Root).ACL
	}
	return c
}

// ruleAt returns the rule that decides at path. Without rules, anyone may do everything.
func (c *ruleChange) ruleAt(ctx context.Context, path string) *spec.Rule {
	r, _, err := coord.Ask(ctx, c.a.Client, spec.ReadRule, &spec.RuleQuery{Path: path})
	c.err = cmp.Or(c.err, err)
	if err != nil || r.Rule == nil {
		return &spec.Rule{ACL: spec.ACL{{Scheme: "world", ID: "anyone", Perms: namedRights["admin"]}}}
	}
	return r.Rule
}

// warn names those to whom the rule that decides now grants less than the one before.
func (c *ruleChange) warn(now *spec.Rule) {
	if c.err != nil {
		c.a.Warn("couldn't find out who loses access to %s: %s", c.scope, command.Reason(c.err))
		return
	}

	for _, l := range losses(c.before, now.ACL, c.root) {
		l.warn(c.a, c.scope)
	}
}

// loss is what a new rule takes away from one identity.
type loss struct {
	who    string
	perms  op.Perm
	source string // of the permissions
}

// losses compares two rules. It leaves out the administrators, whom root names.
func losses(before *spec.Rule, now, root spec.ACL) (all []loss) {
	source := "the cluster was open"
	for i, e := range before.ACL.Entries() {
		if before.Path != "" {
			source = "the rule of " + scope(before.Path, before.Prefix) + " gave " + grants(before.ACL[i:i+1])
		}
		if lost := e.Perms &^ granted(now, e); lost != 0 && granted(root, e)&op.Admin == 0 {
			all = append(all, loss{grantee(e.Scheme, e.ID), lost, source})
		}
	}
	return all
}

func (l loss) warn(a *command.Invocation, where string) {
	a.Warn("%q loses the permission to %s %s: %s", l.who, acltext.Words(l.perms, "and"), where, l.source)
}

// granted returns what acl grants to every caller that the entry who matches.
func granted(acl spec.ACL, who op.ACL) (perms op.Perm) {
	auth := []op.Identity{{Scheme: who.Scheme, ID: who.ID}}
	network, _ := netip.ParsePrefix(who.ID)
	for _, e := range acl.Entries() {
		outer, _ := netip.ParsePrefix(e.ID)
		if op.Permits([]op.ACL{e}, auth, e.Perms) || (outer.Overlaps(network) && outer.Bits() <= network.Bits()) {
			perms |= e.Perms
		}
	}
	return perms
}
