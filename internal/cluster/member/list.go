package member

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/health/condition"
)

// checkList compares the configured list with the cluster in the directory. They differ while members are added or
// removed.
func (m *Member) checkList() error {
	var names []string
	for _, p := range m.known(m.id) {
		names = append(names, p.Name)
	}
	switch {
	case m.recovered.Identity.ClusterID == 0:
	case len(names) > 1 && len(m.cfg.Members) == 1 && m.cfg.Listener == nil:
		return m.refuse(fmt.Sprintf("it belongs to a cluster with the members %q, but this member is configured to run alone", names), "list the members in --cluster")
	case len(m.outsiders()) > 0:
		m.log.Info("the cluster list has names that haven't joined; see `coord members ls`", "members", names)
	}
	return nil
}

// outsiders returns the configured members that aren't in this member's cluster.
func (m *Member) outsiders() []peer.Member {
	known := m.known(m.id)
	return slices.DeleteFunc(slices.Clone(m.cfg.Members), func(listed peer.Member) bool {
		return slices.ContainsFunc(known, func(p peer.Member) bool { return p.Name == listed.Name })
	})
}

// watchList asks the outsiders for their cluster, until ctx ends. Members that have once started alone keep a cluster each, although
// they get one list later, and no stream between them would ever show that.
//
// The member goes on serving. It can't tell which of the clusters has the data that counts, and a stray process must not
// be able to stop the right one.
func (m *Member) watchList(ctx context.Context) error {
	for tick := time.Tick(statusInterval); ; {
		var foreign, absent []string
		for _, p := range m.outsiders() {
			// An outsider that doesn't answer was removed, or is yet to be added.
			theirs, err := m.network.Meet(ctx, p)
			if err == nil && !theirs.Fresh && theirs.Cluster != m.intro.Load().Cluster {
				foreign = append(foreign, fmt.Sprintf("%s (%s) is in cluster %x", p.Name, p.Addr, theirs.Cluster))
			} else {
				absent = append(absent, p.Name)
			}
		}
		m.checkMembers(absent)
		if len(foreign) > 0 {
			m.conditions.Raise(condition.SeveralClusters, "", fmt.Sprintf("%s is in cluster %x, but %s", m.cfg.Name, m.intro.Load().Cluster, strings.Join(foreign, ", ")))
		} else {
			m.conditions.Clear(condition.SeveralClusters, "")
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		}
	}
}

// checkMembers reports a cluster that tolerates fewer failures than it seems to. absent has the names in the list that aren't members.
func (m *Member) checkMembers(absent []string) {
	s := m.Status()
	if !s.Ready || s.Plan.WaitingFor != "" { // the members aren't final
		return
	}
	voters := 0
	for _, x := range s.Members {
		if !x.Learner {
			voters++
		}
	}
	m.conditions.Set(condition.Option, "voters", condition.CheckVoters(voters))
	var unused error
	if len(absent) > 0 {
		unused = fmt.Errorf("the cluster list names %s, which the cluster doesn't have: add each (see coord members add --help), or take it off the list",
			phrase.List(absent, "and"))
	}
	m.conditions.Set(condition.Option, "cluster", unused)
}
