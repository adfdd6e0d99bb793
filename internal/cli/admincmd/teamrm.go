package admincmd

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/op"
)

func removeTeam(g *command.Globals) *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use:   "rm TEAM",
		Short: "Remove a team with its account, sessions, data, quotas and rules",
		Long: `Remove a team with its account, sessions, data, quotas and rules. Stop its programs first, because their locks pass
on at once. A recipe with the team's prefix stays if its own rule names only other accounts.

The command lists all that, with whatever other accounts may use, and asks. Without a terminal, it only lists, unless
you add -y. With -o json, the list has every name. A second run finishes an interrupted one.

Exit code 1: it has only listed, or has failed. 3: there is no such team. 4: the account is an administrator, or yours.

See ` + manual.Ref("docs/operate/teams.md#remove-a-team") + `.`,
		Example:           "  coord teams rm shop\n  coord teams rm shop -y",
		Args:              positional("name of the team"),
		ValidArgsFunction: g.CompleteName(listTeams),
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error {
			name := args[0]
			if isReserved(name) || !op.ValidAccountName(name) {
				return command.UsageError(a.Cmd, fmt.Errorf("%.100q can't be a team's name", name))
			}

			t, err := readTeam(ctx, a, name, "remove")
			if err != nil {
				return err
			}
			r, err := planRemoval(ctx, t)
			if err != nil {
				return adminFailed(err, listRulesCommand, "remove the team %s", name)
			}
			if err := r.propose(yes); err != nil {
				return err
			}
			if err := r.run(ctx); err != nil {
				return t.unfinished(err, "remove")
			}

			a.Note("the team %s is removed, with %s", name, phrase.Plural(int(r.deleted), "node"))
			return nil
		}),
	}
	c.Flags().BoolVarP(&yes, "yes", "y", false, "don't ask for confirmation")
	return g.WithFlags(c)
}

func listTeams(ctx context.Context, c *coord.Client) []string {
	l, _, err := coord.Ask(ctx, c, spec.ListRules, &spec.None{})
	if err != nil {
		return nil
	}
	return teamNames(l.Rules)
}

// teamRemoval has what goes with a team. Its exported fields are the output of -o json.
type teamRemoval struct {
	*team
	deleted int64 // nodes

	Team     string         `json:"team"`
	Account  bool           `json:"account"`
	Sessions []op.SessionID `json:"sessions"`
	Nodes    []string       `json:"nodes"`
	Quotas   []place        `json:"quotas"`
	Rules    []spec.Rule    `json:"rules"`
}

func planRemoval(ctx context.Context, t *team) (*teamRemoval, error) {
	r := &teamRemoval{team: t, Team: t.name, Account: t.account != nil, Sessions: []op.SessionID{}, Quotas: []place{}}

	nodes, err := r.doomedNodes(ctx)
	if err != nil {
		return nil, err
	}
	if !t.exists(len(nodes) > 0) {
		return nil, t.noTeam()
	}
	r.Nodes = append([]string{}, nodes...)

	// A second run finds the team by the rule of its subtree, so that goes last.
	subtree := t.rule(t.places[0])
	for _, rule := range t.ownRules() {
		if rule.Path != subtree.Path && !t.spares(place{rule.Path, rule.Prefix}) {
			r.Rules = append(r.Rules, rule)
		}
	}
	r.Rules = append(r.Rules, *subtree)

	who, _, err := command.Ask(ctx, t.a, spec.WhoAmI, &spec.None{})
	if err != nil {
		return nil, err
	}
	if who.Account != nil && who.Account.Name == t.name { // an administrator by its certificate or address
		return nil, t.refusal("remove", "this command uses the team's own token", "give another account's token with --token-file or COORD_TOKEN")
	}

	sessions, err := sessionsOf(ctx, t.a, t.name)
	if err != nil {
		return nil, err
	}
	for _, s := range sessions {
		r.Sessions = append(r.Sessions, s.ID)
	}
	for _, q := range t.quotas {
		if p := (place{q.Path, q.Prefix}); t.owns(p.Path) && !t.spares(p) {
			r.Quotas = append(r.Quotas, p)
		}
	}
	return r, nil
}

// recipeRule returns the rule that decides about the recipes at p, or nil if that is the rule of the
// team's own prefix or one above it. Rules inside a recipe don't count: it goes or stays as a whole.
func (t *team) recipeRule(p place) *spec.Rule {
	names := strings.Split(withoutRoot(p.Path), "/")
	if len(names) < 3 || !rulekey.IsRecipeDir(names[1]) || names[1] == t.name {
		return nil
	}

	recipe := strings.Join(names[:3], "/")
	if r := t.rule(place{Path: recipe}); r != nil && !p.Prefix {
		return r
	}
	for _, prefix := range slices.Backward(slices.Collect(rulekey.Prefixes(recipe))) {
		if r := t.rule(place{prefix, true}); r != nil && len(op.Base(prefix)) > len(t.name+"-") {
			return r
		}
	}
	return nil
}

// spares reports whether the recipes at p have the team's prefix, but a rule has given them to
// others. An entry for anyone doesn't, because it includes the team.
func (t *team) spares(p place) bool {
	r := t.recipeRule(p)
	namesSomebody := func(e spec.ACLEntry) bool { return e.Scheme != "world" }
	return r != nil && !namesAccount(r.ACL, t.name) && slices.ContainsFunc(r.ACL, namesSomebody)
}

// doomedNodes returns the top nodes of all that goes with the team.
func (r *teamRemoval) doomedNodes(ctx context.Context) ([]string, error) {
	nodes, err := r.nodes(ctx)
	return slices.DeleteFunc(nodes, func(path string) bool { return r.spares(place{Path: path}) }), err
}

// exists reports whether the name is a team's. The rule of the subtree must name its account, or be
// empty if that has been removed. A rule of a prefix doesn't suffice, because it may be a grant by
// the owner of that name. Without any, the data is that of an ordinary account.
func (t *team) exists(hasNodes bool) bool {
	subtree := t.rule(t.places[0])
	if subtree == nil || (len(subtree.ACL) > 0 && !namesAccount(subtree.ACL, t.name)) {
		return false
	}
	return !hasNodes || slices.ContainsFunc(t.places[1:], func(p place) bool { return t.rule(p) != nil })
}

func (t *team) noTeam() error {
	e := t.refusal("remove", fmt.Sprintf("there is no such team: it would have a rule of /%s that names its account, and prefix rules such as /queues/%[1]s-", t.name), listRulesCommand)
	e.Code = command.ExitNotFound
	if t.account != nil {
		e.Next = "to remove only the account: " + command.Proposal("accounts rm", t.name)
	}
	return e
}

// propose lists what will go, and returns an error unless the user agrees.
func (r *teamRemoval) propose(yes bool) error {
	a := r.a
	if a.Output == "json" {
		if err := a.Out.Encode(r); err != nil {
			return err
		}
	} else if !a.Quiet || !yes {
		a.Out.Table(r.rows())
	}
	if err := a.Out.Flush(); err != nil {
		return err
	}
	r.warn()
	return a.Confirm(yes, "Remove the team "+r.name+" with all this?")
}

func (r *teamRemoval) rows() (rows [][]string) {
	if r.Account {
		rows = append(rows, []string{"remove", "the account " + r.name + ", with " + phrase.Plural(len(r.account.Tokens), "token")})
	}
	if n := len(r.Sessions); n > 0 {
		rows = append(rows, []string{"end", fmt.Sprintf("its sessions and leases (%d)", n)})
	}
	for _, paths := range byDirectory(r.Nodes) {
		rows = append(rows, []string{"delete", some(paths, 10)})
	}
	return append(rows, []string{"remove", phrase.Plural(len(r.Quotas), "quota") + " and " + phrase.Plural(len(r.Rules), "rule")})
}

// warn names what the removal does to others, and to programs that still run.
func (r *teamRemoval) warn() {
	root := r.rule(place{Path: op.Root})
	for _, rule := range r.Rules {
		others := slices.DeleteFunc(slices.Clone(rule.ACL), func(e spec.ACLEntry) bool {
			administrator := granted(root.ACL, op.ACL{Scheme: e.Scheme, ID: e.ID})&op.Admin != 0
			return administrator || namesAccount(spec.ACL{e}, r.name)
		})
		if len(others) > 0 {
			r.a.Warn("others may use %s, which goes too: %s", scope(rule.Path, rule.Prefix), grants(others))
		}
	}

	if len(r.Sessions) > 0 {
		r.a.Warn("programs of %s may still run; their locks pass on at once, even while they work", r.name)
	}
	for _, rule := range r.ownRules() {
		if p := (place{rule.Path, rule.Prefix}); r.spares(p) && r.recipeRule(p) == r.rule(p) {
			r.a.Note("%s stays, because its rule names only others: %s", p, grants(rule.ACL))
		}
	}
	for _, other := range r.inner {
		r.a.Note("the names that begin with %s- stay where %[1]s has its own prefix rules", other)
	}
}

// run first removes the account, which stops the team's writes. The rules go last, because the
// rules above them then apply to whatever is left.
func (r *teamRemoval) run(ctx context.Context) error {
	r.a.Progress("removing the team %s", r.name)
	if err := r.unshare(ctx); err != nil {
		return err
	}
	if err := remove(ctx, r.a, spec.DeleteAccount, &spec.AccountName{Account: r.name}); err != nil {
		return err
	}
	if err := r.endSessions(ctx); err != nil {
		return err
	}
	if err := r.deleteNodes(ctx); err != nil {
		return err
	}

	for _, q := range r.Quotas {
		if !q.Prefix { // it has gone with its node
			continue
		}
		if err := remove(ctx, r.a, spec.DeletePrefixQuota, &spec.NodePath{Path: q.Path}); err != nil {
			return err
		}
	}

	for _, rule := range r.Rules {
		route := spec.DeleteRule
		if rule.Prefix {
			route = spec.DeletePrefixRule
		}
		if err := remove(ctx, r.a, route, &spec.NodePath{Path: rule.Path}); err != nil {
			return err
		}
	}

	// Until their rules went, other accounts could create a shared queue or lock again.
	left, err := r.doomedNodes(ctx)
	switch {
	case err != nil:
		r.a.Warn("couldn't check whether others have created nodes of %s again: %s", r.name, command.Reason(err))
	case len(left) > 0:
		r.a.Warn("others have created %s again; delete that with: %s", some(left, 10), r.a.Advise("rm -R", left[0]))
	}
	return nil
}

// unshare takes all others out of the rules by which a second run tells what is the team's. Without
// the account, these would otherwise name only others.
func (r *teamRemoval) unshare(ctx context.Context) error {
	others := func(e spec.ACLEntry) bool { return !namesAccount(spec.ACL{e}, r.name) }
	for _, rule := range r.Rules {
		p := place{rule.Path, rule.Prefix}
		decides := p == r.places[0] || r.recipeRule(p) == r.rule(p)
		if !decides || len(rule.ACL) < 2 {
			continue
		}

		in := &spec.RuleSettings{Path: p.Path, Prefix: p.Prefix, ACL: slices.DeleteFunc(slices.Clone(rule.ACL), others)}
		_, _, err := command.Ask(ctx, r.a, spec.PutRule, in)
		if err = unless(err, op.BadPath); err != nil { // an old rule whose name ends in * can only be removed
			return err
		}
	}
	return nil
}

// remove sends a request that removes something, which may be gone already.
func remove[In, Out any](ctx context.Context, a *command.Invocation, route spec.Route[In, Out], in *In) error {
	_, _, err := command.AskToDelete(ctx, a, route, in, command.WriteOptions{})
	return unless(err, op.NoNode, op.NoSession, op.SessionExpired)
}

// endSessions lists the sessions again, because programs may have opened more during the question.
func (r *teamRemoval) endSessions(ctx context.Context) error {
	sessions, err := sessionsOf(ctx, r.a, r.name)
	if err != nil {
		return err
	}

	for i, s := range sessions {
		r.a.Progress("ending sessions: %d of %d", i, len(sessions))
		if err := remove(ctx, r.a, spec.OfSessions.Close, &spec.SessionName{ID: s.ID.String()}); err != nil {
			return err
		}
	}
	return nil
}

func (r *teamRemoval) deleteNodes(ctx context.Context) error {
	nodes, err := r.doomedNodes(ctx)
	if err != nil {
		return err
	}

	for dir, paths := range byDirectory(nodes) {
		n, err := r.a.DeleteChildren(ctx, dir, paths)
		r.deleted += n
		if err != nil {
			return err
		}
	}
	return nil
}

// byDirectory yields each run of paths with the same parent.
func byDirectory(paths []string) iter.Seq2[string, []string] {
	return func(yield func(string, []string) bool) {
		for len(paths) > 0 {
			dir, n := op.Parent(paths[0]), 1
			for n < len(paths) && op.Parent(paths[n]) == dir {
				n++
			}
			if !yield(dir, paths[:n]) {
				return
			}
			paths = paths[n:]
		}
	}
}
