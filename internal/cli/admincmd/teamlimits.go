package admincmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/op"
)

// The numbers in this file suit a team of about 100 processes. docs/operate/teams.md has them in a
// table.

const mib = 1 << 20

const teamRate = 500

// teamLimits is in the order of limits.AccountUse.Gauges.
var teamLimits = [...]int64{1000, 16 * mib, 500, 2 * mib}

type teamQuota struct {
	place
	spec.Quota
}

// quotasOf returns the quotas of a new team. The other recipes keep only what belongs to a session,
// and a quota on locks would keep the workers of a full team from emptying its queues.
func quotasOf(name string) (all []teamQuota) {
	for _, root := range teamRoots {
		all = append(all, teamQuota{place{Path: root + "/" + name}, spec.Quota{HardCount: 10_000, HardBytes: 16 * mib}})
	}

	add := func(nodes, bytes int64, dirs ...string) {
		for _, dir := range dirs {
			all = append(all, teamQuota{place{dir + "/" + name + "-", true}, spec.Quota{HardCount: nodes, HardBytes: bytes}})
		}
	}
	add(50_000, 16*mib, "/queues")
	add(20_000, 16*mib, "/config")
	add(20_000, 4*mib, "/once")
	add(10_000, 1*mib, "/counters", "/fences", "/barriers", "/latches")
	return all
}

// tooTight reports whether a new limit could stop a team that is already running. Its use is
// that of one moment, so the limit must leave as much again.
func tooTight(used, limit int64) bool { return used > limit/2 }

func (s *teamSetup) addLimits(ctx context.Context) error {
	in := spec.AccountLimits{AccountName: accountName(s.name)}
	running, n := len(s.account.Tokens) > 0, 0
	switch {
	case s.account.Rate > 0:
	case running: // no route reports an account's writes a second
		s.a.Warn("%s has no rate, and gets none, because its programs may need more; choose a few times their peak: %s",
			s.name, s.a.Advise(fmt.Sprintf("accounts set %s --rate %d", s.name, teamRate)))
	default:
		in.Rate, n = new(int64(teamRate)), 1
	}

	if running {
		raiseToBusiest(ctx, s.a, *s.account)
	}
	fields := [...]**int64{&in.Sessions, &in.Results, &in.Connections, &in.ByteRate}
	for i, g := range s.account.Limits.Gauges() {
		switch {
		case g.Limit > 0:
		case tooTight(g.Used, teamLimits[i]):
			s.a.Warn("%s gets no %s limit, because it already uses %s; choose one: %s",
				s.name, g.Name, g, s.a.Advise(fmt.Sprintf("accounts set %s --%s %d", s.name, g.Name, 3*g.Used)))
		default:
			*fields[i] = new(teamLimits[i])
			n++
		}
	}
	if n == 0 {
		return nil
	}

	account, _, err := command.Ask(ctx, s.a, spec.LimitAccount, &in)
	if err == nil {
		s.account, s.added = account, append(s.added, phrase.Plural(n, "limit"))
	}
	return err
}

func (s *teamSetup) addQuotas(ctx context.Context) error {
	before := len(s.quotas)
	for _, q := range quotasOf(s.name) {
		if s.quota(q.place) != nil {
			continue
		}
		if err := s.addQuota(ctx, q); err != nil {
			return err
		}
	}

	if n := len(s.quotas) - before; n > 0 {
		s.added = append(s.added, phrase.Plural(n, "quota"))
	}
	return nil
}

func (s *teamSetup) addQuota(ctx context.Context, q teamQuota) error {
	paths, err := s.nodesAt(ctx, q.place)
	if err != nil {
		return err
	}
	nodes, bytes, err := s.measure(ctx, paths)
	if err != nil {
		return err
	}
	if tooTight(nodes, q.HardCount) || tooTight(bytes, q.HardBytes) {
		flags := fmt.Sprintf(" --hard-count %d --hard-bytes %dMiB", max(q.HardCount, 3*nodes), max(q.HardBytes, 3*bytes)/mib)
		s.a.Warn("%s gets no quota, because it already has %s with %s; choose one: %s",
			q.place, phrase.Plural(int(nodes), "node"), phrase.Mebibytes(bytes), s.a.Advise("quotas set "+q.args()+flags))
		return nil
	}

	node, route := spec.NodePath{Path: q.Path}, spec.PutQuota
	switch {
	case q.Prefix:
		route = spec.PutPrefixQuota
	case len(paths) == 0:
		in := &spec.NodeWrite{NodePath: node, Parents: true}
		_, _, err := command.Ask(ctx, s.a, spec.PutNode, in, command.WriteOptions{Absent: true}.Header())
		if err := unless(err, op.NodeExists); err != nil {
			return err
		}
	}

	if _, _, err := command.Ask(ctx, s.a, route, &spec.QuotaWrite{NodePath: node, Quota: q.Quota}); err != nil {
		return err
	}
	s.quotas = append(s.quotas, spec.QuotaUse{Path: q.Path, Prefix: q.Prefix, Quota: q.Quota})
	return nil
}

// measure returns the size of subtrees.
func (s *teamSetup) measure(ctx context.Context, paths []string) (nodes, bytes int64, _ error) {
	for i, path := range paths {
		s.a.Progress("measuring %s: %d of %d", op.Parent(path), i, len(paths))
		u, _, err := command.Ask(ctx, s.a, spec.ReadQuota, &spec.NodePath{Path: path})
		if err == nil {
			nodes, bytes = nodes+u.Nodes, bytes+u.Bytes
		} else if unless(err, op.NoNode) != nil {
			return 0, 0, err
		}
	}
	return nodes, bytes, nil
}

// quota returns the quota of exactly this place, or nil.
func (t *team) quota(p place) *spec.Quota {
	if i := slices.IndexFunc(t.quotas, func(q spec.QuotaUse) bool { return p == place{q.Path, q.Prefix} }); i >= 0 {
		return &t.quotas[i].Quota
	}
	return nil
}

func (s *teamSetup) describeLimits() string {
	l := s.account.Limits
	var all []string
	add := func(limit int64, text string) {
		if limit > 0 {
			all = append(all, text)
		}
	}

	add(int64(s.account.Rate), phrase.Plural(s.account.Rate, "write")+" a second")
	add(l.Sessions.Limit, phrase.Plural(int(l.Sessions.Limit), "session"))
	add(l.Results.Limit, exactSize(l.Results.Limit)+" of stored responses")
	add(l.Connections.Limit, phrase.Plural(int(l.Connections.Limit), "connection"))
	add(l.ByteRate.Limit, exactSize(l.ByteRate.Limit)+" a second in large writes")
	return cmp.Or(strings.Join(all, ", "), "none")
}

// describeQuotas names the places with the same hard limits together.
func (s *teamSetup) describeQuotas() string {
	var texts []string
	places := map[string][]string{}
	for _, each := range quotasOf(s.name) {
		q := s.quota(each.place)
		if q == nil {
			continue
		}

		var limits []string
		if q.HardCount > 0 {
			limits = append(limits, phrase.Plural(int(q.HardCount), "node"))
		}
		if q.HardBytes > 0 {
			limits = append(limits, exactSize(q.HardBytes))
		}

		text := cmp.Or(phrase.List(limits, "and"), "no hard limit")
		if places[text] == nil {
			texts = append(texts, text)
		}
		places[text] = append(places[text], each.Path)
	}

	for i, text := range texts {
		if len(places[text]) > 1 {
			texts[i] += " each"
		}
		texts[i] += " for " + phrase.List(places[text], "and")
	}
	return cmp.Or(strings.Join(texts, "; "), "none")
}

func exactSize(n int64) string {
	if n%mib == 0 {
		return fmt.Sprintf("%d MiB", n/mib)
	}
	return fmt.Sprintf("%d bytes", n)
}

// nodeBytes is about what max-data counts for a node without its data, which is all that the bytes
// of a quota count.
const nodeBytes = 200

// warnOfSum warns if the teams can fill max-data within their quotas.
func (s *teamSetup) warnOfSum() {
	teams := map[string]bool{s.name: true}
	for _, name := range teamNames(s.rules) {
		teams[name] = true
	}
	counted := map[place]bool{}
	for name := range teams {
		for _, q := range quotasOf(name) {
			counted[q.place] = true
		}
	}

	var sum float64 // a quota may be as large as an int64
	for _, q := range s.quotas {
		if counted[place{q.Path, q.Prefix}] {
			sum += float64(q.Quota.HardBytes) + nodeBytes*float64(q.Quota.HardCount)
		}
	}
	if limit := s.cluster.MemoryLimit; limit > 0 && sum > float64(limit) {
		s.a.Warn("the quotas of %s allow about %.0f MiB, but max-data is %s, so a few leaks together can stop everybody's writes; "+
			"lower the quotas or add memory; see %s",
			phrase.Plural(len(teams), "team"), sum/mib, phrase.Mebibytes(limit), manual.Ref("docs/operate/teams.md#choose-the-quotas"))
	}
}
