package recipecmd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/op"
)

func newServices(g *command.Globals) *cobra.Command {
	c := command.Parent(&cobra.Command{
		Use:   "services",
		Short: "Register instances of services, and find them",
		Long: `A service has a name, and instances with their addresses, tags and health. An instance is removed when
the session that registered it ends. See docs/discovery.md for an introduction.`,
	})
	c.AddCommand(newRegister(g), listServices(g), showService(g), watchService(g))
	return c
}

func listServices(g *command.Globals) *cobra.Command {
	return g.WithFlags(&cobra.Command{
		Use:     "ls",
		Short:   "List the services that have instances",
		Example: "  coord services ls\n  coord services ls -o raw",
		Args:    command.NoArgs,
		RunE: g.Asks(func(ctx context.Context, a *command.Invocation, _ []string) error {
			l, answer, err := coord.Ask(ctx, a.Client, spec.ListServices, &spec.Poll{}, a.ReadHeader())
			if err != nil {
				return command.Failed(err, "list the services")
			}
			a.NoteHidden(answer.Body)
			if a.Output == "json" {
				a.Out.JSON(answer.Body)
				return nil
			}
			rows := [][]string{{"NAME", "PASSING", "WARNING", "CRITICAL", "TAGS"}}
			for _, s := range l.Services {
				row := []string{s.Name, strconv.Itoa(s.Passing), strconv.Itoa(s.Warning), strconv.Itoa(s.Critical), tagCell(s.Tags)}
				rows = append(rows, row)
			}
			if a.Output == "raw" {
				for i, row := range rows[1:] {
					rows[i+1] = row[:1]
				}
				rows = rows[1:]
			}
			a.Out.Table(rows)
			return nil
		}),
	})
}

func tagCell(tags []string) string {
	if len(tags) == 0 {
		return "-"
	}
	return strings.Join(tags, ",")
}

// nameArg allows one argument, the name of a service.
func nameArg(c *cobra.Command, args []string) error {
	switch {
	case len(args) == 0:
		return command.UsageError(c, errors.New("the name of a service is missing"))
	case len(args) > 1:
		return command.UsageError(c, fmt.Errorf("unexpected argument %q", args[1]))
	}
	return checkService(c, args[0])
}

func checkService(c *cobra.Command, name string) error {
	if err := discovery.CheckName(name); err != nil {
		return command.UsageError(c, errors.New(detail(err)))
	}
	return nil
}

func showService(g *command.Globals) *cobra.Command {
	m := &spec.Matching{}
	c := &cobra.Command{
		Use:   "show NAME",
		Short: "Show the instances of a service",
		Long: `Show the instances of a service that match, with the reason if they are critical. -o raw prints their
addresses as address:port, for scripts.

Exit code 3: no instance matches.`,
		Example: "  coord services show web --passing\n  curl \"http://$(coord services show web --passing -o raw | shuf -n 1)/\"",
		Args:    nameArg,
		RunE: g.Asks(func(ctx context.Context, a *command.Invocation, args []string) error {
			in := &spec.Resolve{ServiceName: spec.ServiceName{Service: args[0]}, Matching: *m}
			s, answer, err := coord.Ask(ctx, a.Client, spec.ResolveService, in, a.ReadHeader())
			if err != nil {
				return command.Failed(err, "show the service %s", args[0])
			}
			rows := [][]string{{"ID", "ADDRESS", "STATUS", "SINCE", "TAGS", "REASON"}}
			switch a.Output {
			case "json":
				a.Out.JSON(answer.Body)
			case "raw":
				for _, x := range s.Instances {
					a.Out.Line("%s", hostPort(x))
				}
			default:
				for _, x := range s.Instances {
					rows = append(rows, []string{command.Plain(x.ID), hostPort(x), x.Status, command.Stamp(x.Since.Std()), tagCell(x.Tags), command.Plain(x.Reason)})
				}
				if len(s.Instances) > 0 {
					a.Out.Table(rows)
				}
			}
			if len(s.Instances) == 0 {
				return noneMatches(args[0], m)
			}
			return nil
		}),
	}
	command.ParamFlags(c, m)
	return g.WithFlags(c)
}

// hostPort returns the address of an instance as plain text. The zone of an IPv6 address can have any characters.
func hostPort(x spec.Instance) string {
	return command.Plain(net.JoinHostPort(x.Address, strconv.Itoa(x.Port)))
}

func noneMatches(service string, m *spec.Matching) error {
	e := &command.Error{
		Code: command.ExitNotFound, Err: fmt.Errorf("the service %s has no instance", service), Why: "no program has registered one",
		Next: "coord services ls",
	}
	if m.Passing || len(m.Tags) > 0 {
		e.Err = fmt.Errorf("the service %s has no instance that matches", service)
		e.Why, e.Next = "--passing and --tag leave all of them out, or there is none", command.Proposal("services show", service)
	}
	return e
}

func watchService(g *command.Globals) *cobra.Command {
	m := &spec.Matching{}
	c := &cobra.Command{
		Use:   "watch NAME",
		Short: "Print the instances of a service, and each change",
		Long: `Print the instances of a service that match, and then each change, until interrupted.

If the connection breaks, the command reconnects to any endpoint. No change is missed, but changes that follow each
other quickly are printed as one. -o json prints all instances after each change, on one line. -o raw prints their
addresses as address:port, followed by an empty line.`,
		Example: "  coord services watch web --passing",
		Args:    nameArg,
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error {
			f := &following{a: a, name: args[0], Matching: m}
			err := f.follow(ctx)
			if ctx.Err() != nil && f.last != nil {
				return nil // interrupted
			}
			return err
		}),
	}
	command.ParamFlags(c, m)
	return g.WithFlags(c)
}

// following prints a service after each change.
type following struct {
	*spec.Matching
	a    *command.Invocation
	name string
	last *spec.Instances // the last printed state
}

func (f *following) follow(ctx context.Context) error {
	for {
		err := f.until(ctx)
		if !errors.Is(err, coord.ErrHistoryGone) && !errors.Is(err, coord.ErrClusterChanged) { // otherwise the current state will do
			return command.Failed(err, "watch the service %s", f.name)
		}
	}
}

// until follows the service until there is an error, or ctx ends.
func (f *following) until(ctx context.Context) error {
	first := true
	for ev, err := range f.a.Follow(ctx, op.Join(discovery.Dir, f.name), nil, coord.WithChildren()) {
		if err != nil {
			return err
		}
		if first || (ev.Type != coord.Bookmark && !ev.More) {
			if err := f.read(ctx, ev.Zxid); err != nil {
				return err
			}
			first = false
		}
	}
	return ctx.Err()
}

// read prints the service if it has changed.
func (f *following) read(ctx context.Context, at op.Zxid) error {
	in := &spec.Resolve{ServiceName: spec.ServiceName{Service: f.name}, Matching: *f.Matching}
	s, answer, err := coord.Ask(ctx, f.a.Client, spec.ResolveService, in, f.a.ReadHeaderFrom(at))
	if err != nil {
		return err
	}
	if f.last == nil || !reflect.DeepEqual(f.last.Instances, s.Instances) {
		f.print(s, answer.Body)
	}
	f.last = s
	return f.a.Out.Flush()
}

func (f *following) print(s *spec.Instances, body []byte) {
	switch f.a.Output {
	case "json":
		f.a.Out.JSON(body)
	case "raw":
		for _, x := range s.Instances {
			f.a.Out.Line("%s", hostPort(x))
		}
		f.a.Out.Line("")
	default:
		f.changes(s)
	}
}

// changes prints what has changed for each instance.
func (f *following) changes(s *spec.Instances) {
	before, now := map[string]spec.Instance{}, map[string]bool{}
	if f.last == nil {
		f.a.Note("%s has %s; now comes what changes", f.name, phrase.Plural(len(s.Instances), "instance"))
		f.last = &spec.Instances{}
	}
	for _, x := range f.last.Instances {
		before[x.ID] = x
	}
	say := func(what string, x spec.Instance) {
		why := ""
		if x.Reason != "" {
			why = "  " + command.Plain(x.Reason)
		}
		f.a.Out.Line("%-8s %s  %s  %s  %s%s", what, command.Plain(x.ID), hostPort(x), x.Status, tagCell(x.Tags), why)
	}
	for _, x := range s.Instances {
		now[x.ID] = true
		if old, ok := before[x.ID]; !ok {
			say("there", x)
		} else if !reflect.DeepEqual(old, x) {
			say("changed", x)
		}
	}
	for _, x := range f.last.Instances {
		if !now[x.ID] {
			say("gone", x)
		}
	}
}
