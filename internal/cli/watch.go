package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/child"
	"github.com/coord-kv/coord/internal/protocol/encode"
	"github.com/coord-kv/coord/op"
)

// watchFlags are the flags of coord watch.
type watchFlags struct {
	recursive, children, once bool
	since                     uint64
	exec                      string
}

func newWatch(g *globals) *cobra.Command {
	o := &watchFlags{}
	c := &cobra.Command{
		Use:   "watch PATH [-R] [--since ZXID] [--once] [--exec CMD [ARG...]]",
		Short: "Print the changes of a node, or run a program for each",
		Long: `Print the changes of a node as they happen: each change once and in order, with its zxid. The node
needn't exist.

If the connection breaks, the command reconnects to any endpoint without missing a change. When you interrupt the
command, it prints its position. With --since, a later watch continues there on any member, if the history still goes
back that far.

-o json prints one event per line, and -o raw the new data of nodes. An event includes the node's data, unless the
node has changed again in the meantime. Then a later event has the new data.

--exec runs a program for each event, one after the other and without a shell. The rest of the command line are its
arguments. Its environment has:

  COORD_EVENT_TYPE   created, changed, deleted or acl_changed
  COORD_EVENT_PATH   the node
  COORD_ZXID         the position of the event; --since continues after it

If the program fails, the watch ends, and the command prints how to continue.

Exit codes: 0 if interrupted, or after --once; 7 if the history no longer goes back to --since. With --exec: that of
the program that failed; 128 plus the number of the signal that ended it; 126 or 127 if it can't be run; 125 if coord
itself failed.`,
		Example: `  coord watch /app -R
  coord watch /app/db-url --once
  coord watch /app -R --since 4294967311 -o json
  coord watch /app/config --exec systemctl reload app`,
		Args: func(c *cobra.Command, args []string) error {
			if o.exec != "" && len(args) > 0 {
				args = args[:1] // the others are arguments of the program
			}
			return pathArgs(0)(c, args)
		},
		ValidArgsFunction: g.completePath,
		RunE: g.asksForever(func(ctx context.Context, a *invocation, args []string) error {
			return o.wrapped(o.watch(ctx, a, args))
		}),
	}
	f := c.Flags()
	f.BoolVarP(&o.recursive, "recursive", "R", false, "include everything below the node")
	f.BoolVar(&o.children, "children", false, "include the node's children")
	f.Uint64Var(&o.since, "since", 0, "start after this zxid (default: now)")
	f.BoolVar(&o.once, "once", false, "end after the first change")
	f.StringVar(&o.exec, "exec", "", "program to run for each event; the rest of the line are its arguments")
	exclusive(c, "recursive", "children")
	return g.command(c)
}

// separateExec adds "--" after the program of watch --exec, so that the rest of the line are its arguments.
func separateExec(args []string) []string {
	at := slices.IndexFunc(args, func(s string) bool {
		return s == "--" || s == "--exec" || strings.HasPrefix(s, "--exec=")
	})
	if at < 0 || args[at] == "--" || !slices.Contains(args[:at], "watch") {
		return args
	}
	before, rest := args[:at:at], args[at+1:]
	if args[at] == "--exec" {
		if len(rest) > 0 && rest[0] == "--" {
			rest = rest[1:]
		}
		if len(rest) == 0 {
			return args
		}
		before, rest = append(before, "--exec="+rest[0]), rest[1:]
	} else {
		before = append(before, args[at])
	}
	if len(rest) > 0 && rest[0] == "--" {
		rest = rest[1:]
	}
	return append(append(before, "--"), rest...)
}

// wrapped changes the exit code of coord's own errors with --exec, so that it can't be mistaken for that of the
// program.
func (o *watchFlags) wrapped(err error) error {
	e, ok := errors.AsType[*exitError](err)
	if ok && o.exec != "" && !e.child && e.code != exitHistoryGone {
		e.code = exitWrapper
	}
	return err
}

func (o *watchFlags) watch(ctx context.Context, a *invocation, args []string) error {
	if o.exec != "" { // report a missing program now, not at the first event
		if _, err := exec.LookPath(o.exec); err != nil {
			return cannotRun(o.exec, err)
		}
		surviveHangup(syscall.SIGPIPE)
	}
	var opts []coord.WatchOption
	switch {
	case o.recursive:
		opts = append(opts, coord.Recursive())
	case o.children:
		opts = append(opts, coord.WithChildren())
	}
	var since *op.Zxid
	if a.c.Flags().Changed("since") {
		since = (*op.Zxid)(&o.since)
	}
	var pos op.Zxid
	began := false
	for ev, err := range a.follow(ctx, args[0], since, opts...) {
		if err != nil {
			return clientFailed(err, "watch %s", args[0])
		}
		if !began {
			began = true
			a.note("watching %s from zxid %d on", args[0], ev.Zxid)
		}
		if ev.Type != coord.Bookmark {
			if err := o.show(ctx, a, &ev, args[1:], pos); err != nil {
				return err
			}
		}
		if ev.More {
			continue
		}
		if err := a.out.flush(); err != nil {
			return err
		}
		if pos = ev.Zxid; o.once && ev.Type != coord.Bookmark {
			return nil
		}
	}
	if began {
		a.note("interrupted; to go on: %s", from(a, pos))
		return nil
	}
	return failed(ctx.Err(), "watch %s", args[0])
}

// follow yields a Bookmark with the position at which the watch starts, and then the events. Without since, it starts
// now. It ends without an error when ctx ends.
func (a *invocation) follow(ctx context.Context, path string, since *op.Zxid, opts ...coord.WatchOption) iter.Seq2[coord.Event, error] {
	return func(yield func(coord.Event, error) bool) {
		limited, cancel := context.WithTimeout(ctx, a.timeout)
		defer cancel()
		// Dial would try for the whole timeout if no member runs.
		if _, _, err := coord.Ask(limited, a.Client, spec.WhoAmI, &spec.None{}); errors.Is(err, coord.ErrUnreachable) {
			yield(coord.Event{}, err)
			return
		}
		client, err := a.dial(ctx, coord.WithLogger(slog.New(&connectionNotes{a: a})), coord.WithProxy(http.ProxyFromEnvironment))
		if err != nil {
			yield(coord.Event{}, err)
			return
		}
		defer client.Close()
		from := op.Zxid(0)
		if since != nil {
			from = *since
		}
		_, err = client.Exists(limited, path, coord.AtLeast(from))
		if err != nil && !errors.Is(err, coord.ErrDenied) { // the nodes below it may be readable
			yield(coord.Event{}, err)
			return
		}
		if since == nil {
			from = client.Zxid()
		}
		if !yield(coord.Event{Type: coord.Bookmark, Zxid: from}, nil) {
			return
		}
		for ev, err := range client.Watch(ctx, path, append(opts, coord.Since(from), coord.WithBookmarks())...) {
			if ctx.Err() != nil || !yield(ev, err) {
				return
			}
		}
	}
}

// connectionNotes prints notes about lost connections, which the Go client logs and replaces.
type connectionNotes struct{ a *invocation }

func (n *connectionNotes) Enabled(_ context.Context, l slog.Level) bool { return l == slog.LevelInfo }

func (n *connectionNotes) Handle(_ context.Context, r slog.Record) error {
	r.Attrs(func(attr slog.Attr) bool {
		if attr.Key == "error" {
			n.a.note("%s: %v; continuing with any member that answers", r.Message, attr.Value)
		}
		return true
	})
	return nil
}

func (n *connectionNotes) WithAttrs([]slog.Attr) slog.Handler { return n }
func (n *connectionNotes) WithGroup(string) slog.Handler      { return n }

// from returns the same command with --since, to continue after a position.
func from(a *invocation, pos op.Zxid) string {
	since := strconv.FormatUint(uint64(pos), 10)
	return cmp.Or(typed(a.c).again("since", since), "--since "+since)
}

// show prints an event, or runs the program for it. If that fails, the error says how to continue after pos.
func (o *watchFlags) show(ctx context.Context, a *invocation, ev *coord.Event, args []string, pos op.Zxid) error {
	if o.exec != "" {
		return o.run(ctx, a, ev, args, pos)
	}
	switch a.output {
	case "json":
		form := op.Event{Zxid: ev.Zxid, Type: op.EventType(ev.Type), Path: ev.Path, Kind: ev.Kind, Version: ev.Version}
		a.out.json(encode.AppendEvent(nil, &form, ev.Data, ev.HasData))
	case "raw":
		a.out.value(ev.Data)
	default:
		value := ""
		if ev.Data != nil {
			value = "  " + cell(ev.Data)
		}
		a.out.line("%d  %s  %s%s", ev.Zxid, ev.Type, ev.Path, value)
	}
	return nil
}

// exitWait is the maximum time for an interrupted program to end.
const exitWait = 10 * time.Second

// run runs the program for an event. If the command is interrupted, so is the program.
func (o *watchFlags) run(ctx context.Context, a *invocation, ev *coord.Event, args []string, pos op.Zxid) error {
	p, err := child.Start(child.Command{
		Args: append([]string{o.exec}, args...), Stdout: a.io.out, Stderr: a.io.err,
		Env: []string{
			"COORD_EVENT_TYPE=" + ev.Type.String(), "COORD_EVENT_PATH=" + ev.Path,
			"COORD_ZXID=" + strconv.FormatUint(uint64(ev.Zxid), 10),
		},
	})
	e := &exitError{
		child: true, err: fmt.Errorf("%s failed for %s %s at zxid %d", o.exec, ev.Type, ev.Path, ev.Zxid),
		next: "mend it, then go on: " + from(a, pos), again: true,
	}
	if err != nil {
		e.code, e.why = child.StartCode(err), err.Error()
		return e
	}
	defer context.AfterFunc(ctx, func() { p.Stop(context.Cause(ctx), exitWait) })()
	r := p.Wait()
	switch {
	case r.Code == 0:
		return nil
	case r.Signal != 0:
		e.why = "signal: " + r.Signal.String()
	default:
		e.why = fmt.Sprintf("exit status %d", r.Code)
	}
	e.code = r.Code
	return e
}
