package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/protocol/condition"
	"github.com/coord-kv/coord/internal/protocol/health"
	"github.com/coord-kv/coord/op"
)

const (
	maxLag        = 1000 // log entries
	maxClockError = time.Second
)

func readLog(member string) Step {
	return step("read the log on "+member, "journalctl", "-u", "coord", "-n", "100")
}

func quorum(c *Cluster) []Finding {
	h := c.Health
	if h.Status != health.NoQuorum {
		return nil
	}
	steps := []Step{step("start or reconnect the missing members, and wait for an election", "coord", "status", "--wait", "healthy")}
	if h.Up == h.Voters && len(h.Conditions()) > 0 {
		steps[0].Advice = "repair the other findings, and wait for an election"
	}
	if h.Cluster != "" && h.Up < h.Needed {
		steps = append(steps, step("only if a majority is lost for good, restore from a survivor", "coord", "restore", "--help"))
	}
	return []Finding{finding(Critical, h.Meaning[0], steps...)}
}

func unreachable(c *Cluster) (all []Finding) {
	h := c.Health
	for _, m := range h.Members {
		switch {
		case !m.Up:
			f := finding(criticalIf(!m.Learner && h.Up <= h.Needed),
				fmt.Sprintf("%s is unreachable; %d of %d voters are up, and writes need %d", m.Name, h.Up, h.Voters, h.Needed),
				step("start it on its machine", "systemctl", "start", "coord"))
			if strings.Contains(m.Name, " (old, ") { // its successor has joined
				f.Steps = []Step{step("see what its replacement waits for", "coord", "members", "ls")}
			} else if h.Status != health.NoQuorum {
				f.Steps = append(f.Steps, step("if its machine or data is lost, replace it", "coord", "members", "replace", m.Name))
			}
			all = append(all, f)
		case m.Endpoint != "" && !m.Answered():
			all = append(all, finding(Warning, m.Name+" "+m.State,
				silenceStep(m.State, "check the network between here and "+m.Endpoint+", and whether the member's disk hangs"), readLog(m.Name)))
		}
	}
	if len(h.Silent) <= h.Voters-h.Up { // these are the endpoints of the members above
		return all
	}
	for _, s := range h.Silent {
		all = append(all, finding(Warning, fmt.Sprintf("nothing answers at %s: %s", s.Endpoint, s.Reason),
			silenceStep(s.Reason, "if no member has this address any more, remove it from --endpoints")))
	}
	return all
}

// silenceStep returns the usual advice for an endpoint without a report, unless it has refused the connection because of a limit.
func silenceStep(reason, usual string) Step {
	if strings.Contains(reason, "(option max-connections") {
		return step("raise that option, or run this command from another address; ZooKeeper's and HTTP connections count together")
	}
	return step(usual)
}

func serving(c *Cluster) (all []Finding) {
	if c.Health.Status == health.NoQuorum { // that explains the state of every member
		return nil
	}
	for _, m := range c.Health.Members {
		if m.Answered() && m.State != "ok" {
			problem := m.Name + ": " + m.State
			if i := slices.IndexFunc(m.Conditions, func(x op.MemberCondition) bool { return x.Name == condition.NotServing.Name }); i >= 0 {
				problem += health.Since(m.Conditions[i])
			}
			all = append(all, finding(Warning, problem, readLog(m.Name)))
		}
	}
	return all
}

func lag(c *Cluster) (all []Finding) {
	for _, m := range c.Health.Members {
		if m.Up && m.Lag > maxLag {
			all = append(all, finding(Warning, fmt.Sprintf("%s is %d log entries behind the leader", m.Name, m.Lag),
				step("check whether it is catching up", "coord", "status"),
				step("if not, move it to a faster disk or network", "coord", "members", "replace", m.Name)))
		}
	}
	return all
}

func clocks(c *Cluster) (all []Finding) {
	const effect = "; this affects the expiry of tokens, certificates and TTL nodes, but not sessions or locks"
	repair := func(where string) Step {
		return step("synchronize the clock on "+where, "timedatectl", "set-ntp", "true")
	}
	var skew time.Duration
	var ahead, behind string
	for _, m := range c.Members {
		if jump := time.Duration(m.ClockJump) * time.Millisecond; jump.Abs() > maxClockError {
			direction := "forward"
			if jump < 0 {
				direction = "back"
			}
			all = append(all, finding(Warning,
				fmt.Sprintf("the clock of %s jumped %s by %s in the last hour%s", m.Name, direction, span(jump), effect), repair(m.Name)))
		}
		for _, other := range c.Members {
			// This is a lower bound, so that a slow answer doesn't look like a wrong clock.
			if d := timeOf(m.Time).Sub(timeOf(other.Time)) - m.Answered.Sub(other.Asked); d > skew {
				skew, ahead, behind = d, m.Name, other.Name
			}
		}
	}
	if skew > maxClockError {
		all = append(all, finding(Warning,
			fmt.Sprintf("the clock of %s is %s ahead of that of %s%s", ahead, span(skew), behind, effect), repair("both")))
	}
	return all
}

func versions(c *Cluster) []Finding {
	members := map[string][]string{}
	for _, m := range c.Health.Members {
		if m.Version != "" {
			members[m.Version] = append(members[m.Version], m.Name)
		}
	}
	if len(members) < 2 {
		return nil
	}
	return []Finding{finding(Warning, "the members run different releases: "+byValue(members),
		step("install the same release everywhere, and restart one member at a time", "systemctl", "restart", "coord"))}
}

func preferredLeaders(c *Cluster) []Finding {
	members := map[string][]string{}
	for _, m := range c.Members {
		names := slices.Compact(slices.Sorted(slices.Values(m.PreferredLeaders)))
		value := cmp.Or(strings.Join(names, ","), "none")
		members[value] = append(members[value], m.Name)
	}
	if len(members) < 2 {
		return nil
	}
	return []Finding{finding(Warning, "the members have different preferred-leaders: "+byValue(members),
		step("set the same names everywhere, and restart one member at a time"))}
}

// byValue lists values with the members that have them.
func byValue(members map[string][]string) string {
	var list []string
	for _, v := range slices.Sorted(maps.Keys(members)) {
		list = append(list, v+" on "+strings.Join(members[v], ", "))
	}
	return strings.Join(list, "; ")
}

// incomplete lists what wasn't checked, so that it isn't taken for healthy.
func incomplete(c *Cluster) (all []Finding) {
	members := map[string][]string{}
	for _, m := range c.Health.Members {
		if why := c.Skipped[m.Name]; why != "" || m.Up && m.Endpoint == "" {
			why = cmp.Or(why, "no endpoint was given")
			members[why] = append(members[why], m.Name)
		}
	}
	for _, why := range slices.Sorted(maps.Keys(members)) {
		all = append(all, finding(Note, fmt.Sprintf("most checks were skipped for %s: %s", strings.Join(members[why], ", "), why),
			step("name all members in --endpoints, and use the token of an administrator if there are rules")))
	}
	if slices.ContainsFunc(c.Members, func(m Member) bool { return m.TokensHidden }) {
		all = append(all, finding(Note, "the expiry of tokens wasn't checked", step("run this command as an administrator")))
	}
	return all
}
