package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/op"
)

func newGet(g *globals) *cobra.Command {
	var raw, stat bool
	c := &cobra.Command{
		Use:   "get PATH",
		Short: "Print the data of a node",
		Long: `Print the data of a node.

If the data is text, a line break is added at the end unless there is one. --raw prints the exact bytes. -o json
prints the node in the format of /v1/nodes: text as "data", other bytes as "data_base64".`,
		Example: `  coord get /app/db-url
  coord get /app/logo --raw > logo.png
  coord get /app/db-url -o json --consistency eventual`,
		Args:              pathArgs(0),
		ValidArgsFunction: g.completePath,
		RunE: g.asks(func(ctx context.Context, a *invocation, args []string) error {
			n, answer, err := a.readNode(ctx, args[0], a.read())
			if err != nil {
				return failed(err, "get %s", args[0])
			}
			switch {
			case a.output == "json":
				a.out.json(answer.Body)
			case raw || a.output == "raw":
				a.out.Write(n.Bytes())
			default:
				a.out.value(n.Bytes())
			}
			if stat && a.output != "json" {
				a.out.table(statRows(n.Path, &n.Stat))
			}
			return nil
		}),
	}
	c.Flags().BoolVar(&raw, "raw", false, "print the exact bytes, like -o raw")
	c.Flags().BoolVar(&stat, "stat", false, "also print the stat")
	return g.command(c)
}

func newStat(g *globals) *cobra.Command {
	return g.command(&cobra.Command{
		Use:   "stat PATH",
		Short: "Show the stat of a node",
		Example: `  coord stat /app/db-url
  coord stat /app/db-url -o json`,
		Args:              pathArgs(0),
		ValidArgsFunction: g.completePath,
		RunE: g.asks(func(ctx context.Context, a *invocation, args []string) error {
			n, answer, err := a.readNode(ctx, args[0], a.read())
			if err != nil {
				return failed(err, "stat %s", args[0])
			}
			if a.output == "json" {
				form := map[string]json.RawMessage{}
				if err := json.Unmarshal(answer.Body, &form); err != nil {
					return err
				}
				delete(form, "data")
				delete(form, "data_base64")
				return a.out.encode(form)
			}
			a.out.table(statRows(n.Path, &n.Stat))
			return nil
		}),
	})
}

func statRows(path string, s *spec.Stat) [][]string {
	owner := "-"
	if s.EphemeralOwner != nil {
		owner = s.EphemeralOwner.String()
	}
	rows := [][]string{
		{"path", path}, {"kind", s.Kind.String()}, {"etag", s.ETag}, {"version", fmt.Sprint(s.Version)},
		{"data_length", fmt.Sprint(s.DataLength)}, {"num_children", fmt.Sprint(s.NumChildren)},
		{"ephemeral_owner", owner}, {"ctime", stamp(s.Ctime.Std())}, {"mtime", stamp(s.Mtime.Std())},
		{"czxid", fmt.Sprint(s.Czxid)}, {"mzxid", fmt.Sprint(s.Mzxid)}, {"pzxid", fmt.Sprint(s.Pzxid)},
		{"cversion", fmt.Sprint(s.Cversion)}, {"aversion", fmt.Sprint(s.Aversion)},
	}
	if s.TTL != 0 {
		rows = append(rows, []string{"ttl", s.TTL.String()})
	}
	return rows
}

func stamp(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// writing are the flags of all commands that write.
type writing struct {
	key, fence, match string
	version           int32
}

func (w *writing) addTo(c *cobra.Command, conditional bool) {
	f := c.Flags()
	f.StringVar(&w.key, "idempotency-key", "", "key that makes a retry safe: the command takes effect only once")
	f.StringVar(&w.fence, "fence", "", "write only if this fencing token is valid: LOCK=TOKEN or term:ELECTION=TOKEN")
	if conditional {
		f.Int32Var(&w.version, "if-version", 0, "write only if the node's data has this version")
		f.StringVar(&w.match, "if-match", "", "write only if the node has this ETag")
		exclusive(c, "if-version", "if-match")
	}
}

func (w *writing) write(c *cobra.Command) writeOptions {
	w.key = cmp.Or(w.key, rand.Text()) // an error can name it
	return writeOptions{Key: w.key, Fence: w.fence, IfMatch: strings.Trim(w.match, `"`)}
}

func (w *writing) ifVersion(c *cobra.Command) spec.IfVersion {
	if !c.Flags().Changed("if-version") {
		return spec.IfVersion{}
	}
	return spec.IfVersion{Version: new(int64(w.version))}
}

func (w *writing) conditional(c *cobra.Command) bool {
	return c.Flags().Changed("if-version") || c.Flags().Changed("if-match")
}

func newSet(g *globals) *cobra.Command {
	w, parents := &writing{}, false
	c := &cobra.Command{
		Use:   "set PATH VALUE|-",
		Short: "Set the data of a node, and create it if it doesn't exist",
		Long: `Set the data of a node, and create it if it doesn't exist. "-" reads the data from standard input.

With --if-version or --if-match, the node must exist and be unchanged since you have read it.

Exit code 4: the condition isn't met. Nothing was changed.`,
		Example: `  coord set /app/db-url postgres://db/app -p
  coord set /app/config - < config.json
  coord set /app/db-url postgres://db2/app --if-version 3`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 1 {
				return usageError(c, errors.New(`the value is missing; "-" reads it from standard input, "" is an empty one`))
			}
			return pathArgs(1)(c, args)
		},
		ValidArgsFunction: g.completePath,
		RunE: g.asks(func(ctx context.Context, a *invocation, args []string) error {
			if parents && w.conditional(a.c) {
				return usageError(a.c, errors.New("-p works only for a new node, and a condition only for an existing one"))
			}
			data, err := a.data(args)
			if err != nil {
				return err
			}
			in := &spec.NodeWrite{IfVersion: w.ifVersion(a.c)}
			in.Path, in.Bytes, in.Parents = args[0], data, parents
			res, answer, err := coord.Ask(ctx, a.Client, spec.PutNode, in, w.write(a.c).header())
			if err != nil {
				return a.missingParent(failed(err, "set %s", args[0]), err, args[0])
			}
			a.wrote(res, answer, fmt.Sprintf("%s version %d, etag %s", res.Path, res.Stat.Version, res.Stat.ETag))
			return nil
		}),
	}
	c.Flags().BoolVarP(&parents, "parents", "p", false, "create missing parents")
	w.addTo(c, true)
	c.SetFlagErrorFunc(valueFlagError)
	return g.command(c)
}

// valueFlagError returns the error for a value that begins with a dash and looks like a flag.
func valueFlagError(c *cobra.Command, err error) error {
	return dashError(c, err, "put -- before a value that begins with -, such as: "+c.CommandPath()+" /x -- -5")
}

// missingParent adds a next step to the error if the node's parent doesn't exist.
func (a *invocation) missingParent(out, err error, node string) error {
	e, ok := errors.AsType[*op.Error](err)
	if ok && e.Code == op.NoNode && e.Path != node {
		x := out.(*exitError)
		x.next, x.again = cmp.Or(typed(a.c).again("parents"), "give -p to create missing parents"), true
	}
	return out
}

// wrote prints the result of a write. For people it is one line, which --quiet omits.
func (a *invocation) wrote(res *spec.Written, answer *coord.Answer, line string) {
	switch {
	case a.output == "json":
		a.out.json(answer.Body)
	case a.output == "raw":
		a.out.line("%s", res.Path)
	case !a.quiet:
		a.out.line("%s", line)
	}
}

// creation are the flags of coord create.
type creation struct {
	writing
	spec.Creation
	sequence   bool
	hold       bool
	session    string
	sessionTTL time.Duration
}

func newCreate(g *globals) *cobra.Command {
	o := &creation{}
	c := &cobra.Command{
		Use:   "create PATH [VALUE|-]",
		Short: "Create a node",
		Long: `Create a node that doesn't exist yet, and print its path. "-" reads the data from standard input. The
default is no data.

An ephemeral node (-e) is deleted when its session ends. This command ends at once, so the node needs a session:

  --session ID   a session that you keep alive yourself; its secret is read from COORD_SESSION_SECRET. See coord session
  --hold         a new session that this command keeps alive. The command runs until it is interrupted (Ctrl-C, SIGTERM).
                 Then it ends the session, and the node is deleted. If the command is killed, the node is deleted after
                 --session-ttl. If the node of an earlier run still exists, the command waits that long

With --ttl as well, the node stays for that time after the session expires or is ended by another client.

Exit code 4: the node exists. With --hold, 3: the session was ended by another client; 5: the session couldn't be kept
alive, so the node is deleted or will be.`,
		Example: `  coord create /app/migrated yes -p
  coord create /queue/job- payload -s
  coord create /workers/w1 10.0.0.1:80 -e --hold
  coord create /cache/x - --ttl 1h < x`,
		Args: func(c *cobra.Command, args []string) error {
			if o.sequence && len(args) > 0 && strings.HasSuffix(args[0], "/") {
				args = append([]string{args[0] + "0"}, args[1:]...) // the name of a sequence node may be only the number
			}
			return pathArgs(1)(c, args)
		},
		ValidArgsFunction: g.completePath,
		RunE: g.asksForever(func(ctx context.Context, a *invocation, args []string) error {
			if err := o.check(a.c); err != nil {
				return err
			}
			data, err := a.data(args)
			if err != nil {
				return err
			}
			if o.hold {
				return o.createHeld(ctx, a, args[0], data)
			}
			w := o.write(a.c)
			if o.Ephemeral {
				w.Session, w.Secret = o.session, sessionSecret()
			}
			return o.create(ctx, a, args[0], data, w)
		}),
	}
	f := c.Flags()
	f.BoolVarP(&o.Ephemeral, "ephemeral", "e", false, "delete the node when its session ends")
	f.BoolVarP(&o.sequence, "sequence", "s", false, "append the next number of the directory to the name")
	f.BoolVarP(&o.Parents, "parents", "p", false, "create missing parents")
	f.DurationVar(&o.TTL, "ttl", 0, "delete the node when it has no children and wasn't set for this time; with -e, keep it for this time after its session was lost")
	f.StringVar(&o.session, "session", "", "session of an ephemeral node (default: COORD_SESSION)")
	f.BoolVar(&o.hold, "hold", false, "with -e: open a session, and keep it alive until interrupted")
	f.DurationVar(&o.sessionTTL, "session-ttl", op.DefaultSessionTimeout, "with --hold: timeout of the session")
	paramFlags(c, &o.Creation)
	o.addTo(c, false)
	c.SetFlagErrorFunc(valueFlagError)
	exclusive(c, "ephemeral", "container")
	exclusive(c, "container", "ttl")
	exclusive(c, "session", "hold")
	return g.command(c)
}

func (o *creation) check(c *cobra.Command) error {
	if o.hold && !o.Ephemeral {
		return usageError(c, errors.New("--hold needs an ephemeral node; add -e"))
	}
	if o.session != "" && !o.Ephemeral {
		return usageError(c, errors.New("--session needs an ephemeral node; add -e"))
	}
	if o.Ephemeral && !o.hold {
		o.session = sessionID(o.session)
		switch {
		case o.session == "":
			return &exitError{
				code: exitUsage, err: errors.New("-e needs a session, or --hold"),
				why:  "an ephemeral node lives as long as a session, and this command ends at once",
				next: "give --hold to keep the node until Ctrl-C, or --session ID and COORD_SESSION_SECRET of coord session open",
			}
		case sessionSecret() == "":
			return noSecret(o.session)
		}
	}
	return nil
}

// create creates the node and prints its path.
func (o *creation) create(ctx context.Context, a *invocation, node string, data []byte, w writeOptions) error {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	var res *spec.Written
	var answer *coord.Answer
	var err error
	if o.sequence {
		dir, prefix := path.Split(node)
		if dir != op.Root {
			dir = strings.TrimSuffix(dir, "/")
		}
		in := &spec.SequenceWrite{NodePath: spec.NodePath{Path: dir}, Prefix: &prefix, Creation: o.Creation, Data: spec.Data{Bytes: data}}
		res, answer, err = coord.Ask(ctx, a.Client, spec.CreateSequence, in, w.header())
	} else {
		w.Absent = true
		in := &spec.NodeWrite{NodePath: spec.NodePath{Path: node}, Creation: o.Creation, Data: spec.Data{Bytes: data}}
		res, answer, err = coord.Ask(ctx, a.Client, spec.PutNode, in, w.header())
	}
	if err != nil {
		return a.missingParent(failed(err, "create %s", node), err, node)
	}
	a.wrote(res, answer, res.Path)
	return nil
}

// createHeld creates the node in a new session, and keeps the session alive until ctx ends.
func (o *creation) createHeld(ctx context.Context, a *invocation, node string, data []byte) error {
	if !o.sequence {
		a.whileTaken(ctx, node, o.sessionTTL, func() bool { return a.hasEphemeral(ctx, node) })
	}
	l, err := a.openKept(ctx, &spec.OpenSession{TTL: o.sessionTTL, Name: "coord create " + node})
	if err != nil {
		return err
	}
	defer l.close()
	w := o.write(a.c)
	w.Session, w.Secret = l.id, l.secret
	if err := o.create(ctx, a, node, data, w); err != nil {
		return err
	}
	if err := a.out.flush(); err != nil {
		return err
	}
	a.note("held by session %s until you interrupt this command (Ctrl-C); then the node is deleted", l.id)
	return l.keep(ctx)
}

// hasEphemeral reports whether there is an ephemeral node at this path. It ignores errors, because creating the node
// returns them too.
func (a *invocation) hasEphemeral(ctx context.Context, node string) bool {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	n, _, err := a.readNode(ctx, node)
	return err == nil && n.Stat.EphemeralOwner != nil
}
