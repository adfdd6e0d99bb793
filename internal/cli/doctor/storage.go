package doctor

import (
	"cmp"
	"fmt"
	"time"

	"github.com/coord-kv/coord/internal/protocol/condition"
)

const (
	minSlowSyncs     = 3 // fewer may be chance
	backupGrace      = 2 * time.Hour
	firstBackupGrace = 15 * time.Minute // a member without a backup writes one at once
)

func slowDisk(c *Cluster) (all []Finding) {
	slow := func(m Member) bool { return m.SlowSyncs >= minSlowSyncs && m.SlowSyncs*100 > m.Syncs }
	fast := "" // a member that would be a better leader
	for _, m := range c.Members {
		for _, h := range c.Health.Members {
			if h.Name == m.Name && !slow(m) && !h.Learner && h.State == "ok" && h.Lag <= maxLag {
				fast = cmp.Or(fast, m.Name)
			}
		}
	}
	for _, m := range c.Members {
		if !slow(m) || c.hasCondition(m.Name, condition.SlowDisk) { // this check adds the disks that are slow only at times
			continue
		}
		f := finding(Warning,
			fmt.Sprintf("the disk of %s is slow: %d of %d syncs in the last 5 minutes took 100 ms or more", m.Name, m.SlowSyncs, m.Syncs))
		if m.Name == c.Health.Leader && fast != "" {
			f.Steps = append(f.Steps, step("move the leadership to a faster member", "coord", "members", "lead", fast))
		}
		f.Steps = append(f.Steps, step("give "+m.Name+" its own disk, or stop the other programs that write there", "pidstat", "-d", "5", "1"))
		all = append(all, f)
	}
	return all
}

// forecast says when the space is used up at a growth per hour. The text is empty if that takes more than a day.
func forecast(space, growth int64) (text string, urgent bool) {
	if space <= 0 || growth <= 0 || space/growth >= 24 {
		return "", space <= 0
	}
	left := time.Duration(float64(space) / float64(growth) * float64(time.Hour))
	return "; at the present rate, that is in " + span(left), left < time.Hour
}

func diskSpace(c *Cluster) (all []Finding) {
	for _, m := range c.Members {
		if when, urgent := forecast(m.DiskFree-m.SpaceMark, m.DiskGrowth); when != "" || m.DiskFree < 2*m.SpaceMark {
			all = append(all, finding(criticalIf(urgent),
				fmt.Sprintf("the disk of %s has %s free, and counts as full below %s%s", m.Name, size(m.DiskFree), size(m.SpaceMark), when),
				step("enlarge this volume on "+m.Name+", or delete files outside the data directory", "df", "-h", cmp.Or(m.DataDir, "."))))
		}
	}
	return all
}

func memory(c *Cluster) []Finding {
	s, growth := c.Health.State, int64(0)
	for _, m := range c.Members {
		growth = max(growth, m.MemoryGrowth)
	}
	when, urgent := forecast(s.MemoryLimit-s.MemoryUsed, growth)
	if s.MemoryLimit == 0 || when == "" && s.MemoryUsed < s.MemoryLimit/5*4 {
		return nil
	}
	find := step("find data that you can delete", "coord", "ls", "/")
	if path := c.newest().Largest; path != "" {
		find = step("most of the data is in "+path+"; delete what isn't needed", "coord", "ls", path)
	}
	return []Finding{finding(criticalIf(urgent),
		fmt.Sprintf("the data takes %d%% of max-data (%s), and writes are refused at 100%%%s", s.MemoryUsed*100/s.MemoryLimit, size(s.MemoryLimit), when),
		find,
		step("or add memory, raise max-data, and restart one member at a time", "systemctl", "restart", "coord"))}
}

func backups(c *Cluster) []Finding {
	now := step("take a backup now", "coord", "backup", "coord.backup")
	var overdue []Finding
	for _, m := range c.Members {
		age := timeOf(m.Time).Sub(timeOf(cmp.Or(m.LastBackup, m.Started)))
		switch {
		case !m.BacksUp:
		case age > m.BackupEvery+backupGrace, m.LastBackup == 0 && age > firstBackupGrace:
			overdue = append(overdue, finding(Warning, fmt.Sprintf("%s has written no backup for %s", m.Name, span(age)), now, readLog(m.Name)))
		case m.LastBackup == 0:
			overdue = append(overdue, finding(Note, m.Name+" hasn't written its first backup yet", now))
		default:
			return nil // any member's backup has all data
		}
	}
	if len(overdue) > 0 || len(c.Members) == 0 {
		return overdue
	}
	f := finding(Warning, "no member writes backups", now, step("set the option backup-dir for a daily backup"))
	if len(c.Members) < len(c.Health.Members) {
		f.Severity, f.Problem = Note, "none of the checked members writes backups"
	}
	return []Finding{f}
}
