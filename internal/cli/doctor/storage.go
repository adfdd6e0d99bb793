package doctor

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/limits"
)

const (
	backupGrace      = 2 * time.Hour
	firstBackupGrace = 15 * time.Minute // a member without a backup writes one at once
)

// forecast says when the space is used up at a growth per hour. The text is empty if that takes more than a day.
func forecast(space, growth int64) (text string, urgent bool) {
	if space <= 0 || growth <= 0 || space/growth >= 24 {
		return "", space <= 0
	}
	left := time.Duration(float64(space) / float64(growth) * float64(time.Hour))
	return "; at the present rate, that is in " + span(left), left < time.Hour
}

func diskSpace(c *Cluster) (all []health.Finding) {
	c.amend(func(f *health.Finding) { f.Severity = condition.Critical }, condition.LowSpace.ID) // the forecast for a full disk is "now"
	for _, m := range c.Members {
		when, urgent := forecast(m.DiskFree-m.SpaceMark, m.DiskGrowth)
		roomy := when == "" && m.DiskFree >= 2*m.SpaceMark
		if roomy || c.has(m.Name, condition.LowSpace) || c.has(m.Name, condition.DirectoryMoved) { // a missing directory has no figures
			continue
		}
		enlarge := step("enlarge this volume of "+m.Name+", or delete files outside the data directory", "df", "-h", cmp.Or(m.DataDir, "."))
		if c.Health.Platform.Isolated() {
			enlarge = step("enlarge the volume of " + m.Name)
		}
		all = append(all, finding(health.CriticalIf(urgent),
			fmt.Sprintf("the disk of %s has %s free, and counts as full below %s%s", m.Name, size(m.DiskFree), size(m.SpaceMark), when), enlarge))
	}
	return all
}

func memory(c *Cluster) []health.Finding {
	s, growth := c.Health.State, int64(0)
	if s.MemoryLimit == 0 {
		return nil
	}
	var lowest, usedUp []string
	for _, m := range c.Members {
		if c.has(m.Name, condition.MemoryUsedUp) {
			usedUp = append(usedUp, m.Name)
		}
		growth = max(growth, m.MemoryGrowth)
		if m.MaxData == s.MemoryLimit {
			lowest = append(lowest, m.Name)
		}
	}
	limit := size(s.MemoryLimit)
	if len(lowest) > 0 && len(lowest) < len(c.Health.Members) {
		limit += ", set on " + strings.Join(lowest, ", ")
	}
	when, urgent := forecast(s.MemoryLimit-s.MemoryUsed, growth)
	find := step("find a backlog whose workers you can start, or data that you can delete", "coord", "ls", "/")
	if path := c.newest().Largest; path != "" {
		find = step("most of the data is in "+path+"; if it is a backlog, start its workers; otherwise delete what isn't needed", "coord", "ls", path)
	} else if kept := c.newest().Retries.Bytes.Used; kept > s.MemoryUsed/20 {
		find = step("the responses that are stored for retries take up to "+size(kept)+" for a client; "+limits.ExpireResponses+
			"; coord accounts set NAME --results SIZE limits those of an account", "coord", "limits")
	}
	describe := func(f *health.Finding) {
		f.Severity = health.CriticalIf(urgent || f.Severity == condition.Critical)
		f.Problem = fmt.Sprintf("the data takes %d%% of max-data (%s), and writes are refused at 100%%%s", s.MemoryUsed*100/s.MemoryLimit, limit, when)
		f.Steps = []health.Step{find, c.restartAll("or add memory and raise max-data")}
		if len(usedUp) > 0 { // the limit is then the size of the data, whatever max-data is
			f.Problem = fmt.Sprintf("the data takes %s, and can't grow, because the memory of %s is used up", size(s.MemoryUsed), strings.Join(usedUp, ", "))
			f.Steps = []health.Step{find, c.restartAll("or add memory; if you have set max-data, lower it to a third of the memory")}
		}
	}
	if c.amend(describe, condition.MemoryNearlyFull.ID, condition.MemoryFull.ID) || when == "" {
		return nil
	}
	if c.amend(func(*health.Finding) {}, condition.MemoryBorrowed.ID, condition.MemoryUsedByClients.ID) {
		return nil // a forecast would blame the data
	}
	var coming health.Finding
	describe(&coming)
	return []health.Finding{coming}
}

func backups(c *Cluster) []health.Finding {
	now := step("take a backup now", "coord", "backup", "coord.backup")
	var overdue []health.Finding
	for _, m := range c.Members {
		age := timeOf(m.Time).Sub(timeOf(cmp.Or(m.LastBackup, m.Started)))
		switch {
		case !m.BacksUp:
		case m.LastBackup == 0 && c.has(m.Name, condition.BackupUnusable): // it has written one, and the condition says what became of it
			return nil
		case age > m.BackupEvery+backupGrace, m.LastBackup == 0 && age > firstBackupGrace:
			overdue = append(overdue, finding(condition.Warning, fmt.Sprintf("%s has written no backup for %s", m.Name, span(age)), now, c.Health.ReadLog(m.Name)))
		case m.LastBackup == 0:
			overdue = append(overdue, finding(condition.Note, m.Name+" hasn't written its first backup yet", now))
		default:
			return nil // any member's backup has all data
		}
	}
	if len(overdue) > 0 || len(c.Members) == 0 {
		return overdue
	}
	f := finding(condition.Warning, "no member writes backups", now, step("set the option backup-dir for a daily backup"))
	if len(c.Members) < len(c.Health.Members) {
		f.Severity, f.Problem = condition.Note, "none of the checked members writes backups"
	}
	return []health.Finding{f}
}
