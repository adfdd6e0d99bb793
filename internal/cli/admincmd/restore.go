package admincmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cluster/backup"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/op"
)

// The commands that read a backup. They need no cluster.

const openBackup = "the backup has no rules, so a cluster that is restored from it is open to every caller unless its members have admin-token-file"

func newRestore(g *command.Globals) *cobra.Command {
	cfg, io := config.New(), g.IO
	var above uint64
	c := &cobra.Command{
		Use:   "restore FILE",
		Short: "Create a new cluster from a backup",
		Long: `Create the data directory of a new cluster's first member from a backup; "-" is standard input. Run it for one
member only, as the user and with the options of its "coord serve". The other members start on empty directories, and
copy the data from the first. The cluster serves once a majority of the list runs.

Stop all members of the old cluster before, and never start them on their old directories again. All sessions end,
unless the backup comes from "coord zookeeper import". Zxids and fencing tokens continue above those of the old cluster,
if this machine's clock is right. See ` + manual.Ref("docs/guide/backup.md") + `.`,
		Example: `  coord restore coord.backup --config /etc/coord.yaml
  coord restore coord.backup --name n1 --data-dir /var/lib/coord --cluster n1=10.0.0.1:7071,n2=10.0.0.2:7071,n3=10.0.0.3:7071`,
		Args: backupArgs(0),
		RunE: func(c *cobra.Command, args []string) error {
			if err := cfg.Load(c.Flags(), os.LookupEnv); err != nil {
				return command.ConfigError(c, err)
			}

			disk := storage.Options{Dir: cfg.DataDir, SegmentBytes: cfg.SegmentBytes}
			if err := storage.CheckEmpty(disk); err != nil { // first, because the backup may take minutes to load
				return backupError(c, "restore the backup", err)
			}

			m, info, err := loadBackup(g, c, args[0])
			if err == nil {
				g.Progress("writing %s", cfg.DataDir)
				err = backup.Restore(m, info, backup.Target{
					Disk: disk, Name: cfg.Name, Members: cfg.Members(), Now: time.Now(), Above: op.Zxid(above),
				})
			}
			g.EndProgress()
			if err != nil {
				return backupError(c, "restore the backup", err)
			}

			// A member without room still serves reads and deletions, so the restore is of use.
			if s := findShortage(c.Context(), cfg, cfg.File, m.Size()); s != nil {
				g.Warn("%s", s)
			}
			fmt.Fprintf(io.Out, "restored %s\nzxids continue above %d\n", backupSummary(info), m.Floor())
			if !info.Imported { // which has no cluster
				fmt.Fprintf(io.Out, "the backup is from cluster %s; the restored cluster has a new id\n", info.Cluster)
			}
			if n := m.Counts().Sessions; n > 0 {
				fmt.Fprintf(io.Out, "kept %s of ZooKeeper's clients: serve them with --zk-listen at ZooKeeper's addresses\n", phrase.Plural(int(n), "session"))
			}
			if m.Access().HasAccounts() {
				fmt.Fprintln(io.Out, "accounts and rules are those of the backup: tokens that were removed since are valid again")
			}
			if info.Open {
				fmt.Fprintln(io.Out, openBackup)
			}
			fmt.Fprintln(io.Out, "next:", afterRestore(cfg))
			return nil
		},
	}
	cfg.Register(c.Flags(), "config", "name", "data-dir", "cluster")
	c.Flags().Uint64Var(&above, "above", 0, "zxid that all new ones must exceed, if a clock is or was wrong (default: derived from the clock)")
	return c
}

func afterRestore(cfg *config.Config) string {
	var others []string
	for _, m := range cfg.Members() {
		if m.Name != cfg.Name {
			others = append(others, m.Name)
		}
	}
	if len(others) == 0 {
		return "start " + cfg.Name + " on this directory"
	}
	return fmt.Sprintf("start %s, then the others (%s) on empty directories, all with this list of members. "+
		"Don't restore on the others; %[1]s serves once a majority runs", cfg.Name, strings.Join(others, ", "))
}

func loadBackup(g *command.Globals, c *cobra.Command, file string) (*fsm.Machine, backup.Info, error) {
	const doing = "reading the backup"
	if file == "-" && command.IsTerminal(c.InOrStdin()) {
		return nil, backup.Info{}, command.UsageError(c, errors.New("a backup is binary data: name a file, or redirect standard input"))
	}
	if file == "-" {
		return backup.Load(g.ProgressReader(c.InOrStdin(), doing, 0), "standard input")
	}
	file, err := userfile.Path(file)
	if err != nil {
		return nil, backup.Info{}, command.UsageError(c, err)
	}
	f, err := os.Open(file)
	if err != nil {
		return nil, backup.Info{}, err
	}
	defer f.Close()
	defer context.AfterFunc(c.Context(), func() { f.Close() })()
	info, err := f.Stat()
	if err == nil && info.IsDir() {
		err = notAFile(f)
	}
	if err != nil {
		return nil, backup.Info{}, err
	}
	return backup.Load(g.ProgressReader(f, doing, info.Size()), file)
}

// notAFile returns the error for a directory. It names the backups there, because the container image has no ls.
func notAFile(dir *os.File) error {
	names, _ := dir.Readdirnames(0)
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".backup") })
	slices.Sort(names)
	if len(names) == 0 {
		return fmt.Errorf("%s is a directory without backups", dir.Name())
	}
	return fmt.Errorf("%s is a directory; name one of its backups: %s", dir.Name(), strings.Join(names, " "))
}

func newBackupVerify(g *command.Globals) *cobra.Command {
	return g.WithFlags(&cobra.Command{
		Use:   "verify FILE",
		Short: "Check that a backup can be restored",
		Long: `Check that a backup can be restored: verify its checksums, load all data, and compare the digest. This needs as
much memory as a member, but no cluster. "-" is standard input. The exit code is 1 if the backup is unusable.`,
		Example: `  coord backup verify coord.backup
  gunzip < coord.backup.gz | coord backup verify -`,
		Args: backupArgs(0),
		RunE: g.AsksForever(func(_ context.Context, a *command.Invocation, args []string) error {
			m, info, err := loadBackup(g, a.Cmd, args[0])
			if err == nil {
				err = info.CheckRestorable()
			}
			switch {
			case err != nil:
				return backupError(a.Cmd, "verify the backup", err)
			case a.Output == "json":
				return a.Out.Encode(info)
			}
			a.Out.Line("ok: %s\ncluster %s, state version %d, digest %s", backupSummary(info), info.Cluster, m.Level(), info.Digest)
			if info.Open {
				a.Out.Line(openBackup)
			}
			return nil
		}),
	})
}

func newBackupShow(g *command.Globals) *cobra.Command {
	var replace bool
	c := &cobra.Command{
		Use:   "show FILE PATH",
		Short: "Print nodes of a backup as a transaction that creates them again",
		Long: `Print a node of a backup and all nodes below it as a transaction for "coord txn", which creates them again with
their data, kinds and access control lists. Ephemeral nodes are left out. A subtree that is too large for one transaction
is printed as several, one on each line.`,
		Example: `  coord backup show coord.backup /app | coord txn`,
		Args:    cobra.MatchAll(backupArgs(1), func(c *cobra.Command, args []string) error { return showArgs(c, args[1:]) }),
		RunE: g.AsksForever(func(_ context.Context, a *command.Invocation, args []string) error {
			m, _, err := loadBackup(g, a.Cmd, args[0])
			if err != nil {
				return backupError(a.Cmd, "read the backup", err)
			}
			switch n, err := backup.Show(a.Out, m.View(), args[1], replace); {
			case errors.Is(err, &op.Error{Code: op.NoNode}):
				return &command.Error{
					Code: command.ExitNotFound, Err: fmt.Errorf("the backup has no node %s", args[1]),
					Next: "check the path, or try another backup",
				}
			case err != nil:
				return backupError(a.Cmd, "print the nodes", err)
			case n == 0:
				a.Note("there is nothing to create: %s has only ephemeral or built-in nodes", args[1])
			case n > 1:
				a.Note(`these are %d transactions; pipe them into: while read -r t; do printf %%s "$t" | %s || break; done`, n, a.Advise("txn"))
			}
			return nil
		}),
	}
	c.Flags().BoolVar(&replace, "replace", false, "let the transaction set the data of existing nodes, instead of failing")
	return g.WithFlags(c)
}

// showArgs doesn't use PathArgs, whose proposal would replace the first argument of the command.
func showArgs(c *cobra.Command, rest []string) error {
	if len(rest) == 0 || op.CheckPath(rest[0]) != nil {
		return command.UsageError(c, errors.New("expected the path of a node after the file, such as /app; it begins with a slash and doesn't end in one"))
	}
	return nil
}
