package admincmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cluster/backup"
	"github.com/coord-kv/coord/internal/zk/zkmove"
)

// exportFlags are the flags of coord zookeeper export.
type exportFlags struct {
	zkmove.ExportOptions
	minority bool
	version  string
}

const minorityHelp = "accept the files of too few servers, which may lack acknowledged writes"

func newExport(g *command.Globals) *cobra.Command {
	var f exportFlags
	c := &cobra.Command{
		Use:   "export SOURCE... DIR",
		Short: "Write coord's data as a snapshot from which ZooKeeper starts",
		Long: `Write coord's data as a snapshot from which ZooKeeper starts. Nodes keep their data, kinds, ACLs, stats and sequence counters.
Sessions go on if they were imported, or opened with zk-portable-sessions.

SOURCE is a backup ("-" is standard input), or the data directories of a majority of the stopped members. The command uses
the newest of these. An empty directory doesn't count. For a standby that hasn't opened, the command only removes the fence.
A backup can't show that, so it needs --minority then.

DIR is the zoo.cfg of a stopped server, its dataDir, or its version-2. Every server needs the same snapshot, and no other
files. Run the command as ZooKeeper's user. If ZooKeeper would lose something or fail to start, the command lists that, and
writes nothing without --force.`,
		Example: `  coord backup - | coord zookeeper export - /etc/zookeeper/conf/zoo.cfg --replace --check
  coord zookeeper export last.backup /etc/zookeeper/conf/zoo.cfg --replace
  coord zookeeper export n1/data n2/data snapshot`,
		Args: twoArgs,
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error {
			return moveError(a.Cmd, "export the data", f.run(ctx, a, args[:len(args)-1], args[len(args)-1]))
		}),
	}
	flags := c.Flags()
	flags.BoolVar(&f.Check, "check", false, "only try the export, and leave ZooKeeper's files as they are")
	flags.BoolVar(&f.Force, "force", false, "write the snapshot even if ZooKeeper can't hold everything")
	flags.BoolVar(&f.Replace, "replace", false, "rename ZooKeeper's version-2 directories if they aren't empty")
	flags.BoolVar(&f.Fence, "fence", false, "keep ZooKeeper from starting until the file log.+NUMBER beside its logs is removed")
	flags.BoolVar(&f.minority, "minority", false, minorityHelp)
	command.SizeVar(flags, &f.MaxBuffer, "jute-maxbuffer", 0, "ZooKeeper's jute.maxbuffer, in bytes or with a unit such as MiB (default: 1048575)")
	flags.StringVar(&f.version, "zk-version", "", "ZooKeeper's release, such as 3.4 (default: 3.5 or later)")
	return g.WithFlags(c)
}

func (f *exportFlags) run(ctx context.Context, a *command.Invocation, sources []string, dir string) error {
	start := time.Now()
	if _, err := fmt.Sscanf(f.version, "3.%d", &f.Minor); f.version != "" && (err != nil || f.Minor < 4) {
		return command.UsageError(a.Cmd, fmt.Errorf("--zk-version is %q, but must be 3.4 or a later release", f.version))
	}
	dir, err := userfile.Path(dir)
	if err != nil {
		return command.UsageError(a.Cmd, err)
	}
	dirs, err := zkmove.Locate(dir, "")
	if err != nil {
		return err
	}
	m, newest, err := f.load(a, sources)
	if err != nil {
		return err
	}

	// The walks leave a path of garbage for each node. A check runs beside the member, so the
	// heap must not grow to twice the state before that is collected.
	defer debug.SetGCPercent(debug.SetGCPercent(25))
	f.Progress = a.Progress
	f.Current = newest != "" || f.minority
	name, report, err := zkmove.Export(ctx, m, dirs, f.ExportOptions)
	if report != nil {
		did := "exported"
		if name == "" {
			did = "checked"
		}
		report.Newest = newest
		printMove(a, did, report, time.Since(start))
	}
	switch {
	case err != nil:
	case report == nil:
		a.Note("this standby hasn't opened, so ZooKeeper keeps its own files")
	case f.Check:
		a.Note("the export would succeed; nothing was changed")
	default:
		a.Note("saved %s; next: start ZooKeeper once every server has this snapshot", command.Pasteable(name))
	}
	return err
}

// load returns the state in a backup, or that in the newest of the data directories and its name.
func (f *exportFlags) load(a *command.Invocation, sources []string) (*fsm.Machine, string, error) {
	var all []zkmove.Extent
	for _, source := range sources {
		dir, _ := userfile.Path(source)
		if info, err := os.Stat(dir); err != nil || !info.IsDir() {
			if len(sources) > 1 {
				return nil, "", command.UsageError(a.Cmd, errors.New(source+" is no directory: name one backup, or data directories"))
			}
			m, _, err := loadBackup(a.Globals, a.Cmd, source)
			return m, "", err
		}
		x, err := zkmove.MemberExtent(dir)
		if err != nil {
			return nil, "", err
		}
		all = append(all, x)
	}
	newest, err := zkmove.Newest(all, f.minority)
	if err != nil {
		return nil, "", err
	}
	a.Progress("reading %s", all[newest].Name)
	s, err := backup.ReadDir(all[newest].Name)
	if err != nil {
		return nil, "", err
	}
	return s.State, all[newest].Name, nil
}
