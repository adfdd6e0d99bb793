package doctor

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/health/platform"
)

const (
	maxLag        = 1000 // log entries
	maxClockError = time.Second
)

// quorum says what the loss of a member means, and spells out a restore where the operator has a shell beside the directory.
func quorum(c *Cluster) []health.Finding {
	h := c.Health
	c.amend(func(f *health.Finding) {
		f.Problem += fmt.Sprintf("; %d of %d voters are up, and writes need %d", h.Up, h.Voters, h.Needed)
	}, health.KindDown, health.KindEmpty)
	c.amend(func(f *health.Finding) {
		i := slices.IndexFunc(c.Members, func(m Member) bool { return slices.Contains(f.Members, m.Name) })
		if i < 0 || len(f.Members) > 1 || h.Platform.Name != platform.Process { // of several survivors, the operator has to choose
			return
		}
		m := c.Members[i]
		f.Steps = append(f.Steps,
			step("for that, stop "+m.Name+", and save its data", "coord", "backup", "--data-dir", m.DataDir, "last.backup"),
			step("move its directory away", "mv", m.DataDir, filepath.Clean(m.DataDir)+".old"),
			step("restore the data", "coord", "restore", "last.backup", "--name", m.Name, "--data-dir", m.DataDir, "--cluster", m.ClusterList),
			step("start "+m.Name+" again; the members on empty directories join it"))
	}, health.KindMajorityLost)
	if h.Platform.Name == platform.Pod && h.Cluster != "" && h.Up < h.Needed {
		c.amend(func(f *health.Finding) {
			f.Steps = append(f.Steps, step("in Kubernetes, the commands for that are in "+manual.Ref("docs/operate/kubernetes.md#when-the-majority-is-lost")))
		}, health.KindQuorum, health.KindMajorityLost)
	}
	return nil
}

func lag(c *Cluster) (all []health.Finding) {
	for _, m := range c.Health.Members {
		if m.Up && m.Lag > maxLag {
			all = append(all, finding(condition.Warning, fmt.Sprintf("%s is %d log entries behind the leader", m.Name, m.Lag),
				step("check whether it is catching up", "coord", "status"),
				step("if not, move it to a faster disk or network", "coord", "members", "replace", m.Name)))
		}
	}
	return all
}

func clocks(c *Cluster) (all []health.Finding) {
	const effect = "; this affects the expiry of tokens, certificates and TTL nodes, but not sessions or locks"
	repair := func(where string) health.Step {
		return step("synchronize the clock on the machine of "+where, "timedatectl", "set-ntp", "true")
	}
	var skew time.Duration
	var ahead, behind string
	for _, m := range c.Members {
		if jump := time.Duration(m.ClockJump) * time.Millisecond; jump.Abs() > maxClockError {
			direction := "forward"
			if jump < 0 {
				direction = "back"
			}
			all = append(all, finding(condition.Warning,
				fmt.Sprintf("the clock of %s jumped %s by %s in the last hour%s", m.Name, direction, span(jump), effect), repair(m.Name)))
		}
		for _, other := range c.Members {
			// This is a lower bound, so that a slow answer doesn't look like a wrong clock.
			if d := timeOf(m.Time).Sub(timeOf(other.Time)) - m.Answered.Sub(other.Asked); d > skew {
				skew = d
				ahead = m.Name
				behind = other.Name
			}
		}
	}
	if skew > maxClockError {
		all = append(all, finding(condition.Warning,
			fmt.Sprintf("the clock of %s is %s ahead of that of %s%s", ahead, span(skew), behind, effect), repair("each")))
	}
	return all
}

func versions(c *Cluster) []health.Finding {
	members := map[string][]string{}
	for _, m := range c.Health.Members {
		if m.Version != "" {
			members[m.Version] = append(members[m.Version], m.Name)
		}
	}
	if len(members) < 2 {
		return nil
	}
	return []health.Finding{finding(condition.Warning, "the members run different releases: "+byValue(members),
		c.restartAll("install the same release everywhere"))}
}

// byValue lists values with the members that have them.
func byValue(members map[string][]string) string {
	var list []string
	for _, v := range slices.Sorted(maps.Keys(members)) {
		list = append(list, v+" on "+strings.Join(members[v], ", "))
	}
	return strings.Join(list, "; ")
}

// restartAll returns the step of a change that needs a rolling restart. Kubernetes and Compose restart by themselves.
func (c *Cluster) restartAll(change string) health.Step {
	if c.Health.Platform.Isolated() {
		return step(change + ", in the manifest or compose file, and apply it to one member at a time")
	}
	return step(change+", and restart one member at a time", c.Health.Platform.Restart("")...)
}

// incomplete lists what wasn't checked, so that it isn't taken for healthy.
func incomplete(c *Cluster) (all []health.Finding) {
	unchecked := func(problem, advice string) {
		f := finding(condition.Note, problem, step(advice))
		f.Kind = health.KindUnchecked
		all = append(all, f)
	}
	members := map[string][]string{}
	var relayed []string
	for _, m := range c.Health.Members {
		if why := c.Skipped[m.Name]; why != "" {
			members[why] = append(members[why], m.Name)
		} else if m.Code == health.Relayed {
			relayed = append(relayed, m.Name)
		}
	}
	for _, why := range slices.Sorted(maps.Keys(members)) {
		unchecked(fmt.Sprintf("only the conditions of %s were checked: %s", strings.Join(members[why], ", "), why),
			"if there are rules, use the token of an administrator, or a member's admin.sock")
	}
	if c.Denied {
		all = append(all, finding(condition.Note, "your own recipes and quotas weren't checked, but you may list them",
			step("your permissions and limits", "coord", "whoami"),
			step("full quotas", "coord", "quotas", "ls"),
			step("backlogs and failed items", "coord", "queues", "ls"),
			step("failed and overdue jobs", "coord", "once", "ls"),
			step("shards without an owner", "coord", "shards", "ls"),
			step("holders and waiters", "coord", "locks", "ls")))
	}
	if slices.ContainsFunc(c.Members, func(m Member) bool { return m.TokensHidden }) {
		unchecked("the expiry of tokens wasn't checked", "run this command as an administrator")
	}
	if relayed != nil {
		all = append(all, finding(condition.Note, "the conditions of "+strings.Join(relayed, ", ")+" were checked, but not their forecasts, clocks, releases and clients",
			step("for these, name all members in --endpoints, or run this command at each")))
	}
	return all
}
