package admincmd

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cli/doctor"
)

func newDebug(g *command.Globals) *cobra.Command {
	var cpu time.Duration
	c := &cobra.Command{
		Use:   "debug [FILE]",
		Short: "Write an archive for a bug report",
		Long: `Write a .tar.gz archive for a bug report. It has the findings of coord doctor and, from each endpoint, the
status, metrics, configuration, end of the log, and profiles. FILE must not exist. The default is
coord-debug-TIME.tar.gz, and - is standard output.

The archive contains no tokens, passwords, keys or data of nodes. It does contain addresses, and the names of some
accounts, nodes and locks.

The log and the profiles need an administrator. The file missing.txt lists what couldn't be collected, and why.`,
		Example: `  coord debug -e https://n1,https://n2,https://n3
  coord debug report.tar.gz --cpu 30s`,
		Args: func(c *cobra.Command, args []string) error { return command.NoArgs(c, args[min(1, len(args)):]) },
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error {
			if cpu < 0 || cpu > time.Minute || cpu%time.Second != 0 {
				return command.UsageError(a.Cmd, fmt.Errorf("--cpu %s: use whole seconds from 0s to 60s", cpu))
			}
			name := "coord-debug-" + time.Now().UTC().Format("20060102-150405") + ".tar.gz"
			if len(args) > 0 {
				name = args[0]
			}
			if name == "-" && command.IsTerminal(a.IO.Out) {
				return command.UsageError(a.Cmd, errors.New("standard output is a terminal: redirect it, or name a file"))
			}
			if name == "-" {
				return writeBugReport(ctx, g, cpu, a.IO.Out)
			}
			f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
			if err != nil {
				return archiveError(err)
			}
			if err := errors.Join(writeBugReport(ctx, g, cpu, f), archiveError(f.Close())); err != nil {
				os.Remove(name)
				return err
			}
			if a.Output == "json" {
				return a.Out.Encode(map[string]string{"file": name})
			}
			a.Out.Line("%s", name)
			return nil
		}),
	}
	c.Flags().DurationVar(&cpu, "cpu", 5*time.Second, "duration of the CPU profile; 0s for none")
	return g.WithFlags(c)
}

func archiveError(err error) error {
	if err == nil {
		return nil
	}
	return &command.Error{
		Code: command.ExitOther, Err: errors.New("couldn't write the archive"), Why: err.Error(),
		Next: unwritable(err, "debug", "name another file"),
	}
}

// bugReport has the files of an archive.
type bugReport struct {
	mu      sync.Mutex
	files   map[string][]byte
	missing []string
}

func writeBugReport(ctx context.Context, g *command.Globals, cpu time.Duration, w io.Writer) error {
	r := &bugReport{files: map[string][]byte{}}
	cluster, unclear := examineVitals(ctx, g)
	g.Progress("collecting logs and profiles")
	// Every endpoint is asked: a member whose status hangs may still show its goroutines.
	var wg sync.WaitGroup
	for _, endpoint := range g.Endpoints {
		wg.Go(func() { r.collect(ctx, g, endpoint, cpu) })
	}
	wg.Wait()
	switch {
	case ctx.Err() != nil:
		return &command.Error{Code: command.ExitOther, Err: errors.New("interrupted before the archive was complete")}
	case unclear == nil:
		r.addJSON("status.json", cluster.Health)
		r.addJSON("doctor.json", doctor.Examine(cluster))
	case len(r.files) == 0:
		return unclear
	default:
		r.add("status.json", nil, unclear)
	}
	r.add("client.txt", []byte(command.VersionLine()+"\n"), nil)
	slices.Sort(r.missing)
	if len(r.missing) > 0 {
		r.add("missing.txt", []byte(strings.Join(r.missing, "\n")+"\n"), nil)
		g.Note("the archive lacks %d of its files (see its missing.txt), such as %s", len(r.missing), r.missing[0])
	}
	return archiveError(r.write(w))
}

// collect adds the files of one endpoint. None of these routes returns secrets or the data of nodes. Goroutines are listed
// with debug=1, because debug=2 shows the arguments of functions.
func (r *bugReport) collect(ctx context.Context, g *command.Globals, endpoint string, cpu time.Duration) {
	_, address, _ := strings.Cut(endpoint, ":")
	dir := strings.NewReplacer("/", "_", ":", "_", `\`, "_").Replace(strings.TrimLeft(address, "/."))
	cl, err := coord.New(append(g.ClientOptions(), coord.WithEndpoints(endpoint), coord.WithSingleAttempt())...)
	if err != nil {
		r.add(dir, nil, err)
		return
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, g.Timeout+cpu)
	defer cancel()
	var wg sync.WaitGroup
	defer wg.Wait()
	fetch := func(file, path string, query url.Values) {
		wg.Go(func() {
			var body []byte
			answer, err := cl.Do(ctx, &coord.Request{Method: "GET", Path: path, Query: query})
			if err == nil {
				body = answer.Body
			}
			r.add(dir+"/"+file, body, err)
		})
	}
	fetch("version.json", spec.ShowVersion.Path, nil)
	fetch("status.json", spec.ShowCluster.Path, nil)
	fetch("config.json", spec.ShowSettings.Path, nil)
	fetch("vitals.json", spec.ShowVitals.Path, nil)
	fetch("metrics.txt", spec.ShowMetrics.Path, nil)
	fetch("log.txt", spec.ShowLog.Path, nil)
	fetch("goroutines.txt", spec.ListProfiles.Path+"goroutine", url.Values{"debug": {"1"}})
	fetch("heap.pprof", spec.ListProfiles.Path+"heap", nil)
	if cpu > 0 {
		fetch("cpu.pprof", spec.ListProfiles.Path+"profile", url.Values{"seconds": {fmt.Sprint(cpu.Seconds())}})
	}
}

func (r *bugReport) add(name string, content []byte, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.missing = append(r.missing, name+": "+command.Reason(err))
	} else {
		r.files[name] = content
	}
}

func (r *bugReport) addJSON(name string, v any) {
	text, err := json.MarshalIndent(v, "", "  ")
	r.add(name, text, err)
}

func (r *bugReport) write(w io.Writer) error {
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	for _, name := range slices.Sorted(maps.Keys(r.files)) {
		header := &tar.Header{Name: "coord-debug/" + name, Mode: 0o600, Size: int64(len(r.files[name])), ModTime: time.Now().Truncate(time.Second)}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		if _, err := archive.Write(r.files[name]); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), compressed.Close())
}
