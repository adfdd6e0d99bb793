package cli

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/op"
)

// sessionID returns the session from the flag or the environment. Its secret comes only from the environment, because
// other users of the machine can see command lines.
func sessionID(flag string) string {
	if flag != "" {
		return flag
	}
	return os.Getenv("COORD_SESSION")
}

// sessionSecret returns the secret. Commands such as coord lock give it to their program in a file.
func sessionSecret() string {
	if s := os.Getenv("COORD_SESSION_SECRET"); s != "" {
		return s
	}
	b, _ := os.ReadFile(os.Getenv("COORD_SESSION_SECRET_FILE")) // without the file, the secret is empty
	return strings.TrimSpace(string(b))
}

func noSecret(id string) error {
	return &exitError{
		code: exitDenied, err: fmt.Errorf("the secret of session %s is missing", id),
		why:  "requests in a session need its secret",
		next: "set COORD_SESSION_SECRET to what coord session open printed",
	}
}

// sessionCommands are the commands of coord session or coord lease, which do the same with different names.
type sessionCommands struct {
	spec.SessionRoutes
	g    *globals
	noun string
	page sessionPage
}

// sessionPage reads a page of sessions, also as JSON.
type sessionPage func(context.Context, *invocation, *spec.SessionPage) (*spec.Sessions, []byte, error)

func newSessionPage[T spec.Sessions | spec.Leases](r spec.Route[spec.SessionPage, T]) sessionPage {
	return func(ctx context.Context, a *invocation, in *spec.SessionPage) (*spec.Sessions, []byte, error) {
		l, answer, err := coord.Ask(ctx, a.Client, r, in, a.read())
		if err != nil {
			return nil, nil, err
		}
		page := spec.Sessions(*l)
		return &page, answer.Body, nil
	}
}

func newSession(g *globals) *cobra.Command {
	f := &sessionCommands{spec.OfSessions, g, "session", newSessionPage(spec.ListSessions)}
	return f.command("Open, show, keep alive and end sessions", "open", "close",
		`An ephemeral node exists as long as the session that created it. A session exists as long as a client keeps
it alive.

	eval "$(coord session open --ttl 1m -o raw)"     # sets COORD_SESSION and COORD_SESSION_SECRET
	coord session keepalive --hold &
	coord create /workers/w1 10.0.0.1:80 -e -p

Only open shows the secret. To keep a single node, coord create -e --hold is simpler.`)
}

func newLease(g *globals) *cobra.Command {
	f := &sessionCommands{spec.OfLeases, g, "lease", newSessionPage(spec.ListLeases)}
	return f.command("Grant, show, keep alive and revoke leases", "grant", "revoke",
		`A lease is a session that is kept alive only by explicit requests, never by a connection. Its nodes are
ephemeral, and are deleted when it ends.

	eval "$(coord lease grant --ttl 10m -o raw)"     # sets COORD_SESSION and COORD_SESSION_SECRET
	coord create /reservations/seat-7 ann -e -p
	coord lease keepalive                            # within ten minutes, again and again`)
}

func (f *sessionCommands) command(short, begin, end, long string) *cobra.Command {
	c := parent(&cobra.Command{Use: f.noun, Aliases: []string{f.noun + "s"}, Short: short, Long: strings.ReplaceAll(long, "\t", "  ")})
	c.AddCommand(f.open(begin), f.show(), f.list(), f.keepAlive(), f.close(end))
	if f.noun == "session" {
		c.AddCommand(f.setTTL())
	}
	return c
}

// idArgs allows one argument, the id of a session. The default comes from the environment.
func (f *sessionCommands) idArgs(c *cobra.Command, args []string) error {
	if len(args) > 1 {
		return usageError(c, fmt.Errorf("unexpected argument %q", args[1]))
	}
	if len(args) == 0 && os.Getenv("COORD_SESSION") == "" {
		return usageError(c, fmt.Errorf("the id of the %s is missing; COORD_SESSION can have it too", f.noun))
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

-o raw prints lines for a shell to evaluate, which set COORD_SESSION and COORD_SESSION_SECRET.`,
		Example: "  coord " + f.noun + " " + verb + " --ttl 1m\n" +
			"  eval \"$(coord " + f.noun + " " + verb + " --ttl 1m --name worker-1 -o raw)\"",
		Args: noArgs,
		RunE: f.g.asks(func(ctx context.Context, a *invocation, _ []string) error {
			if err := checkTTL("ttl", in.TTL); err != nil {
				return usageError(a.c, err)
			}
			in.Secret, in.Previous = newSecret(), spec.Secret(os.Getenv("COORD_PREVIOUS_SECRET"))
			s, answer, err := coord.Ask(ctx, a.Client, f.Open, &in)
			if err != nil {
				return failed(err, "%s a %s", verb, f.noun)
			}
			switch a.output {
			case "json":
				a.out.json(answer.Body)
			case "raw":
				a.out.line("export COORD_SESSION=%s", s.ID)
				a.out.line("export COORD_SESSION_SECRET=%s", s.Secret)
			default:
				a.out.table([][]string{{"id", s.ID.String()}, {"secret", s.Secret}, {"ttl", s.TTL.String()}})
			}
			return nil
		}),
	}
	c.Flags().DurationVar(&in.TTL, "ttl", op.DefaultSessionTimeout, "time without a keep-alive after which it expires")
	c.Flags().StringVar(&in.Identity, "identity", "",
		"name of the program's instance; ends its live session, whose secret is read from COORD_PREVIOUS_SECRET")
	paramFlags(c, &in)
	return f.g.command(c)
}

func (f *sessionCommands) show() *cobra.Command {
	return f.g.command(&cobra.Command{
		Use:     "show [ID]",
		Short:   "Show a " + f.noun + ", its remaining time and its nodes",
		Example: "  coord " + f.noun + " show s-5",
		Args:    f.idArgs,
		RunE: f.g.asks(func(ctx context.Context, a *invocation, args []string) error {
			s, answer, err := coord.Ask(ctx, a.Client, f.Read, &spec.SessionName{ID: f.id(args)}, a.read())
			if err != nil {
				return failed(err, "show %s", f.id(args))
			}
			if a.output == "json" {
				a.out.json(answer.Body)
				return nil
			}
			a.out.table(sessionRows(s))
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
		{"id", s.ID.String()}, {"kind", what}, {"name", plain(s.Name)}, {"identity", plain(s.Identity)}, {"ttl", s.TTL.String()},
		{"time_left", plain(span(s.TimeLeft))}, {"opened", stamp(s.Opened.Std())}, {"ephemerals", fmt.Sprint(s.Ephemerals)},
	}
	if b := s.Bytes(); b != nil {
		rows = append(rows, []string{"metadata", cell(b)})
	}
	for _, n := range s.Nodes {
		rows = append(rows, []string{"node", n})
	}
	if s.Hidden > 0 {
		rows = append(rows, []string{"node", fmt.Sprintf("and %d that you may not read", s.Hidden)})
	}
	return rows
}

// plain escapes s for a table, because names of sessions may contain any character.
func plain(s string) string {
	switch {
	case s == "":
		return "-"
	case !printable([]byte(s)) || strings.ContainsAny(s, "\n\t"):
		return cell([]byte(s))
	}
	return s
}

func (f *sessionCommands) list() *cobra.Command {
	in := spec.SessionPage{}
	c := &cobra.Command{
		Use:     "ls",
		Short:   "List the " + f.noun + "s",
		Example: "  coord " + f.noun + " ls\n  coord " + f.noun + " ls -o json",
		Args:    noArgs,
		RunE: f.g.asks(func(ctx context.Context, a *invocation, _ []string) error {
			rows := [][]string{{"ID", "KIND", "TTL", "NODES", "OPENED", "NAME"}}
			next, bodies, err := f.pages(ctx, a, in, func(s *spec.Session) {
				kind := "session"
				if s.Lease {
					kind = "lease"
				}
				rows = append(rows, []string{s.ID.String(), kind, s.TTL.String(), fmt.Sprint(s.Ephemerals), stamp(s.Opened.Std()), plain(s.Name)})
			})
			if err != nil {
				return failed(err, "list the %ss", f.noun)
			}
			a.noteHidden(bodies...)
			if a.output == "json" {
				form, err := merge(bodies, f.noun+"s")
				if err != nil {
					return err
				}
				if next != 0 {
					form["next"], _ = quoteJSON(next.String())
				}
				return a.out.encode(form)
			}
			if a.output == "raw" {
				rows = rows[1:]
			}
			a.out.table(rows)
			if next != 0 {
				a.more(next.String())
			}
			return nil
		}),
	}
	c.Flags().IntVar(&in.Limit, "limit", 0, "maximum number of sessions (default: all)")
	paramFlags(c, &in)
	return f.g.command(c)
}

// pages reads one page if there is a limit, otherwise all pages.
func (f *sessionCommands) pages(
	ctx context.Context, a *invocation, in spec.SessionPage, each func(*spec.Session),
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
		Example: "  coord " + f.noun + " keepalive s-5\n  coord " + f.noun + " keepalive --hold &",
		Args:    f.idArgs,
		RunE: f.g.asksForever(func(ctx context.Context, a *invocation, args []string) error {
			l := &keptSession{SessionRoutes: f.SessionRoutes, a: a, id: f.id(args), secret: sessionSecret()}
			if l.secret == "" {
				return noSecret(l.id)
			}
			alive, answer, err := l.keepAlive(ctx)
			if err != nil {
				return failed(err, "keep %s alive", l.id)
			}
			switch {
			case hold:
				surviveHangup(syscall.SIGPIPE)
				a.note("%s is kept alive until you interrupt this command (Ctrl-C)", l.id)
				return l.keep(ctx)
			case a.output == "json":
				a.out.json(answer.Body)
			case !a.quiet:
				a.out.line("%s lives at least %s longer", l.id, alive.TTL)
			}
			return nil
		}),
	}
	c.Flags().BoolVar(&hold, "hold", false, "repeat until interrupted")
	return f.g.command(c)
}

func (f *sessionCommands) setTTL() *cobra.Command {
	return f.g.command(&cobra.Command{
		Use:     "ttl DURATION [ID]",
		Short:   "Change the ttl of a session or lease",
		Long:    "Change the ttl of a session or lease. Its secret is read from COORD_SESSION_SECRET.",
		Example: "  coord session ttl 1m s-5",
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return usageError(c, errors.New("the duration is missing, such as 1m"))
			}
			if _, err := time.ParseDuration(args[0]); err != nil {
				return usageError(c, fmt.Errorf("%q is not a duration such as 1m", args[0]))
			}
			return f.idArgs(c, args[1:])
		},
		RunE: f.g.asks(func(ctx context.Context, a *invocation, args []string) error {
			ttl, _ := time.ParseDuration(args[0]) // Args has already checked it
			id := f.id(args[1:])
			if sessionSecret() == "" {
				return noSecret(id)
			}
			in := spec.SessionTTL{SessionName: spec.SessionName{ID: id}, TTL: ttl}
			alive, answer, err := coord.Ask(ctx, a.Client, f.Update, &in, writeOptions{Secret: sessionSecret()}.header())
			if err != nil {
				return failed(err, "change the ttl of %s", id)
			}
			if a.output == "json" {
				a.out.json(answer.Body)
			} else if !a.quiet {
				a.out.line("%s has the ttl %s", id, alive.TTL)
			}
			return nil
		}),
	})
}

func (f *sessionCommands) close(verb string) *cobra.Command {
	kill := false
	c := &cobra.Command{
		Use:     verb + " [ID]",
		Aliases: []string{"kill"}, // for sessions of other clients
		Short:   "End a " + f.noun + " and delete its nodes",
		Long: "End a " + f.noun + ` and delete its nodes at once. Its secret is read from COORD_SESSION_SECRET.

--kill, or the command kill instead of ` + verb + `, ends the ` + f.noun + ` of another client. That needs the
permission to administer the root. Nodes that were created with a ttl then stay for that time.`,
		Example: "  coord " + f.noun + " " + verb + " s-5\n  coord " + f.noun + " " + verb + " s-5 --kill",
		Args:    f.idArgs,
		RunE: f.g.asks(func(ctx context.Context, a *invocation, args []string) error {
			id, secret := f.id(args), sessionSecret()
			if kill || a.c.CalledAs() == "kill" {
				secret = ""
			} else if secret == "" {
				return noSecret(id)
			}
			_, answer, err := coord.Ask(ctx, a.Client, f.Close, &spec.SessionName{ID: id}, writeOptions{Secret: secret}.header())
			if err != nil {
				return failed(err, "end %s", id)
			}
			if a.output == "json" {
				a.out.json(answer.Body)
			} else if !a.quiet {
				a.out.line("%s has ended", id)
			}
			return nil
		}),
	}
	c.Flags().BoolVar(&kill, "kill", false, "end that of another client, without its secret")
	return f.g.command(c)
}

// keptSession is a session that this command keeps alive.
type keptSession struct {
	spec.SessionRoutes
	a          *invocation
	id, secret string
	ttl        time.Duration
	safe       time.Time // the session can't expire before this time, by the monotonic clock
}

// openKept opens a session to keep alive.
func (a *invocation) openKept(ctx context.Context, in *spec.OpenSession) (*keptSession, error) {
	surviveHangup(syscall.SIGPIPE)
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	start := time.Now()
	in.Secret = newSecret()
	s, _, err := coord.Ask(ctx, a.Client, spec.OfSessions.Open, in)
	if err != nil {
		return nil, failed(err, "open a session")
	}
	l := &keptSession{SessionRoutes: spec.OfSessions, a: a, id: s.ID.String(), secret: s.Secret}
	return l, l.confirm(start, s.TTL)
}

// confirm records that the session lasts at least for ttl after start, when the confirmed request was sent.
func (l *keptSession) confirm(start time.Time, ttl spec.Duration) error {
	if ttl <= 0 {
		return failed(fmt.Errorf("its ttl is %s", ttl), "keep %s alive", l.id)
	}
	l.ttl, l.safe = time.Duration(ttl), start.Add(time.Duration(ttl))
	return nil
}

// keepAlive sends one keep-alive.
func (l *keptSession) keepAlive(ctx context.Context) (*spec.Alive, *coord.Answer, error) {
	limit := l.a.timeout
	if l.ttl > 0 {
		limit = min(limit, time.Until(l.safe))
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	start := time.Now()
	alive, answer, err := coord.Ask(ctx, l.a.Client, l.KeepAlive, &spec.SessionName{ID: l.id}, writeOptions{Secret: l.secret}.header())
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
			out := failed(err, "keep %s alive", l.id).(*exitError)
			out.next = "its ephemeral nodes are deleted; open a new session"
			return out
		default:
			wait = min(wait, time.Second)
			l.a.note("couldn't send a keep-alive for %s: %s; trying again", l.id, reason(err))
		}
	}
}

// over reports whether another attempt is useless.
func (l *keptSession) over(err error) bool {
	for _, code := range [...]op.Code{op.SessionExpired, op.NoSession, op.Unauthenticated, op.Denied} {
		if errors.Is(err, &op.Error{Code: code}) {
			return true
		}
	}
	return !time.Now().Before(l.safe)
}

// closing is the maximum time for ending a session, because an interrupted command waits for it.
const closing = 2 * time.Second

// close ends the session. If that fails, the session expires.
func (l *keptSession) close() {
	ctx, cancel := context.WithTimeout(context.Background(), closing)
	defer cancel()
	_, _, err := coord.Ask(ctx, l.a.Client, l.Close, &spec.SessionName{ID: l.id}, writeOptions{Secret: l.secret}.header())
	gone := errors.Is(err, &op.Error{Code: op.SessionExpired}) || errors.Is(err, &op.Error{Code: op.NoSession})
	if err != nil && !gone {
		l.a.note("couldn't end %s: %s; it expires within %s", l.id, reason(err), l.ttl)
	}
}

// newSecret returns a new secret for a session. A client that makes the secret can repeat the request that opens the session.
func newSecret() spec.Secret {
	var b [16]byte
	rand.Read(b[:])
	return spec.Secret(base64.RawURLEncoding.EncodeToString(b[:]))
}
