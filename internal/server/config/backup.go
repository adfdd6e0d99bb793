package config

import "github.com/coord-kv/coord/internal/cluster/storage"

func (c *Config) backupOptions() []Option {
	return []Option{
		option("backup-dir", "directory for scheduled backups; created if missing (default: no scheduled backups)", path{&c.BackupDir}),
		option("backup-every", "time between two backups in backup-dir", duration{&c.BackupEvery, second, 365 * 24 * hour}),
		option("backup-keep", "number of this member's backups that stay in backup-dir", number{&c.BackupKeep, 1, 10_000}),
	}
}

func (c *Config) checkBackups(add func(option, format string, args ...any)) {
	if c.BackupDir != "" && c.DataDir != "" && storage.Inside(c.DataDir, c.BackupDir) {
		add("backup-dir", "%s is in the data directory (%s); use a directory outside it, best on another disk", c.BackupDir, c.origin("data-dir"))
	}
}

func (c *Config) warnOfBackups(warn func(format string, args ...any)) {
	if c.BackupDir == "" && c.origins["backup-every"]+c.origins["backup-keep"] != "" {
		warn("no backups are written: backup-every and backup-keep need backup-dir")
	}
}
