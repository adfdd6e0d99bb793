package admincmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cluster/backup"
	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/internal/zk/zkmove"
)

func newZooKeeper(g *command.Globals) *cobra.Command {
	c := &cobra.Command{
		Use:   "zookeeper",
		Short: "Move data and sessions from ZooKeeper, and back",
		Long:  "Move data and sessions from ZooKeeper to coord, and back. " + manual.Ref("docs/zookeeper/move.md") + " has the steps.",
	}
	c.AddCommand(newImport(g), newFollow(g), newOpen(g), newExport(g), newExtent(g), newNewest(g), newServes(g), newStep(g))
	return command.Parent(c)
}

// importFlags are the flags of coord zookeeper import.
type importFlags struct {
	zkmove.Options
	logDir, digestFile, tlsDir string
	member                     string // a configuration file
	standby                    bool
}

func newImport(g *command.Globals) *cobra.Command {
	var f importFlags
	c := &cobra.Command{
		Use:   "import SOURCE... BACKUP",
		Short: "Write ZooKeeper's data and sessions into a backup for coord restore",
		Long: `Write ZooKeeper's data into a backup for "coord restore". Every node keeps its data, ACL, stat and sequence counter.

SOURCE is the dataDir of a stopped server, its version-2, or its zoo.cfg. Nodes then keep their kinds, sessions go on, and
ZooKeeper's own digest proves the result. Name the directories of a majority of the servers, or copies of them:
the command uses the newest, and never writes to them.

SOURCE can also be the addresses of a running ensemble, each HOST:PORT. Nothing may write to it meanwhile. Sessions and
ephemeral nodes are left out, and containers and TTL nodes become persistent.

--check leaves no file, and works while ZooKeeper runs. The exit code is 1 if coord can't hold the data, if BACKUP can't be
written, or if the member of --member-config lacks an address or a kind of login that ZooKeeper's clients use, or the memory
for the data. That memory is this machine's, or the limit of systemd's unit coord. A lower limit of the command itself, as
in a container, gives only a warning.`,
		Example: `  coord zookeeper import --check /etc/zookeeper/conf/zoo.cfg --member-config /etc/coord.yaml
  coord zookeeper import zk1/data zk2/data zk3/data zookeeper.backup
  coord zookeeper import zk1:2181,zk2:2181 zookeeper.backup --digest-file super.txt`,
		Args: func(c *cobra.Command, args []string) error {
			if f.Running && len(args) == 1 {
				return twoArgs(c, append(args, "none"))
			}
			return twoArgs(c, args)
		},
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error {
			return moveError(a.Cmd, "import ZooKeeper's data", f.run(ctx, a, args))
		}),
	}
	flags := c.Flags()
	flags.BoolVar(&f.Running, "check", false, "only report; BACKUP may be left out")
	flags.BoolVar(&f.standby, "standby", false, "read the running voter whose zoo.cfg is SOURCE, for a cluster that follows ZooKeeper until coord zookeeper open")
	command.FileVar(flags, &f.member, "member-config", "", "", "configuration file of the member that takes over this server's clients, to compare with zoo.cfg, the ACLs and the size of the data")
	command.FileVar(flags, &f.logDir, "log-dir", "", "", "ZooKeeper's dataLogDir (default: the one in zoo.cfg, or dataDir)")
	flags.BoolVar(&f.SnapshotOnly, "snapshot-only", false, "leave out the logs, and with them the latest writes")
	flags.BoolVar(&f.IgnoreDigest, "ignore-digest", false, "accept a tree that doesn't have ZooKeeper's digest, or that a record contradicts")
	flags.BoolVar(&f.IgnoreFence, "ignore-fence", false, "accept files that a move to coord has fenced, although coord may have later writes")
	flags.BoolVar(&f.NoSessions, "no-sessions", false, "leave out sessions and ephemeral nodes")
	flags.BoolVar(&f.HardQuotas, "hard-quotas", false, "keep hard quotas, as ZooKeeper does with enforceQuota (default: they become soft)")
	command.FileVar(flags, &f.digestFile, "digest-file", "", "", "file with USER:PASSWORD of the super user of a running ensemble")
	command.FileVar(flags, &f.tlsDir, "zk-tls-dir", "", "", "directory with ca.crt, and optionally tls.crt and tls.key, for the TLS port of a running ensemble")
	return g.WithFlags(c)
}

// twoArgs checks that there are at least the two arguments of the usage line.
func twoArgs(c *cobra.Command, args []string) error {
	for i, name := range strings.Fields(c.Use)[1:] {
		if i >= len(args) || args[i] == "" {
			return command.UsageError(c, fmt.Errorf("%s is missing", strings.TrimSuffix(name, "...")))
		}
	}
	return nil
}

func (f *importFlags) run(ctx context.Context, a *command.Invocation, args []string) error {
	start := time.Now()
	sources := args[:max(1, len(args)-1)]
	if last := args[len(args)-1]; f.Running && isZooKeeper(last) {
		sources = args
	}
	source, err := f.sources(a, sources)
	if err != nil {
		return err
	}
	cfg := config.New()
	if f.member != "" {
		if cfg, err = config.CheckFile(f.member); err != nil {
			return command.ConfigError(a.Cmd, err)
		}
		f.Successor = zkmove.Successor{}
		for _, s := range cfg.Effective() {
			f.Successor[s.Name] = s.Value
		}
	}
	var file string
	if len(args) > len(sources) {
		if file, err = importTarget(source, args[len(sources)]); err != nil {
			return command.UsageError(a.Cmd, err)
		}
	}
	// ZooKeeper's tree and the state are in memory together, and nearly all that is allocated stays.
	defer debug.SetGCPercent(debug.SetGCPercent(25))
	f.Progress = a.Progress
	m, report, err := zkmove.Import(ctx, source, f.Options)
	var fits bool
	if err == nil {
		fits, err = f.checkRoom(ctx, cfg, report)
	}
	if err == nil {
		a.Progress("writing the backup")
		write := func(w io.Writer) error {
			_, err := backup.WriteImported(backup.Interruptible{Context: ctx, To: w}, m.View(), time.Now())
			return err
		}
		switch {
		case !f.Running:
			_, err = saveFile(a, file, write)
		case file == "":
			err = write(io.Discard) // so that the time is that of an import
		default:
			err = backup.Try(file, write)
		}
	}
	if report == nil {
		return err
	}
	printMove(a, "read", report, time.Since(start))
	switch {
	case err != nil:
	case f.Running && !fits:
		a.Note("coord can hold this data, but only with more memory than this command has; nothing was written")
	case f.Running:
		a.Note("coord can hold this data; nothing was written")
	default:
		a.Note("saved %s; next: coord restore %[1]s", command.Pasteable(file))
	}
	return err
}

// checkRoom compares the data with the memory of a member on this machine. Without --member-config
// it only warns, because the members may run elsewhere.
func (f *importFlags) checkRoom(ctx context.Context, cfg *config.Config, r *zkmove.Report) (fits bool, _ error) {
	s := findShortage(ctx, cfg, f.member, r.Size)
	switch {
	case s == nil:
		return true, nil
	case s.full && !s.guessed && f.member != "":
		return false, &zkmove.Error{Why: s.why, Next: s.next}
	}

	r.Findings = append(r.Findings, zkmove.Finding{Kind: zkmove.Warning, Text: s.String()})
	return !s.full, nil
}

// isZooKeeper reports whether a name is that of a directory or a zoo.cfg.
func isZooKeeper(name string) bool {
	_, missing := os.Stat(name)
	_, err := zkmove.Locate(name, "")
	return missing == nil && err == nil
}

// sources returns one source, or the directories of several servers.
func (f *importFlags) sources(a *command.Invocation, names []string) (zkmove.Source, error) {
	var servers zkmove.Servers
	for _, name := range names {
		source, err := f.source(a, name)
		dirs, files := source.(zkmove.Dirs)
		switch {
		case err != nil || (!files && len(names) == 1):
			return source, err
		case !files || (f.logDir != "" && len(names) > 1):
			return nil, command.UsageError(a.Cmd, errors.New("with --standby, --log-dir or addresses, name only one SOURCE"))
		}
		servers = append(servers, dirs)
	}
	return servers, nil
}

// source returns the files with this name, or else the ensemble with these addresses.
func (f *importFlags) source(a *command.Invocation, text string) (zkmove.Source, error) {
	name, err := userfile.Path(text)
	if err != nil {
		return nil, command.UsageError(a.Cmd, err)
	}
	if f.standby {
		if f.logDir+f.digestFile+f.tlsDir != "" || f.SnapshotOnly || f.NoSessions {
			return nil, command.UsageError(a.Cmd, errors.New("--standby takes everything from zoo.cfg, and needs the logs and the sessions"))
		}
		return zkmove.ReadVoter(name)
	}
	if _, err := os.Stat(name); (!errors.Is(err, os.ErrNotExist) && !strings.Contains(name, ":")) || err == nil {
		if f.digestFile+f.tlsDir != "" {
			return nil, command.UsageError(a.Cmd, errors.New("--digest-file and --zk-tls-dir are for a running ensemble, but SOURCE names files"))
		}
		return zkmove.Locate(name, f.logDir)
	}
	e := zkmove.Ensemble{Timeout: a.Timeout}
	hosts, chroot, _ := strings.Cut(text, "/")
	for addr := range strings.SplitSeq(hosts, ",") {
		addr = strings.TrimSpace(addr)
		_, port, _ := net.SplitHostPort(addr)
		if _, err := strconv.ParseUint(port, 10, 16); err != nil {
			return nil, &zkmove.Error{File: name, Offset: -1, Why: "there is no such file or directory",
				Next: "name ZooKeeper's dataDir, its version-2 or zoo.cfg, or a running ensemble as HOST:PORT"}
		}
		e.Addrs = append(e.Addrs, addr)
	}
	switch {
	case chroot != "":
		return nil, command.UsageError(a.Cmd, fmt.Errorf("the import copies the whole tree: leave out /%s", chroot))
	case f.logDir != "" || f.SnapshotOnly || f.IgnoreDigest:
		return nil, command.UsageError(a.Cmd, errors.New("--log-dir, --snapshot-only and --ignore-digest are for files, but SOURCE names a running ensemble"))
	case f.tlsDir != "":
		if e.TLS, err = (certs.ClientFiles{Dir: f.tlsDir}).Config(); err != nil {
			return nil, command.TLSFilesError(command.ExitUsage, err)
		}
	}
	if f.digestFile != "" {
		if e.Digest, err = readDigest(f.digestFile); err != nil {
			return nil, command.UsageError(a.Cmd, fmt.Errorf("--digest-file: %w", err))
		}
	}
	return e, nil
}

func readDigest(name string) (string, error) {
	raw, err := userfile.Read(name, 4096)
	if err != nil {
		return "", err
	}
	text, err := userfile.Text(raw)
	text = strings.Trim(text, "\n")
	if err == nil && (!strings.Contains(text, ":") || strings.Contains(text, "\n")) {
		err = errors.New("expected one line with USER:PASSWORD")
	}
	return text, err
}

// importTarget returns the name of the backup, unless that could replace a file of ZooKeeper.
func importTarget(source zkmove.Source, text string) (string, error) {
	name, err := userfile.Path(text)
	if err != nil {
		return "", err
	}
	if dirs, ok := source.(interface{ Contain(string) bool }); ok && dirs.Contain(name) {
		return "", fmt.Errorf("%s is among ZooKeeper's files: choose another directory", name)
	}
	if info, err := os.Stat(filepath.Dir(name)); name == "-" || err != nil || !info.IsDir() {
		return "", fmt.Errorf("BACKUP is %s, but must be a file in an existing directory", name)
	}
	cluster, err := backup.ClusterOf(name)
	if err != nil {
		return "", err
	}
	if info, err := os.Stat(name); err == nil && (!info.Mode().IsRegular() || (info.Size() > 0 && cluster == "")) {
		return "", fmt.Errorf("%s exists, and isn't a backup that could be replaced: choose another name", name)
	}
	return name, nil
}

// printMove prints the report of an import or export.
func printMove(a *command.Invocation, did string, r *zkmove.Report, took time.Duration) {
	defer a.Out.Flush() // before the notes
	if a.Output == "json" {
		a.Out.Encode(struct {
			*zkmove.Report
			ShortestTimeout float64 `json:"shortest_timeout_seconds,omitempty"`
			Took            float64 `json:"took_seconds"`
		}{r, r.ShortestTimeout.Seconds(), took.Seconds()})
		return
	}
	a.Out.Line("%s %s and %s in %s", did, phrase.Plural(r.Nodes, "node"), phrase.Plural(r.Sessions, "session"), took.Round(time.Millisecond))
	if r.Newest != "" {
		a.Out.Line("newest files: %s", command.OneLine(r.Newest))
	}
	when := ""
	if !r.Time.IsZero() {
		when = ", written at " + r.Time.Format(time.DateTime+" MST")
	}
	a.Out.Line("last zxid: 0x%x%s", uint64(r.Zxid), when)
	if r.DigestMatches {
		a.Out.Line("ZooKeeper's digest of the tree matches")
	}
	if r.ShortestTimeout > 0 {
		a.Out.Line("shortest session timeout: %s", r.ShortestTimeout)
	}
	if r.Size > 0 {
		a.Out.Line("size in coord: %s; give each member %s of memory", phrase.Mebibytes(r.Size), phrase.Mebibytes(r.Memory))
	}
	for _, f := range r.Findings {
		a.Out.Line("%s: %s", f.Kind, command.OneLine(f.Text))
		for _, item := range f.Items {
			a.Out.Line("  %s", command.OneLine(item))
		}
	}
}

// moveError is like backupError, with the next step that the error names.
func moveError(c *cobra.Command, what string, err error) error {
	out := backupError(c, what, err)
	if e, ok := errors.AsType[*zkmove.Error](err); ok && c.Context().Err() == nil {
		out.(*command.Error).Next = e.Next
	}
	return out
}
