package server

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"github.com/coord-kv/coord/internal/cluster/backup"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/op"
)

// ErrOpenCluster is part of the error of a member whose options would create a cluster that serves
// every caller on the network.
var ErrOpenCluster = errors.New("a new cluster would be open to every caller")

// CheckNewCluster returns an error if a member without data would create a cluster by accident:
// an empty one in the place of a lost one, one with too many voters, or an open one on the network.
func CheckNewCluster(o *config.Config) error {
	// Backups come first: the advice for an open cluster would mislead after the loss of a volume.
	switch name, err := backup.NewestOf(o.BackupDir, o.Name); {
	case err != nil:
		return fmt.Errorf("couldn't look for backups of an earlier cluster: %w", err)
	case name != "":
		return fmt.Errorf("it has backups of an earlier one, such as %s; mount its data volume, or restore a backup; "+
			"for an empty cluster, move its backups out of backup-dir", name)
	}
	if n := len(o.Cluster); n > op.MaxVoters {
		return fmt.Errorf("all %d members of its list would be voters, but %d is the limit; list only the voters at first, and add learners later", n, op.MaxVoters)
	}
	if addr := o.NetworkAddress(); addr != "" && o.AdminTokenFile == "" && !o.Insecure {
		return fmt.Errorf("%w that reaches %s; set admin-token-file (COORD_ADMIN_TOKEN_FILE) to a file with a token, "+
			"or insecure (COORD_INSECURE=true) if you trust the network", ErrOpenCluster, addr)
	}
	return nil
}

// checkFirstStart refuses a single member that may not create its cluster, because it has none to
// join. It runs before the directory is opened, so that this stays empty for a mount or a restore.
func checkFirstStart(o *config.Config) error {
	if len(o.Cluster) > 1 || !o.CreateCluster || storage.HasLog(o.DataDir) {
		return nil
	}
	if storage.CheckFiles(o.DataDir) != nil { // the directory has lost files, which opening it reports
		return nil
	}
	return createsNoCluster(o.Name, cmp.Or(CheckNewCluster(o), checkAdminTokenFile(o.AdminTokenFile)))
}

// checkAdminTokenFile keeps a mistyped name from leaving data without rules, which would start open
// once the option is removed. It spares a pipe, which can be read only once.
func checkAdminTokenFile(file string) error {
	if info, err := os.Stat(file); file == "" || (err == nil && info.Mode()&os.ModeNamedPipe != 0) {
		return nil
	}
	if _, err := readAdminToken(file); err != nil {
		return fmt.Errorf("admin-token-file: %w", err)
	}
	return nil
}

// joinOnly returns why a member without data may not create a cluster, or nil if it may.
func (s *server) joinOnly(spec Member) error {
	const advice = "mount its volume and restart it, start the members that have data, or restore a backup"
	switch {
	case !s.Options.CreateCluster:
		return createsNoCluster(spec.Name, errors.New("create-cluster is false; "+advice))
	case mustJoin(spec):
		return createsNoCluster(spec.Name, errors.New("move.sh has left .joins there; "+advice))
	case s.Development:
		return nil
	}
	return createsNoCluster(spec.Name, CheckNewCluster(s.optionsOf(spec)))
}

// createsNoCluster names the member, because the others show the error too. It returns nil for nil.
func createsNoCluster(name string, reason error) error {
	if reason == nil {
		return nil
	}
	return fmt.Errorf("%s has an empty data directory and may not create a cluster: %w", name, reason)
}
