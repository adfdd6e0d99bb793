package admincmd

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/internal/zk/zkmove/host"
	"github.com/coord-kv/coord/internal/zk/zkmove/plan"
	"github.com/coord-kv/coord/op"
)

// stepFlags are the flags of coord zookeeper step.
type stepFlags struct {
	host.Host
	servers                []string
	command, script, again string
	minority, interrupted  bool
}

func newStep(g *command.Globals) *cobra.Command {
	var f stepFlags
	c := &cobra.Command{
		Use:    "step WHAT [ARGUMENT] [-- FLAG...]",
		Hidden: true,
		Short:  "Do a part of a round of move.sh",
		Long: `This command is only for move.sh, and may change with that script. WHAT is one of:

  decide            read the run and the reports, and print the orders of the next round
  report [STEP]     take the step, and print a report of this server
  take STEP         take the step, and print only its backup, if it gives one
  files [standby]   describe the data directory of a stopped member`,
		Example: `  coord zookeeper step files --coord-dir /var/lib/coord`,
		Args:    cobra.MinimumNArgs(1),
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error {
			if n := a.Cmd.ArgsLenAtDash(); n > 0 {
				flags := args[n:]
				args = args[:n]
				if f.goesBack() {
					f.ExportFlags = flags
				} else { // an import that fails may export too
					f.ImportFlags = flags
				}
			}
			argument := strings.Join(args[1:], " ")
			switch args[0] {
			case "decide":
				return f.decide(a)
			case "report", "take":
				return f.take(ctx, a, argument, args[0] == "report")
			case "files":
				m, err := host.ReadMemberFiles(f.CoordDir, argument == "standby")
				if err != nil {
					return moveError(a.Cmd, "read the files", err)
				}
				return json.NewEncoder(a.IO.Out).Encode(m)
			}
			return command.UsageError(a.Cmd, fmt.Errorf("WHAT is %q; use the move.sh of this release", args[0]))
		}),
	}
	flags := c.Flags()
	for name, value := range map[string]*string{
		"zoo-cfg": &f.ZooCfg, "zoo-unit": &f.ZooUnit, "zoo-user": &f.ZooUser, "coord-file": &f.CoordFile, "coord-dir": &f.CoordDir,
		"client-port": &f.ClientPort, "work": &f.Work,
	} {
		flags.StringVar(value, name, "", "the setting of site.sh with this name")
	}
	flags.DurationVar(&f.StartTime, "start-time", 0, "the setting of site.sh with this name")
	flags.DurationVar(&f.StopTime, "stop-time", 0, "the setting of site.sh with this name")
	flags.StringSliceVar(&f.servers, "servers", nil, "the setting of site.sh with this name")
	command.FileVar(flags, &f.TLSDir, "zk-tls-dir", "", "", "directory with ca.crt, and optionally tls.crt and tls.key, for a client port with TLS")
	flags.StringVar(&f.Name, "server", "", "name of this server in SERVERS")
	flags.StringVar(&f.command, "command", "", "first argument of the script")
	flags.StringVar(&f.script, "script", "", "path of the script, for the advice")
	flags.StringVar(&f.again, "again", "", "command line of the script, for the advice")
	flags.BoolVar(&f.minority, "minority", false, minorityHelp)
	flags.BoolVar(&f.interrupted, "interrupted", false, "the script has received a signal")
	return g.WithFlags(c)
}

// roundLine is a line of the input of decide: the run, or a report with the messages of its step.
type roundLine struct {
	Run    *plan.Run    `json:",omitempty"`
	Report *plan.Report `json:",omitempty"`
	Text   string       `json:",omitempty"`
	Error  string       `json:",omitempty"`
}

// encodeStep returns a word that no shell changes, and that begins with the action for those who list processes.
func encodeStep(s plan.Step) string {
	raw, _ := json.Marshal(s) // which has only numbers and a string
	return s.Action.String() + ":" + base64.RawURLEncoding.EncodeToString(raw)
}

func decodeStep(word string) (s plan.Step, err error) {
	if word == "" {
		return s, nil
	}
	_, encoded, _ := strings.Cut(word, ":")
	raw, err := base64.RawURLEncoding.DecodeString(encoded)
	if err == nil {
		err = json.Unmarshal(raw, &s)
	}
	if err != nil || !s.Action.IsKnown() || encodeStep(s) != word {
		return s, errors.New("the step is of another release: install the same release of coord on all servers")
	}
	return s, nil
}

func (f *stepFlags) take(ctx context.Context, a *command.Invocation, word string, report bool) error {
	step, err := decodeStep(word)
	if err != nil {
		return command.UsageError(a.Cmd, err)
	}
	if f.TLSDir != "" {
		if f.TLS, err = (certs.ClientFiles{Dir: f.TLSDir}).Config(); err != nil {
			return command.TLSFilesError(command.ExitUsage, err)
		}
	}
	if step.Action.NeedsBallot() {
		signal.Ignore(syscall.SIGHUP) // a step that has begun ends, also without its connection
	}
	f.In, f.Out = a.Cmd.InOrStdin(), a.IO.Out
	f.Options = func() (host.Options, error) { return memberOptions(f.CoordFile) }
	f.Member = func(ctx context.Context) (bool, plan.Opening) { return askMember(ctx, a) }
	f.CheckRoom = func() error { return standbyClient{a}.checkRoom(ctx) }
	failure := f.Take(step)
	if !report {
		return failure
	}
	r, err := f.Report(ctx)
	if err != nil {
		return errors.Join(failure, err)
	}
	line := roundLine{Report: &r, Text: f.Text.String()}
	if failure != nil {
		r.Failed, line.Error = true, describeFailure(failure)
	}
	return json.NewEncoder(a.IO.Out).Encode(line)
}

// describeFailure includes the reason and the next step of a command's error, as a step gets them
// from the commands that it runs.
func describeFailure(err error) string {
	e, ok := errors.AsType[*command.Error](err)
	if !ok {
		return err.Error()
	}

	var text strings.Builder
	e.Print(&text)
	return text.String()
}

func memberOptions(file string) (o host.Options, err error) {
	cfg, err := config.CheckFile(file)
	if err != nil {
		return o, err
	}
	o.Name, o.DataDir = cfg.Name, cfg.DataDir
	o.PortableSessions = cfg.ZooKeeper.Portable
	for _, m := range cfg.Members() {
		o.Members = append(o.Members, m.Name)
	}
	return o, nil
}

func askMember(ctx context.Context, a *command.Invocation) (ready bool, _ plan.Opening) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	s, _, err := coord.Ask(ctx, a.Client, spec.ShowCluster, &spec.None{})
	switch {
	case err != nil || (s.Standby == nil && !s.Ready):
		return false, plan.Unknown
	case s.Standby == nil || s.Standby.State == op.StandbyOpen:
		return s.Ready, plan.Opened
	case s.Standby.State == op.StandbyEnded:
		return s.Ready, plan.Ended
	}
	return s.Ready, plan.Waits
}

func (f *stepFlags) goesBack() bool {
	c := plan.Command(f.command)
	return c == plan.Back || c == plan.TryBack
}

// checkFlags accepts only the flags that leave an import an import, and an export an export. With --help or --check, the export
// would succeed without writing anything, and ZooKeeper would start on its old files.
func (f *stepFlags) checkFlags(g *command.Globals) error {
	target, given := newImport(g), f.ImportFlags
	names := []string{"hard-quotas", "ignore-digest", "log-dir", "no-sessions", "snapshot-only"}
	if f.goesBack() {
		target, given = newExport(g), f.ExportFlags
		names = []string{"force", "jute-maxbuffer", "zk-version"}
	}
	allowed := pflag.NewFlagSet(f.command, pflag.ContinueOnError)
	allowed.SetOutput(io.Discard)
	for _, name := range names {
		allowed.AddFlag(target.Flags().Lookup(name))
	}
	err := allowed.Parse(given)
	if errors.Is(err, pflag.ErrHelp) || (err == nil && allowed.NArg() > 0) {
		err = fmt.Errorf("%s doesn't take %q", f.command, strings.Join(given, " "))
	}
	if err != nil {
		return fmt.Errorf("%w; nothing has changed; the flags of %s are --%s and --minority", err, f.command, strings.Join(names, ", --"))
	}
	return nil
}

// decide prints one order a line. move.sh describes them.
func (f *stepFlags) decide(a *command.Invocation) error {
	if err := f.checkFlags(a.Globals); err != nil {
		_, err = fmt.Fprintln(a.IO.Out, "end 2 move.sh has failed:", command.OneLine(err.Error()))
		return err
	}
	if len(f.servers) > plan.MaxServers || len(slices.Compact(slices.Sorted(slices.Values(f.servers)))) != len(f.servers) {
		_, err := fmt.Fprintf(a.IO.Out, "end 1 move.sh has failed: SERVERS must name each server once, and at most %d; "+
			"nothing has changed; correct site.sh, and run: %s\n", plan.MaxServers, command.OneLine(f.again))
		return err
	}
	run, lines := plan.Run{Command: plan.Command(f.command), Minority: f.minority}, make([]roundLine, len(f.servers))
	reports := make([]plan.Report, len(f.servers))
	for i, name := range f.servers {
		reports[i].Name = name
	}
	in := bufio.NewScanner(a.Cmd.InOrStdin())
	for in.Buffer(nil, 64<<20); in.Scan(); {
		var line roundLine
		if json.Unmarshal(in.Bytes(), &line) != nil { // such as the greeting of a login shell
			continue
		}
		if line.Run != nil {
			run = *line.Run
		} else if line.Report != nil && slices.Contains(f.servers, line.Report.Name) {
			i := slices.Index(f.servers, line.Report.Name)
			lines[i], reports[i] = line, *line.Report
		}
	}
	if err := in.Err(); err != nil {
		return err
	}
	run.Interrupted = f.interrupted
	out := bufio.NewWriter(a.IO.Out)
	printMessages(out, run.Last, lines)
	f.printOrders(out, plan.Decide(run, reports))
	return out.Flush()
}

// printMessages prints the errors of all servers. Of their other messages, it prints those of the first, and the warnings.
func printMessages(out io.Writer, step plan.Action, lines []roundLine) {
	var last string
	var seen []string
	opened := step == plan.Open && slices.ContainsFunc(lines, func(l roundLine) bool { return l.Report != nil && !l.Report.Failed })
	for _, l := range lines {
		first := len(seen) == 0
		for text := range strings.Lines(l.Text) {
			if first || (strings.HasPrefix(text, "warning") && !slices.Contains(seen, text)) {
				fmt.Fprint(out, "show ", text)
				seen = append(seen, text)
			}
		}
		switch {
		case l.Error == "" || opened:
		case l.Error == last:
			fmt.Fprintf(out, "say %s: the same\n", l.Report.Name)
		default:
			for text := range strings.Lines(strings.TrimSpace(l.Error) + "\n") {
				fmt.Fprintf(out, "say %s: %s", l.Report.Name, text)
			}
			last = l.Error
		}
	}
}

func (f *stepFlags) printOrders(out io.Writer, d plan.Decision) {
	if d.Warning != "" {
		fmt.Fprintln(out, "say move.sh: warning:", d.Warning)
	}
	if d.End != nil {
		code := 1
		if d.End.OK {
			code = 0
		}
		fmt.Fprintln(out, "end", code, command.OneLine(d.End.Line(d.Run, f.script, f.again)))
		return
	}
	if text := d.Progress(f.servers, f.again); text != "" {
		fmt.Fprintln(out, "say", text)
	}
	run, _ := json.Marshal(roundLine{Run: &d.Run})
	fmt.Fprintf(out, "run %s\n", run)
	for i, name := range f.servers {
		if d.First.On.Has(i) {
			fmt.Fprintln(out, "take", name, encodeStep(d.First.Step))
		}
	}
	for i, name := range f.servers {
		if d.Then.On.Has(i) {
			fmt.Fprintln(out, "report", name, encodeStep(d.Then.Step))
		} else if d.Ask.Has(i) {
			fmt.Fprintln(out, "report", name)
		}
	}
	fmt.Fprintln(out, "next")
}
