package servecmd

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cluster/storage"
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
would stop a start, and data-dir has a member's data, the exit code is 1. Without such data, the file may be meant for
another machine, so there is only a warning.

Run it as the member's user. It doesn't see the flags and environment variables that override the file.`,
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

func checkStart(io command.Stdio, file string, cfg *config.Config) error {
	var lines []string
	faults := server.Check(cfg)
	for _, option := range slices.Sorted(maps.Keys(faults)) {
		lines = append(lines, fmt.Sprintf("%s: %v", option, faults[option]))
	}
	if len(lines) > 0 && storage.HasLog(cfg.DataDir) {
		return &command.Error{
			Code: command.ExitOther, Err: fmt.Errorf("the member wouldn't start with %s: %s", file, strings.Join(lines, "; ")),
			Why: "repair that before you restart the member",
		}
	}
	if _, err := os.ReadDir(cfg.DataDir); errors.Is(err, fs.ErrPermission) {
		fmt.Fprintf(io.Out, "%s: ok, but this user can't read data-dir; run the check as the member's user\n", file)
		return nil
	}
	fmt.Fprintf(io.Out, "%s: ok\n", file)
	for _, name := range cfg.Missing() {
		fmt.Fprintf(io.Out, "%s is required and not in the file: set --%[1]s or %s\n", name, config.EnvName(name))
	}
	for _, warning := range cfg.Warnings(op.DefaultLimits().SessionMin) {
		fmt.Fprintf(io.Err, "warning: %s\n", warning)
	}
	for _, line := range lines {
		fmt.Fprintf(io.Err, "warning: a start on this machine would fail: %s\n", line)
	}
	return nil
}
