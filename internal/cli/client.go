package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/op"
)

// globals are the flags of every command that needs a service. They can be given before or after the command.
type globals struct {
	io          stdio
	flags       *pflag.FlagSet
	endpoints   []string
	context     string
	user        string
	timeout     time.Duration
	output      string
	consistency string
	minZxid     uint64
	quiet       bool
	verbose     bool
	color       string
	tls         clientTLS
	password    string // from the environment or the context, because other users of the machine can see flags
	token       string // from the same places

	extra []coord.Option // see clientOptionsKey
}

// clientOptionsKey is the context key of further options for clients. Tests use it to reach members that run on virtual time.
type clientOptionsKey struct{}

func newGlobals(io stdio) *globals {
	g := &globals{io: io, flags: pflag.NewFlagSet("global", pflag.ContinueOnError)}
	f := g.flags
	f.StringSliceVarP(&g.endpoints, "endpoints", "e", []string{endpoint.Default.String()}, "members of the cluster; the next one is used if one fails")
	f.StringVarP(&g.context, "context", "c", "", "context to use instead of the current one; see coord context")
	f.StringVar(&g.user, "user", "", "user name for the password in COORD_PASSWORD; accounts use COORD_TOKEN instead")
	f.DurationVar(&g.timeout, "timeout", 10*time.Second, "maximum time to wait for an answer")
	f.StringVarP(&g.output, "output", "o", "table", "output format: table, json or raw")
	f.StringVar(&g.consistency, "consistency", "", "consistency of reads: "+models+" (default: linearizable)")
	f.Uint64Var(&g.minZxid, "min-zxid", 0, "oldest state that may be read")
	f.BoolVarP(&g.quiet, "quiet", "q", false, "print only data and errors")
	f.BoolVarP(&g.verbose, "verbose", "v", false, "print each request to standard error")
	f.StringVar(&g.color, "color", "auto", "when to use colours: auto, always or never; NO_COLOR means never")
	g.tls.register(f)
	return g
}

// addTo adds the global flags to a command. If the command has its own flag with the same letter, the global one has no
// letter there.
func (g *globals) addTo(c *cobra.Command) {
	g.flags.VisitAll(func(f *pflag.Flag) {
		if f.Shorthand != "" && c.Flags().ShorthandLookup(f.Shorthand) != nil {
			f = withoutShorthand(f)
		}
		c.Flags().AddFlag(f)
	})
}

func withoutShorthand(f *pflag.Flag) *pflag.Flag {
	without := *f
	without.Shorthand = ""
	return &without
}

// prepare completes and checks the flags. The command line overrides the environment, which overrides the context.
func (g *globals) prepare(c *cobra.Command) error {
	g.extra, _ = c.Context().Value(clientOptionsKey{}).([]coord.Option)
	given := map[string]bool{}
	c.Flags().VisitAll(func(f *pflag.Flag) { given[f.Name] = f.Changed }) // a copy without a letter isn't in g.flags
	g.flags.VisitAll(func(f *pflag.Flag) { f.Changed = f.Changed || given[f.Name] })
	if err := fromEnvironment(g.flags); err != nil {
		return usageError(c, err)
	}
	g.password, g.token = os.Getenv("COORD_PASSWORD"), envToken()
	if err := g.applyContext(); err != nil {
		return err
	}
	if g.hasDefaultEndpoint() && g.token == "" && g.user == "" { // with credentials, the caller wants their rights and no more
		g.endpoints = []string{cmp.Or(localEndpoint(), g.endpoints[0])}
	}
	if len(g.endpoints) == 1 && strings.HasPrefix(g.endpoints[0], "unix:") {
		g.token = "" // the socket needs none, and must work for an operator whose token is no longer valid
	}
	if err := g.tls.prepare(g); err != nil {
		return err
	}
	if err := g.check(c); err != nil {
		return usageError(c, err)
	}
	if _, set := os.LookupEnv("COORD_PASSWORD"); g.user != "" && g.password == "" && g.token == "" && !set {
		g.note("COORD_PASSWORD is not set: %s comes with an empty password", plain(g.user)) // a different identity
	}
	return nil
}

// envToken returns COORD_TOKEN without the line end or byte order mark of a file that it was read from.
func envToken() string { return strings.Trim(os.Getenv("COORD_TOKEN"), " \t\r\n\ufeff") }

func (g *globals) hasDefaultEndpoint() bool {
	return !g.flags.Changed("endpoints") && slices.Equal(g.endpoints, []string{endpoint.Default.String()})
}

// outputs is the annotation with additional output formats of a command.
const outputs = "outputs"

func (g *globals) check(c *cobra.Command) error {
	forms := []string{"table", "json", "raw"}
	if more := c.Annotations[outputs]; more != "" {
		forms = append(strings.Split(more, ","), forms...)
	}
	if last := len(forms) - 1; !slices.Contains(forms, g.output) {
		return fmt.Errorf("--output %q: use %s or %s", g.output, strings.Join(forms[:last], ", "), forms[last])
	}
	if !slices.Contains([]string{"auto", "always", "never"}, g.color) {
		return fmt.Errorf("--color %q: use auto, always or never", g.color)
	}
	if g.timeout <= 0 {
		return fmt.Errorf("--timeout %s: it must be more than 0", g.timeout)
	}
	if name, _, more := strings.Cut(g.user, ":"); more { // the rest may be a password, so don't print it
		return fmt.Errorf("--user %q contains a password; use only the name, and set COORD_PASSWORD", name)
	}
	if g.token != "" && !spec.IsToken(g.token) {
		return fmt.Errorf("COORD_TOKEN is not a token: %s", spec.TokenForm)
	}
	if g.consistency == "" {
		return nil
	}
	level, age, ok := op.CutLevel(g.consistency)
	if !ok {
		return fmt.Errorf("--consistency %q: use %s", g.consistency, models)
	}
	if level == op.Bounded {
		if _, err := time.ParseDuration(age); err != nil {
			return fmt.Errorf("--consistency %q: %q is not a duration such as 500ms", g.consistency, age)
		}
		g.consistency = level.String() + "; max=" + age
	} else {
		g.consistency = level.String() // members of the first release accept only the names of levels
	}
	return nil
}

const models = "strong, linearizable, sequential, causal, session, read-your-writes, monotonic-reads, bounded:500ms or eventual"

// client returns a client that hasn't connected yet. It replaces the endpoints with their URLs, each once.
func (g *globals) client(c *cobra.Command) (*coord.Client, error) {
	endpoints, err := checkEndpoints(c, g.endpoints)
	if err != nil {
		return nil, err
	}
	g.endpoints = endpoints
	return coord.New(append(g.options(), coord.WithEndpoints(endpoints...))...)
}

// dial returns a client that is connected to a member.
func (g *globals) dial(ctx context.Context, opts ...coord.Option) (*coord.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, g.timeout)
	defer cancel()
	return coord.Dial(ctx, append(append(g.options(), coord.WithEndpoints(g.endpoints...)), opts...)...)
}

// options returns those of a client, except for the endpoints.
func (g *globals) options() (opts []coord.Option) {
	opts = append(opts, coord.WithTLS(g.tls.config))
	if g.user != "" {
		opts = append(opts, coord.WithBasicAuth(g.user, cmp.Or(g.password, g.token)))
	} else {
		opts = append(opts, coord.WithToken(g.token))
	}
	if g.verbose {
		opts = append(opts, coord.WithLogger(slog.New(&requestLog{g})))
	}
	return append(opts, g.extra...)
}

// requestLog shows the log of the client on standard error, for --verbose: requests in a short form, all else with its attributes.
type requestLog struct{ g *globals }

func (*requestLog) Enabled(context.Context, slog.Level) bool { return true }

func (l *requestLog) Handle(_ context.Context, r slog.Record) error {
	text, attrs := r.Message, map[string]slog.Value{}
	r.Attrs(func(a slog.Attr) bool {
		attrs[a.Key] = a.Value
		text += " " + a.String()
		return true
	})
	if r.Message == "request" {
		result, member := "ok", ""
		if err, failed := attrs["error"].Any().(error); failed {
			result = reason(err)
		}
		if name := attrs["member"].String(); name != "" {
			member = " (" + name + ")"
		}
		text = fmt.Sprintf("%s %s: %s%s in %s", attrs["method"], attrs["url"], result, member, attrs["took"].Duration().Round(100*time.Microsecond))
	}
	_, err := fmt.Fprintln(l.g.io.messages(), oneLine(text))
	return err
}

func (l *requestLog) WithAttrs([]slog.Attr) slog.Handler { return l }
func (l *requestLog) WithGroup(string) slog.Handler      { return l }

// note prints a message for the user that isn't data.
func (g *globals) note(format string, args ...any) {
	if !g.quiet {
		fmt.Fprintln(g.io.messages(), oneLine(fmt.Sprintf(format, args...)))
	}
}

// invocation is one run of a command: its flags, a client and the output.
type invocation struct {
	*globals
	Client *coord.Client
	c      *cobra.Command
	out    *printer
}

// askFunc runs a command that needs a service.
type askFunc = func(ctx context.Context, a *invocation, args []string) error

// asks returns the RunE function of a command that needs a service. Its context ends after --timeout, except for
// commands that run until they are interrupted, which limit each request.
func (g *globals) asks(f askFunc) func(*cobra.Command, []string) error {
	return g.asksForever(func(ctx context.Context, a *invocation, args []string) error {
		ctx, cancel := context.WithTimeout(ctx, g.timeout)
		defer cancel()
		return f(ctx, a, args)
	})
}

func (g *globals) asksForever(f askFunc) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		if err := g.prepare(c); err != nil {
			return err
		}
		cl, err := g.client(c)
		if err != nil {
			return err
		}
		defer cl.Close()
		a := &invocation{g, cl, c, newPrinter(g)}
		if err := f(c.Context(), a, args); err != nil {
			a.out.flush()
			if e, ok := errors.AsType[*exitError](err); ok {
				a.complete(e)
			}
			return err
		}
		return a.out.flush()
	}
}

// complete makes sure that the proposed command can be typed as shown. If the failed command may have taken effect, it
// is proposed again only if that is safe.
func (a *invocation) complete(e *exitError) {
	if e.no != "" && e.next == nextFor(e.no, errcode.Of(op.NoNode).Command) {
		e.next = nextFor(a.topMissing(e.no), errcode.Of(op.NoNode).Command)
	}
	if !e.again {
		e.next = typed(a.c).sameService(a.c, e.next)
	}
	const name = "idempotency-key"
	flag := a.c.Flags().Lookup(name)
	if !e.unknown || flag == nil {
		return
	}
	key := flag.Value.String()
	e.again = true
	e.why += "; with its idempotency key, the same command is done at most once"
	e.next = cmp.Or(typed(a.c).again(name, key), "give --"+name+" "+key+" to the same command")
}

// topMissing returns the highest missing node above path, whose parent can be listed.
func (a *invocation) topMissing(path string) string {
	ctx, cancel := context.WithTimeout(a.c.Context(), a.timeout)
	defer cancel()
	for up := op.Parent(path); up != op.Root && up != ""; up = op.Parent(up) {
		if _, _, err := a.readNode(ctx, up); !errors.Is(err, &op.Error{Code: op.NoNode}) {
			break
		}
		path = up
	}
	return path
}

// more prints how to get the next page of a list.
func (a *invocation) more(after string) {
	a.note("there is more: %s", cmp.Or(typed(a.c).again("after", after), "--after "+pasteable(after)))
}

// command completes a command that needs a service.
func (g *globals) command(c *cobra.Command) *cobra.Command {
	g.addTo(c)
	return c
}

// pathArgs checks that there is the path of a node, and at most extra other arguments.
func pathArgs(extra int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		switch {
		case len(args) == 0:
			return usageError(c, errors.New("the path of a node is missing"))
		case len(args) > 1+extra:
			return usageError(c, fmt.Errorf("unexpected argument %q", args[1+extra]))
		}
		return checkPath(c, args[0])
	}
}

func checkPath(c *cobra.Command, path string) error {
	err := op.CheckPath(path)
	if err == nil {
		return nil
	}
	e := &exitError{code: exitUsage, next: c.CommandPath() + " --help"}
	e.err = fmt.Errorf("%.200q is not the path of a node", path)
	if b, ok := errors.AsType[*op.Error](err); ok {
		e.why = b.Detail
	}
	if fixed := "/" + strings.Trim(path, "/"); op.CheckPath(fixed) == nil {
		e.why = cmp.Or(e.why, "a path begins with a slash and doesn't end in one")
		e.next = cmp.Or(typed(c).with(c, 0, fixed), e.next)
	}
	return e
}

// The server's maximum sizes of a node's data and of a transaction. A cluster may have a lower limit for data.
const (
	maxValue = 4 << 20
	maxTxn   = 8 << 20
)

// data returns the data to store: the argument, standard input for "-", or nothing without an argument.
func (a *invocation) data(args []string) ([]byte, error) {
	if len(args) < 2 {
		return nil, nil
	}
	if args[1] != "-" {
		return []byte(args[1]), nil
	}
	return a.stdin(maxValue)
}

// stdin reads standard input, up to the limit of the server.
func (a *invocation) stdin(limit int64) ([]byte, error) {
	if closedInput(a.io.in) {
		return nil, &exitError{
			code: exitUsage, err: errors.New("standard input is closed, so there is nothing to read"),
			why: `"-" stands for standard input`, next: `redirect standard input from a file or a pipe; an empty value is "" instead of "-"`,
		}
	}
	return a.readInput("standard input", a.io.in, limit)
}

// closedInput reports whether standard input was closed when the command was started. Go then opens the null device
// instead, for reading and writing. Without this check, the command would store an empty value.
func closedInput(r io.Reader) bool {
	f, ok := r.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	null, err2 := os.Stat(os.DevNull)
	if err != nil || err2 != nil || !os.SameFile(info, null) {
		return false
	}
	return isReadWrite(f)
}

func (a *invocation) readInput(name string, r io.Reader, limit int64) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, limit+1))
	switch {
	case err != nil:
		return nil, &exitError{
			code: exitOther, err: fmt.Errorf("couldn't read %s", name), why: err.Error(), next: a.c.CommandPath() + " --help",
		}
	case int64(len(b)) > limit:
		return nil, &exitError{
			code: exitOther, err: fmt.Errorf("%s is too large", name), why: fmt.Sprintf("the limit is %d bytes", limit),
			next: "store large things elsewhere, and where they are here",
		}
	}
	return b, nil
}

// checkEndpoints returns the URLs of endpoints, each once.
func checkEndpoints(c *cobra.Command, list []string) ([]string, error) {
	var all []string
	for _, text := range list {
		e, err := endpoint.Parse(text, false)
		if err != nil {
			return nil, usageError(c, fmt.Errorf("--endpoints: %w", err))
		}
		if !slices.Contains(all, e.String()) {
			all = append(all, e.String())
		}
	}
	if len(all) == 0 {
		return nil, usageError(c, errors.New("--endpoints: there is no endpoint"))
	}
	return all, nil
}

// localEndpoint returns the endpoint of the administration socket that COORD_DATA_DIR leads to, or "" if no member listens
// there or this user may not connect.
func localEndpoint() string {
	dir := os.Getenv("COORD_DATA_DIR")
	if dir == "" {
		return ""
	}
	path := filepath.Join(dir, storage.AdminSocket)
	conn, err := net.Dial("unix", path)
	if err != nil {
		return ""
	}
	conn.Close()
	return "unix:" + path
}
