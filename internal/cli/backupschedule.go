package cli

import (
	"github.com/coord-kv/coord/api"
	"github.com/coord-kv/coord/internal/cluster/backup"
)

// backupSchedule returns the schedule of a member, or nil without backup-dir.
func (s *server) backupSchedule(member backup.Source, metrics *api.Metrics) *backup.Schedule {
	if s.cfg.BackupDir == "" {
		return nil
	}
	schedule := &backup.Schedule{
		Source: member, Dir: s.cfg.BackupDir, Every: s.cfg.BackupEvery, Keep: s.cfg.BackupKeep, MinFree: s.cfg.SpaceMark, Log: s.log,
	}
	metrics.ObserveBackups(schedule.Newest)
	return schedule
}
