package nodecmd

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/op"
)

// sessionCommands are the commands of coord sessions or coord leases, which do the same with different names.
type sessionCommands struct {
	spec.SessionRoutes
	g    *command.Globals
	noun string
	page sessionPage
}

// sessionPage reads a page of sessions, also as JSON.
type sessionPage func(context.Context, *command.Invocation, *spec.SessionPage) (*spec.Sessions, []byte, error)

func newSessionPage[T spec.Sessions | spec.Leases](r spec.Route[spec.SessionPage, T]) sessionPage {
	return func(ctx context.Context, a *command.Invocation, in *spec.SessionPage) (*spec.Sessions, []byte, error) {
		l, answer, err := coord.Ask(ctx, a.Client, r, in, a.ReadHeader())
		if err != nil {
			return nil, nil, err
		}
		page := spec.Sessions(*l)
		return &page, answer.Body, nil
	}
}

func newSession(g *command.Globals) *cobra.Command {
	f := &sessionCommands{spec.OfSessions, g, "session", newSessionPage(spec.ListSessions)}
	return f.command("Open, show, keep alive and end sessions", "open", "close",
		`An ephemeral node exists as long as the session that created it. A session exists as long as a client keeps
it alive.

	eval "$(coord sessions open --ttl 1m -o raw)"     # sets COORD_SESSION and COORD_SESSION_SECRET
	coord sessions keepalive --hold &
	coord create /workers/w1 10.0.0.1:80 -e -p

Only open shows the secret. To keep a single node, coord create -e --hold is simpler.`)
}

func newLease(g *command.Globals) *cobra.Command {
	f := &sessionCommands{spec.OfLeases, g, "lease", newSessionPage(spec.ListLeases)}
	return f.command("Grant, show, keep alive and revoke leases", "grant", "revoke",
		`A lease is a session that is kept alive only by explicit requests, never by a connection. Its nodes are
ephemeral, and are deleted when it ends.

	eval "$(coord leases grant --ttl 10m -o raw)"     # sets COORD_SESSION and COORD_SESSION_SECRET
	coord create /reservations/seat-7 ann -e -p
	coord leases keepalive                            # within ten minutes, again and again`)
}

func (f *sessionCommands) command(short, begin, end, long string) *cobra.Command {
	c := command.Parent(&cobra.Command{Use: f.noun + "s", Short: short, Long: strings.ReplaceAll(long, "\t", "  ")})
	c.AddCommand(f.open(begin), f.show(), f.list(), f.keepAlive(), f.close(end))
	if f.noun == "session" {
		c.AddCommand(f.setTTL())
	}
	return c
}

// idArgs allows one argument, the id of a session. The default comes from the environment.
func (f *sessionCommands) idArgs(c *cobra.Command, args []string) error {
	if len(args) > 1 {
		return command.UsageError(c, fmt.Errorf("unexpected argument %q", args[1]))
	}
	if len(args) == 0 && os.Getenv("COORD_SESSION") == "" {
		return command.UsageError(c, fmt.Errorf("the id of the %s is missing; COORD_SESSION can have it too", f.noun))
	}
	return nil
}

func (f *sessionCommands) id(args []string) string {
	if len(args) > 0 {
		return args[0]
	}
	return os.Getenv("COORD_SESSION")
}

func (f *sessionCommands) open(verb string) *cobra.Command {
	in := spec.OpenSession{}
	c := &cobra.Command{
		Use:   verb,
		Short: strings.ToUpper(verb[:1]) + verb[1:] + " a " + f.noun + " and print its id and secret",
		Long: strings.ToUpper(verb[:1]) + verb[1:] + " a " + f.noun + ` and print its id and secret. The secret can't be shown again later.

-o raw prints lines for a shell to evaluate, which set COORD_SESSION and COORD_SESSION_SECRET. With them comes
COORD_SESSION_ORIGIN, which keeps commands from sending the secret to another cluster.`,
		Example: "  coord " + f.noun + "s " + verb + " --ttl 1m\n" +
			"  eval \"$(coord " + f.noun + "s " + verb + " --ttl 1m --name worker-1 -o raw)\"",
		Args: command.NoArgs,
		RunE: f.g.Asks(func(ctx context.Context, a *command.Invocation, _ []string) error {
			if err := command.CheckTTL("ttl", in.TTL); err != nil {
				return command.UsageError(a.Cmd, err)
			}
			previous, err := a.PreviousSecret(ctx)
			if err != nil {
				return err
			}
			in.Secret, in.Previous = newSecret(), spec.Secret(previous)
			s, answer, err := coord.Ask(ctx, a.Client, f.Open, &in)
			if err != nil {
				return command.Failed(err, "%s a %s", verb, f.noun)
			}
			switch a.Output {
			case "json":
				a.Out.JSON(answer.Body)
			case "raw":
				a.Out.Line("export COORD_SESSION=%s", s.ID)
				a.ExportSecret(s.Secret, answer)
			default:
				a.Out.Table([][]string{{"id", s.ID.String()}, {"secret", s.Secret}, {"ttl", s.TTL.String()}})
			}
			return nil
		}),
	}
	c.Flags().DurationVar(&in.TTL, "ttl", op.DefaultSessionTimeout, "time without a keep-alive after which it expires")
	c.Flags().StringVar(&in.Identity, "identity", "",
		"name of the program's instance; ends its live session, whose secret is read from COORD_PREVIOUS_SECRET")
	command.ParamFlags(c, &in)
	return f.g.WithFlags(c)
}

func (f *sessionCommands) show() *cobra.Command {
	return f.g.WithFlags(&cobra.Command{
		Use:     "show [ID]",
		Short:   "Show a " + f.noun + ", its remaining time and its nodes",
		Example: "  coord " + f.noun + "s show s-5",
		Args:    f.idArgs,
		RunE: f.g.Asks(func(ctx context.Context, a *command.Invocation, args []string) error {
			s, answer, err := coord.Ask(ctx, a.Client, f.Read, &spec.SessionName{ID: f.id(args)}, a.ReadHeader())
			if err != nil {
				return command.Failed(err, "show %s", f.id(args))
			}
			if a.Output == "json" {
				a.Out.JSON(answer.Body)
				return nil
			}
			a.Out.Table(sessionRows(s))
			return nil
		}),
	})
}

func sessionRows(s *spec.Session) [][]string {
	what := "session"
	if s.Lease {
		what = "lease"
	}
	rows := [][]string{
		{"id", s.ID.String()}, {"kind", what}, {"name", command.Plain(s.Name)}, {"identity", command.Plain(s.Identity)}, {"ttl", s.TTL.String()},
		{"time_left", command.Plain(command.Span(s.TimeLeft))}, {"opened", command.Stamp(s.Opened.Std())}, {"ephemerals", fmt.Sprint(s.Ephemerals)},
	}
	if s.Account != "" {
		rows = append(rows, []string{"account", s.Account})
	}
	if b := s.Bytes(); b != nil {
		rows = append(rows, []string{"metadata", command.Cell(b)})
	}
	for _, n := range s.Nodes {
		rows = append(rows, []string{"node", n})
	}
	if s.Hidden > 0 {
		rows = append(rows, []string{"node", fmt.Sprintf("and %d that you may not read", s.Hidden)})
	}
	return rows
}

func (f *sessionCommands) list() *cobra.Command {
	in := spec.SessionPage{}
	c := &cobra.Command{
		Use:   "ls",
		Short: "List the " + f.noun + "s",
		Long: "List the " + f.noun + `s. Only administrators see the accounts of others. -o raw prints the table without its header
and the accounts.`,
		Example: "  coord " + f.noun + "s ls\n  coord " + f.noun + "s ls -o json",
		Args:    command.NoArgs,
		RunE: f.g.Asks(func(ctx context.Context, a *command.Invocation, _ []string) error {
			rows := [][]string{{"ID", "KIND", "TTL", "NODES", "OPENED", "NAME", "ACCOUNT"}}
			next, bodies, err := f.pages(ctx, a, in, func(s *spec.Session) {
				kind := "session"
				if s.Lease {
					kind = "lease"
				}
				row := []string{s.ID.String(), kind, s.TTL.String(), fmt.Sprint(s.Ephemerals), command.Stamp(s.Opened.Std()), command.Plain(s.Name)}
				if a.Output != "raw" { // scripts read the rest of a line as the name, which may have spaces
					row = append(row, command.Plain(s.Account))
				}
				rows = append(rows, row)
			})
			if err != nil {
				return command.Failed(err, "list the %ss", f.noun)
			}
			a.NoteHidden(bodies...)
			if a.Output == "json" {
				form, err := command.MergePages(bodies, f.noun+"s")
				if err != nil {
					return err
				}
				if next != 0 {
					form["next"], _ = command.QuoteJSON(next.String())
				}
				return a.Out.Encode(form)
			}
			if a.Output == "raw" {
				rows = rows[1:]
			}
			a.Out.Table(rows)
			if next != 0 {
				a.NoteMore(next.String())
			}
			return nil
		}),
	}
	c.Flags().IntVar(&in.Limit, "limit", 0, "maximum number of sessions (default: all)")
	command.ParamFlags(c, &in)
	return f.g.WithFlags(c)
}

// pages reads one page if there is a limit, otherwise all pages.
func (f *sessionCommands) pages(
	ctx context.Context, a *command.Invocation, in spec.SessionPage, each func(*spec.Session),
) (next op.SessionID, bodies [][]byte, err error) {
	for {
		l, body, err := f.page(ctx, a, &in)
		if err != nil {
			return 0, nil, err
		}
		bodies = append(bodies, body)
		for i := range l.Sessions {
			each(&l.Sessions[i])
		}
		if l.Next == 0 || in.Limit > 0 {
			return l.Next, bodies, nil
		}
		in.After = l.Next
	}
}

func (f *sessionCommands) keepAlive() *cobra.Command {
	hold := false
	c := &cobra.Command{
		Use:   "keepalive [ID]",
		Short: "Keep a " + f.noun + " alive, once or with --hold until interrupted",
		Long: "Keep a " + f.noun + ` alive. Its secret is read from COORD_SESSION_SECRET. It then lasts at least for
its ttl, counted from the start of the command.

With --hold, the command repeats this until it is interrupted. Then the ` + f.noun + ` expires after its ttl.

Exit code 3: it has ended. 5: with --hold, it couldn't be kept alive, so it has expired or will.`,
		Example: "  coord " + f.noun + "s keepalive s-5\n  coord " + f.noun + "s keepalive --hold &",
		Args:    f.idArgs,
		RunE: f.g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error {
			secret, err := a.SecretToSend(ctx, f.id(args))
			if err != nil {
				return err
			}
			l := &keptSession{SessionRoutes: f.SessionRoutes, a: a, id: f.id(args), secret: secret}
			alive, answer, err := l.keepAlive(ctx)
			if err != nil {
				return command.Failed(err, "keep %s alive", l.id)
			}
			switch {
			case hold:
				command.SurviveHangup(syscall.SIGPIPE)
				a.Note("%s is kept alive until you interrupt this command (Ctrl-C)", l.id)
				return l.keep(ctx)
			case a.Output == "json":
				a.Out.JSON(answer.Body)
			case !a.Quiet:
				a.Out.Line("%s lives at least %s longer", l.id, alive.TTL)
			}
			return nil
		}),
	}
	c.Flags().BoolVar(&hold, "hold", false, "repeat until interrupted")
	return f.g.WithFlags(c)
}

func (f *sessionCommands) setTTL() *cobra.Command {
	return f.g.WithFlags(&cobra.Command{
		Use:     "ttl DURATION [ID]",
		Short:   "Change the ttl of a session or lease",
		Long:    "Change the ttl of a session or lease. Its secret is read from COORD_SESSION_SECRET.",
		Example: "  coord sessions ttl 1m s-5",
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return command.UsageError(c, errors.New("the duration is missing, such as 1m"))
			}
			if _, err := units.Duration(args[0]); err != nil {
				return command.UsageError(c, fmt.Errorf("%q %w", args[0], err))
			}
			return f.idArgs(c, args[1:])
		},
		RunE: f.g.Asks(func(ctx context.Context, a *command.Invocation, args []string) error {
			ttl, _ := units.Duration(args[0]) // Args has already checked it
			id := f.id(args[1:])
			secret, err := a.SecretToSend(ctx, id)
			if err != nil {
				return err
			}
			in := spec.SessionTTL{ID: id, TTL: ttl}
			alive, answer, err := coord.Ask(ctx, a.Client, f.Update, &in, command.WriteOptions{Secret: secret}.Header())
			if err != nil {
				return command.Failed(err, "change the ttl of %s", id)
			}
			if a.Output == "json" {
				a.Out.JSON(answer.Body)
			} else if !a.Quiet {
				a.Out.Line("%s has the ttl %s", id, alive.TTL)
			}
			return nil
		}),
	})
}

func (f *sessionCommands) close(verb string) *cobra.Command {
	kill := false
	c := &cobra.Command{
		Use:     verb + " [ID]",
		Aliases: []string{"rm", "kill"}, // kill is for sessions of other clients
		Short:   "End a " + f.noun + " and delete its nodes",
		Long: "End a " + f.noun + ` and delete its nodes at once. Its secret is read from COORD_SESSION_SECRET.

--kill, or the command kill instead of ` + verb + `, ends the ` + f.noun + ` of another client. That needs the
permission to administer the root. Nodes that were created with a ttl then stay for that time.`,
		Example: "  coord " + f.noun + "s " + verb + " s-5\n  coord " + f.noun + "s " + verb + " s-5 --kill",
		Args:    f.idArgs,
		RunE: f.g.Asks(func(ctx context.Context, a *command.Invocation, args []string) error {
			id, secret := f.id(args), ""
			if !kill && a.Cmd.CalledAs() != "kill" {
				var err error
				if secret, err = a.SecretToSend(ctx, id); err != nil {
					return err
				}
			}
			_, answer, err := coord.Ask(ctx, a.Client, f.Close, &spec.SessionName{ID: id}, command.WriteOptions{Secret: secret}.Header())
			if err != nil {
				return command.Failed(err, "end %s", id)
			}
			if a.Output == "json" {
				a.Out.JSON(answer.Body)
			} else if !a.Quiet {
				a.Out.Line("%s has ended", id)
			}
			return nil
		}),
	}
	c.Flags().BoolVar(&kill, "kill", false, "end that of another client, without its secret")
	return f.g.WithFlags(c)
}

// keptSession is a session that this command keeps alive.
type keptSession struct {
	spec.SessionRoutes
	a          *command.Invocation
	id, secret string
	ttl        time.Duration
	safe       time.Time // the session can't expire before this time, by the monotonic clock
}

// openKept opens a session to keep alive.
func openKept(ctx context.Context, a *command.Invocation, in *spec.OpenSession) (*keptSession, error) {
	command.SurviveHangup(syscall.SIGPIPE)
	command.LeaveAtHangup(false)
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	start := time.Now()
	in.Secret = newSecret()
	lenient := http.Header{"Prefer": {"handling=lenient"}} // the keep-alives follow the granted ttl
	s, _, err := coord.Ask(ctx, a.Client, spec.OfSessions.Open, in, lenient)
	if err != nil {
		return nil, command.Failed(err, "open a session")
	}
	l := &keptSession{SessionRoutes: spec.OfSessions, a: a, id: s.ID.String(), secret: s.Secret}
	return l, l.confirm(start, s.TTL)
}

// confirm records that the session lasts at least for ttl after start, when the confirmed request was sent.
func (l *keptSession) confirm(start time.Time, ttl spec.Duration) error {
	if ttl <= 0 {
		return command.Failed(fmt.Errorf("its ttl is %s", ttl), "keep %s alive", l.id)
	}
	l.ttl, l.safe = time.Duration(ttl), start.Add(time.Duration(ttl))
	return nil
}

// keepAlive sends one keep-alive.
func (l *keptSession) keepAlive(ctx context.Context) (*spec.Alive, *coord.Answer, error) {
	limit := l.a.Timeout
	if l.ttl > 0 {
		limit = min(limit, time.Until(l.safe))
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	start := time.Now()
	alive, answer, err := coord.Ask(ctx, l.a.Client, l.KeepAlive, &spec.SessionName{ID: l.id}, command.WriteOptions{Secret: l.secret}.Header())
	if err != nil {
		return nil, nil, err
	}
	return alive, answer, l.confirm(start, alive.TTL)
}

// keep sends keep-alives until ctx ends, which isn't an error, or the session has ended or may have expired.
func (l *keptSession) keep(ctx context.Context) error {
	wait := l.ttl / 3
	for {
		t := time.NewTimer(wait)
		select {
		case <-ctx.Done():
			t.Stop()
			return nil
		case <-t.C:
		}
		_, _, err := l.keepAlive(ctx)
		wait = l.ttl / 3
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil:
		case l.over(err):
			out := command.Failed(err, "keep %s alive", l.id).(*command.Error)
			out.Next = "its ephemeral nodes are deleted; open a new session"
			return out
		default:
			wait = min(wait, time.Second)
			l.a.Note("couldn't send a keep-alive for %s: %s; trying again", l.id, command.Reason(err))
		}
	}
}

// over reports whether another attempt is useless.
func (l *keptSession) over(err error) bool {
	refused := errors.Is(err, coord.ErrDenied) || (errors.Is(err, coord.ErrUnauthenticated) && !l.a.RereadsToken())
	if refused && !errors.Is(err, endpoint.ErrProxyRefusal) {
		return true
	}

	ended := errors.Is(err, &op.Error{Code: op.SessionExpired}) || errors.Is(err, &op.Error{Code: op.NoSession})
	return ended || !time.Now().Before(l.safe)
}

// closing is the maximum time for ending a session, because an interrupted command waits for it.
const closing = 2 * time.Second

// close ends the session. If that fails, the session expires.
func (l *keptSession) close() {
	ctx, cancel := context.WithTimeout(context.Background(), closing)
	defer cancel()
	_, _, err := coord.Ask(ctx, l.a.Client, l.Close, &spec.SessionName{ID: l.id}, command.WriteOptions{Secret: l.secret}.Header())
	gone := errors.Is(err, &op.Error{Code: op.SessionExpired}) || errors.Is(err, &op.Error{Code: op.NoSession})
	if err != nil && !gone {
		l.a.Note("couldn't end %s: %s; it expires within %s", l.id, command.Reason(err), l.ttl)
	}
}

// newSecret returns a new secret for a session. A client that makes the secret can repeat the request that opens the session.
func newSecret() spec.Secret {
	var b [16]byte
	rand.Read(b[:])
	return spec.Secret(base64.RawURLEncoding.EncodeToString(b[:]))
}
