package servecmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/server"
	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/op"
)

func newCheckConfig(io command.Stdio) *cobra.Command {
	return &cobra.Command{
		Use:   "check-config FILE",
		Short: "Check a configuration file",
		Long: `Check a configuration file of ` + "`coord serve`" + `, and print all errors with their line numbers.
The exit code is 2 if there are any.

The command also tries the directories, certificates and addresses that the file names, and changes nothing. If one of them
would stop a start, the exit code is 1. If data-dir doesn't exist, the file may be meant for another machine, so there is
only a warning.

Run it as the member's user, before you stop the member: only a running member tells whether the name, the cluster list and
the ports fit, and whether data-dir has all its files. The command doesn't see other flags and environment variables
that override the file.`,
		Example: `  coord check-config /etc/coord.yaml`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) != 1 {
				return command.UsageError(c, errors.New("expected one argument, the file"))
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			cfg, err := config.CheckFile(args[0])
			if err != nil {
				return command.ConfigError(c, err)
			}
			return checkStart(io, args[0], cfg)
		},
	}
}

// faultsOf returns what would stop a start, by option, and whether a running member has responded.
func faultsOf(cfg *config.Config) (faults map[string]error, asked bool) {
	settings, cluster, err := askRunning(cfg.DataDir)
	if err != nil { // usually, no member runs there
		return server.Check(cfg), false
	}
	running := config.New()
	next := cfg.Options()
	for i, o := range running.Options() {
		at := slices.IndexFunc(settings, func(s spec.Setting) bool { return s.Name == o.Name && s.Value != "" })
		if at < 0 || (!slices.Contains([]string{"name", "cluster", "tls-dir", "tls-peers"}, o.Name) && !strings.HasSuffix(o.Name, "listen")) {
			continue
		}
		s := settings[at]
		o.Value.Set(s.Value) // the default stays if this release can't read the value
		if s.From == "--"+s.Name || s.From == config.EnvName(s.Name) {
			next[i].Value.Set(s.Value) // it overrides the file at the next start too
		}
	}
	running.DataDir = cfg.DataDir
	faults = server.CheckRestart(running, cfg, len(cluster.Members))
	for _, c := range cluster.Conditions { // those of other options may be about another file
		if c.Kind == condition.NextStart.ID && (c.Subject == condition.LostFiles || c.Subject == "max-data") {
			faults[c.Subject] = errors.New(c.Cause)
		}
	}
	return faults, true
}

// askRunning returns the options of the member that runs in a directory, and its status after a new check of its files.
func askRunning(dir string) ([]spec.Setting, *spec.Status, error) {
	if dir == "" {
		return nil, nil, fs.ErrNotExist
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	client, err := coord.New(coord.WithEndpoints("unix:"+filepath.Join(dir, storage.AdminSocket)), coord.WithSingleAttempt())
	if err != nil {
		return nil, nil, err
	}
	defer client.Close()
	settings, _, err := coord.Ask(ctx, client, spec.ShowSettings, &spec.None{})
	if err != nil {
		return nil, nil, err
	}
	_, _, _ = coord.Ask(ctx, client, spec.ShowVitals, &spec.None{}) // without it, the conditions are up to 5 seconds old
	cluster, _, err := coord.Ask(ctx, client, spec.ShowCluster, &spec.None{})
	return settings.Settings, cluster, err
}

func checkStart(io command.Stdio, file string, cfg *config.Config) error {
	faults, asked := faultsOf(cfg)
	var lines []string
	for _, option := range slices.Sorted(maps.Keys(faults)) {
		lines = append(lines, fmt.Sprintf("%s: %v", option, faults[option]))
	}
	if _, err := os.ReadDir(cfg.DataDir); len(lines) > 0 && !errors.Is(err, fs.ErrNotExist) {
		why := "repair that before you start or restart the member"
		if faults[condition.LostFiles] != nil {
			why = "don't stop the member; coord doctor says what to do"
		} else if errors.Is(err, fs.ErrPermission) {
			why = "if the member runs as another user, run this check as that user; otherwise " + why
		}
		return &command.Error{
			Code: command.ExitOther, Err: fmt.Errorf("the member wouldn't start with %s: %s", file, strings.Join(lines, "; ")), Why: why,
		}
	}
	fmt.Fprintf(io.Out, "%s: ok\n", file)
	for _, name := range cfg.Missing() {
		fmt.Fprintf(io.Out, "%s is required and not in the file: set --%[1]s or %s\n", name, config.EnvName(name))
	}
	if cfg.NeedTLSDir() != nil {
		fmt.Fprintf(io.Out, "tls-dir is required for these options, and not in the file: set --tls-dir or %s\n", config.EnvName("tls-dir"))
	}
	for _, warning := range cfg.Warnings(op.DefaultLimits().SessionMin) {
		fmt.Fprintf(io.Err, "warning: %s\n", warning)
	}
	if err := condition.CheckVoters(len(cfg.Cluster)); err != nil && !storage.HasLog(cfg.DataDir) {
		fmt.Fprintf(io.Err, "warning: if this list creates a cluster, %s\n", err)
	}
	if cfg.CreateCluster && !storage.HasLog(cfg.DataDir) {
		if err := server.CheckNewCluster(cfg); err != nil { // no fault, because a restore may follow
			fmt.Fprintf(io.Err, "warning: this member can join a cluster or be restored, but may not create a cluster: %s\n", err)
		}
	}
	switch {
	case cfg.DataDir == "":
	case !storage.HasLog(cfg.DataDir):
		fmt.Fprintf(io.Err, "note: data-dir %s has no log on this machine; that is right only for a new member\n", cfg.DataDir)
	case !asked:
		fmt.Fprintf(io.Err, "note: no member responds at %s, so this check couldn't tell whether the name, the cluster list and the ports fit\n",
			filepath.Join(cfg.DataDir, storage.AdminSocket))
	}
	for _, line := range lines {
		fmt.Fprintf(io.Err, "warning: a start on this machine would fail: %s\n", line)
	}
	return nil
}
