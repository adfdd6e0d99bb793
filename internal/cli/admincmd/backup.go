package admincmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cluster/backup"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/op"
)

func newBackup(g *command.Globals) *cobra.Command {
	var dir string
	c := &cobra.Command{
		Use:   "backup FILE",
		Short: "Save all data of a cluster in a file",
		Long: `Save all data of a running cluster in a file, or write it to standard output if FILE is "-". The backup has
every write that was acknowledged before. Only an administrator may take it. An existing FILE is replaced only when the
new backup is complete and its checksums match. If FILE is a backup of another cluster, it is renamed to FILE.CLUSTER-ID
instead. --timeout limits each wait for the member, not the whole download.

If the cluster has lost its majority for good, --data-dir makes the backup from the directory of a stopped member.
` + manual.Ref("docs/operate/recovery.md#when-the-majority-is-lost") + ` has the steps.`,
		Example: `  coord backup coord.backup
  coord backup - | gzip > "coord-$(date +%s).backup.gz"
  coord backup --data-dir /var/lib/coord last.backup`,
		Args: backupArgs(0),
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error {
			file, err := userfile.Path(args[0])
			write := func(w io.Writer) error { return downloadBackup(ctx, a, w) }
			switch {
			case err != nil:
				return command.UsageError(a.Cmd, err)
			case file == "-" && command.IsTerminal(a.IO.Out):
				return command.UsageError(a.Cmd, errors.New("a backup is binary data: name a file, or redirect standard output"))
			case file != "-" && storage.HasLog(filepath.Dir(file)):
				return command.UsageError(a.Cmd, fmt.Errorf("%s is in a data directory, whose member would refuse to start: choose another place", file))
			case dir != "":
				write = func(w io.Writer) error { return backUpDir(a, dir, w) }
			}
			err = saveBackup(a, file, write)
			failure := backupError(a.Cmd, "take a backup", err)
			if e, ok := errors.AsType[*command.Error](failure); ok && dir == "" && e != err {
				e.Next = unwritable(err, "backup", e.Next)
			}
			return failure
		}),
	}
	command.FileVar(c.Flags(), &dir, "data-dir", "", "", "data directory of a stopped member, to read instead of a running cluster")
	c.AddCommand(newBackupVerify(g), newBackupShow(g))
	return g.WithFlags(c)
}

// backupArgs checks that there is the name of a backup, and at most extra other arguments.
func backupArgs(extra int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		switch {
		case len(args) == 0 || args[0] == "":
			return command.UsageError(c, errors.New("the name of the backup file is missing"))
		case len(args) > 1 && c.HasSubCommands():
			return command.NoCommand(c, args)
		case len(args) > 1+extra:
			return command.UsageError(c, fmt.Errorf("unexpected argument %q", args[1+extra]))
		}
		return nil
	}
}

// backupError converts an error about a file to that of a command. It returns nil for nil.
func backupError(c *cobra.Command, what string, err error) error {
	if _, converted := errors.AsType[*command.Error](err); converted || err == nil {
		return err
	}
	if c.Context().Err() != nil {
		err = errors.New("interrupted")
	}
	return &command.Error{
		Code: command.ExitOther, Err: errors.New("couldn't " + what), Why: command.OneLine(err.Error()),
		Next: c.CommandPath() + " --help",
	}
}

func saveBackup(a *command.Invocation, file string, write func(io.Writer) error) error {
	if file == "-" {
		info, err := printBackup(a.IO.Out, write)
		if err == nil {
			a.Note("saved %s", backupSummary(info))
		}
		return err
	}

	info, err := saveFile(a, file, write)
	if err != nil {
		return err
	}
	if a.Output == "json" {
		return a.Out.Encode(info)
	}
	a.Note("saved %s, in the file %s", backupSummary(info), command.Pasteable(file))
	return nil
}

func saveFile(a *command.Invocation, file string, write func(io.Writer) error) (backup.Info, error) {
	info, kept, err := backup.SaveKeepingOthers(file, write)
	if err == nil && kept != "" {
		a.Warn("%s had a backup of another cluster, which is now %s", command.Pasteable(file), command.Pasteable(kept))
	}
	return info, err
}

// printBackup verifies a backup on its way to out.
func printBackup(out io.Writer, write func(io.Writer) error) (backup.Info, error) {
	r, w := io.Pipe()
	var writing sync.WaitGroup
	defer writing.Wait()
	defer r.Close() // ends write if the backup is damaged
	writing.Go(func() { w.CloseWithError(write(w)) })
	return backup.Check(io.TeeReader(r, out), "the output")
}

func backupSummary(i backup.Info) string {
	when := ""
	if !i.Time.IsZero() {
		when = " as of " + i.Time.Format(time.DateTime+" MST")
	}
	size := phrase.Mebibytes(i.Bytes)
	if i.Bytes < 1<<20 {
		size = phrase.Plural(int(i.Bytes), "byte")
	}
	return fmt.Sprintf("%s%s, zxid %d, %s", phrase.Plural(int(i.Nodes), "node"), when, i.Zxid, size)
}

func downloadBackup(ctx context.Context, a *command.Invocation, w io.Writer) error {
	r, began := &coord.Request{Method: spec.TakeBackup.Method, Path: spec.TakeBackup.Path}, false
	err := a.Download(ctx, r, "the backup", func(body io.Reader) error {
		began = true
		_, err := io.CopyBuffer(w, body, make([]byte, 256<<10))
		return err
	})
	if err != nil && !began {
		err = notBackedUp(err)
	}
	return err
}

func notBackedUp(err error) error {
	out, _ := errors.AsType[*command.Error](command.Failed(err, "take a backup"))
	if errors.Is(err, &op.Error{Code: op.Denied}) {
		out.Next = "give an administrator's token with --token-file or COORD_TOKEN, or on a member's machine use --endpoints unix:DATA-DIR/admin.sock"
	}
	return out
}

func backUpDir(a *command.Invocation, dir string, w io.Writer) error {
	if backup.InUse(dir) {
		socket := filepath.Join(dir, storage.AdminSocket)
		return fmt.Errorf("a member is running in %s: use --endpoints %s instead of --data-dir, or stop the member if "+
			"the majority is lost", dir, command.Pasteable("unix:"+socket))
	}
	a.Progress("reading %s", dir)
	s, err := backup.ReadDir(dir)
	if err != nil {
		return err
	}
	a.Note("last entry: term %d, index %d", s.Last.Term, s.Last.Index)
	if s.Truncated {
		a.Note("a power failure has damaged the end of this log: writes that the member acknowledged may be missing")
	}
	a.Progress("writing the backup")
	_, err = backup.Write(w, s.State.View(), s.Cluster, s.Time)
	return err
}
