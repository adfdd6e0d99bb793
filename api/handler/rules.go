package handler

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/certid"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

func newRule(r fsm.Rule) *spec.Rule {
	out := &spec.Rule{ACL: spec.ACL{}}
	out.Path, out.Prefix = rulekey.Split(r.Path)
	for _, e := range r.ACL {
		out.ACL = append(out.ACL, spec.ACLEntry{Scheme: e.Scheme, ID: e.ID, Perms: spec.Perms(e.Perms.String())})
	}
	return out
}

// ListRules answers spec.ListRules.
func ListRules(_ context.Context, x Request, _ *spec.None) (*spec.Rules, error) {
	out := &spec.Rules{Rules: []spec.Rule{}}
	for r := range x.State().Access().Rules() {
		if err := x.Weigh(1); err != nil {
			return nil, err
		}
		out.Rules = append(out.Rules, *newRule(r))
	}
	return out, nil
}

// ReadRule answers spec.ReadRule.
func ReadRule(_ context.Context, x Request, in *spec.RuleQuery) (*spec.Rights, error) {
	v := x.State()
	a := x.State().Access()
	who := []op.Identity{spec.ParseIdentity(cmp.Or(in.For, "anyone"))}
	if err := checkIdentity(a, who[0].Scheme, who[0].ID); err != nil {
		return nil, err
	}
	if who[0].Scheme == certid.Scheme {
		names, _ := certid.Parse(who[0].ID)
		own, aliases := names.Identities()
		who = append(own, aliases...)
	}
	super := x.IsSuper(who[0])
	if super {
		who = append(who, op.Super)
	}
	allowed, denied := RightsAt(v, in.Path, who)
	out := &spec.Rights{Path: in.Path, Administrator: a.Administers(who), Super: super, Perms: allowed.String(), DeniedByACL: denied.String()}
	if a.HasRules() {
		out.Rule = newRule(a.RuleFor(in.Path))
	}
	return out, nil
}

// RightsAt returns what the rules allow at a path, and which of the rights to read, write and administer the node's ACL takes away.
func RightsAt(v *fsm.View, path string, who []op.Identity) (allowed, denied op.Perm) {
	_, exists := v.Usage(path)
	for perm := op.Read; perm <= op.Admin; perm <<= 1 {
		if !v.Access().Allows(path, who, perm) {
			continue
		}
		allowed |= perm
		if exists && perm != op.Make && perm != op.Remove && !v.May(path, who, perm) {
			denied |= perm
		}
	}
	return allowed, denied
}

// checkIdentity returns an error if a rule can't name the identity. The state machine decides that too, but gives no reason.
func checkIdentity(a *fsm.Access, scheme, id string) error {
	if _, ok := a.Account(id); scheme == "user" && !ok {
		return op.Errorf(op.InvalidACL, noAccount, id)
	}
	if _, ok := certid.Parse(id); scheme == certid.Scheme && !ok {
		return op.Errorf(op.InvalidACL, "%.100q can't match a certificate: write its subject, such as x509:CN=shop,O=Example, or "+
			"x509:URI:NAME or x509:DNS:NAME; coord whoami shows them to its holder", scheme+":"+id)
	}
	if _, ok := op.ResolveACL([]op.ACL{{Perms: op.Read, Scheme: scheme, ID: id}}, nil); !ok {
		return op.Errorf(op.InvalidACL, "%.100q is not an identity such as user:shop, world:anyone, x509:CN=shop, ip:10.0.0.0/8, "+
			"sasl:NAME or digest:NAME:HASH", scheme+":"+id)
	}
	return nil
}

// checkPrefix returns an error if no rule or quota, as what says, can have the prefix. The state
// machine gives no reason.
func checkPrefix(prefix, what string) error {
	if rulekey.ValidPrefix(prefix) {
		return nil
	}
	return op.Errorf(op.BadPath, "%.100q is not a prefix such as /queues/shop-: it must end in a hyphen, and lie directly in "+
		"the directory of a recipe, such as /locks, /services or /config. For a subtree such as /shop, set a %s without prefix", prefix, what)
}

// explainShards replaces the error for a valid prefix that the state version doesn't allow yet.
func explainShards(err error, prefix string) error {
	if !is(err, op.BadPath) || !rulekey.InShards(prefix) || len(prefix) > op.MaxRulePathBytes {
		return err
	}
	return &op.Error{Code: op.PreconditionFailed, Outcome: op.Decided, Detail: fmt.Sprintf(
		"a prefix in /shards needs state version %d; upgrade all members, and run coord upgrade", stateversion.ShardPrefixes)}
}

// checkNoPattern returns an error if a name in the path of a rule ends in *. Such a rule would
// cover only a node with that very name. A name such as *.example.com is meant literally.
func checkNoPattern(path string) error {
	star := strings.Index(path+"/", "*/")
	if star < 0 || op.CheckPath(path) != nil {
		return nil
	}

	instead := fmt.Sprintf("a rule covers everything below its path, so set it on %.200q, or on each node", op.Parent(path[:star+1]))
	if stem := strings.TrimRight(path[:star], "*"); rulekey.ValidPrefix(stem) {
		instead = fmt.Sprintf("for all names with this prefix, set the rule of %.200q with --prefix, or ?prefix in the URL", stem)
	}
	return op.Errorf(op.BadPath, "* is no wildcard, and no name in a rule's path may end in it; %s", instead)
}

// PutRule answers spec.PutRule.
func PutRule(ctx context.Context, x Request, in *spec.RuleSettings) (*spec.Rule, error) {
	if err := checkNoPattern(in.Path); err != nil {
		return nil, err
	}
	for _, e := range in.ACL {
		if err := checkIdentity(x.State().Access(), e.Scheme, e.ID); err != nil {
			return nil, err
		}
	}

	r := fsm.Rule{Path: in.Path, ACL: certid.Translate(in.ACL.Entries())}
	if in.Prefix {
		if err := checkPrefix(in.Path, "rule"); err != nil {
			return nil, err
		}
		r.Path = rulekey.OfPrefix(in.Path)
	}

	_, err := x.Do(ctx, (*op.SetRule)(&r))
	if in.Prefix {
		err = explainShards(err, in.Path)
	}
	if in.Path == op.Root {
		err = errcode.Explain(err, op.PreconditionFailed, "the rule of / must name an administrator: an account with a valid token, or a certificate")
	}
	err = errcode.Explain(err, op.PreconditionFailed, "the first rule must be that of /, which names the administrators")
	err = errcode.Explain(err, op.InvalidACL, "a rule needs at least one entry, and each entry at least one permission")
	return newRule(r), errcode.Explain(err, op.BadPath, "the path of a rule has at most %d bytes", op.MaxRulePathBytes)
}

// DeleteRule answers spec.DeleteRule.
func DeleteRule(ctx context.Context, x Request, in *spec.NodePath) (*spec.DeletedName, error) {
	_, err := x.Do(ctx, &op.RemoveRule{Path: in.Path})
	err = errcode.Explain(err, op.PreconditionFailed, "the rule of / can only be removed after all others")

	missing := "%s has no rule of its own"
	if key := rulekey.OfPrefix(in.Path); x.State().Access().RuleFor(key).Path == key {
		missing = "%s has only a prefix rule: remove it with --prefix, or ?prefix in the URL"
	}
	return &spec.DeletedName{Name: in.Path, Deleted: true}, errcode.Explain(err, op.NoNode, missing, in.Path)
}

// DeletePrefixRule answers spec.DeletePrefixRule.
func DeletePrefixRule(ctx context.Context, x Request, in *spec.NodePath) (*spec.DeletedName, error) {
	_, err := x.Do(ctx, &op.RemoveRule{Path: rulekey.OfPrefix(in.Path)})
	return &spec.DeletedName{Name: in.Path, Deleted: true}, errcode.Explain(err, op.NoNode, "no rule has the prefix %s", in.Path)
}
