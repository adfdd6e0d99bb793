package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/op"
)

// rootArgs allows one path as the argument. The default is the root.
func rootArgs(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return command.PathArgs(0)(c, args)
}

func rootOr(args []string) string {
	if len(args) == 0 {
		return op.Root
	}
	return args[0]
}

// listing are the flags of coord ls.
type listing struct {
	recursive, long bool
	spec.NodePage
}

func newLs(g *command.Globals) *cobra.Command {
	o := &listing{}
	c := &cobra.Command{
		Use:   "ls [PATH]",
		Short: "List the children of a node (default: /)",
		Long: `List the names of a node's children, in byte order. With -R, list the paths of everything below it.

A long list is read in several pages. Each page is from one state, but a later page can be from a newer state. With
--limit, only one page is listed, and the command shows how to get the next one.`,
		Example: `  coord ls
  coord ls /workers -l
  coord ls /app -R -o json
  coord ls /queue --limit 100 --after job-0000000099`,
		Args:              rootArgs,
		ValidArgsFunction: g.CompletePath,
		RunE: g.Asks(func(ctx context.Context, a *command.Invocation, args []string) error {
			if o.Limit < 0 || (o.Limit == 0 && a.Cmd.Flags().Changed("limit")) {
				return command.UsageError(a.Cmd, errors.New("--limit is 1 or more"))
			}
			path := rootOr(args)
			l, err := o.read(ctx, a, path)
			if err != nil {
				return command.Failed(err, "list %s", path)
			}
			return o.print(a, path, l)
		}),
	}
	f := c.Flags()
	f.BoolVarP(&o.recursive, "recursive", "R", false, "include everything below the node")
	f.BoolVarP(&o.long, "long", "l", false, "show kind, version, size, children and time of the last change")
	f.IntVar(&o.Limit, "limit", 0, "maximum number of nodes (default: all)")
	f.StringVar(&o.After, "after", "", "start after this name, or with -R after this path")
	return g.WithFlags(c)
}

// pages are the pages of one list.
type pages struct {
	nodes  []spec.Child
	bodies [][]byte
	next   string
}

// read reads one page if there is a limit, otherwise all pages.
func (o *listing) read(ctx context.Context, a *command.Invocation, path string) (*pages, error) {
	p := o.NodePage
	r := a.ReadHeader()
	all := &pages{}
	for {
		l, answer, err := o.page(ctx, a, path, p, r)
		if err != nil {
			return nil, err
		}
		all.nodes = append(all.nodes, l.Children...)
		a.Progress("listing %s: %d nodes", path, len(all.nodes))
		all.next = l.Next
		if a.Output == "json" {
			all.bodies = append(all.bodies, answer.Body)
		}
		if p.Limit > 0 {
			p.Limit -= len(l.Children)
		}
		if l.Next == "" || (o.Limit > 0 && p.Limit <= 0) {
			return all, nil
		}
		p.After, r = l.Next, a.ReadHeaderFrom(answer.Zxid()) // no page may be older than the one before
	}
}

// page reads one page. In a subtree, the name of each node is its whole path.
func (o *listing) page(
	ctx context.Context, a *command.Invocation, path string, p spec.NodePage, h http.Header,
) (*spec.Children, *coord.Answer, error) {
	node := spec.NodePath{Path: path}
	if !o.recursive {
		return coord.Ask(ctx, a.Client, spec.ReadChildren, &spec.ChildrenPage{NodePath: node, NodePage: p, Stat: o.long || a.Output == "json"}, h)
	}
	l, answer, err := coord.Ask(ctx, a.Client, spec.ReadSubtree, &spec.SubtreePage{NodePath: node, NodePage: p}, h)
	if err != nil {
		return nil, nil, err
	}
	out := &spec.Children{Next: l.Next}
	unreadable := 0
	for _, n := range l.Nodes {
		child := spec.Child{Name: n.Path, NodeValue: n.NodeValue, Stat: &n.Stat}
		if n.Unreadable {
			child.Stat = nil
			unreadable++
		}
		out.Children = append(out.Children, child)
	}
	if unreadable > 0 {
		a.Note("no permission to read %d of the nodes: their data and the nodes below them are left out", unreadable)
	}
	return out, answer, nil
}

func (o *listing) print(a *command.Invocation, path string, all *pages) error {
	if a.Output == "json" {
		name := "children"
		if o.recursive {
			name = "nodes"
		}
		form, err := command.MergePages(all.bodies, name)
		if err != nil {
			return err
		}
		if all.next != "" {
			form["next"], err = command.QuoteJSON(all.next)
		}
		if err != nil {
			return err
		}
		return a.Out.Encode(form)
	}
	o.printNames(a, path, all.nodes)
	if all.next != "" {
		a.NoteMore(all.next)
	}
	return nil
}

func (o *listing) printNames(a *command.Invocation, path string, nodes []spec.Child) {
	var rows [][]string
	if o.long && a.Output == "table" {
		rows = append(rows, []string{"KIND", "VERSION", "SIZE", "CHILDREN", "CHANGED", "NAME"})
	}
	for _, n := range nodes {
		name := n.Name
		if name == path { // a subtree begins with the node itself
			continue
		}
		if !o.long {
			a.Out.Line("%s", name)
			continue
		}
		rows = append(rows, append(longCells(n.Stat), name))
	}
	a.Out.Table(rows)
}

// longCells describes a node. Without permission to read the node, there is no stat.
func longCells(s *spec.Stat) []string {
	if s == nil {
		return []string{"?", "?", "?", "?", "?"}
	}
	return []string{s.Kind.String(), fmt.Sprint(s.Version), fmt.Sprint(s.DataLength), fmt.Sprint(s.NumChildren), command.Stamp(s.Mtime.Std())}
}

func newTree(g *command.Globals) *cobra.Command {
	values := false
	c := &cobra.Command{
		Use:   "tree [PATH]",
		Short: "Draw a node and everything below it",
		Long: `Draw a node and everything below it. If a node isn't persistent, its kind is shown after the name.

-o json prints the same as ls -R, and -o raw the paths.`,
		Example: `  coord tree
  coord tree /app --values`,
		Args:              rootArgs,
		ValidArgsFunction: g.CompletePath,
		RunE: g.Asks(func(ctx context.Context, a *command.Invocation, args []string) error {
			if values && a.Output == "raw" {
				return command.UsageError(a.Cmd, errors.New("-o raw prints only paths; leave out --values, or use -o json"))
			}
			o, path := &listing{recursive: true}, rootOr(args)
			all, err := o.read(ctx, a, path)
			if err != nil {
				return command.Failed(err, "list %s", path)
			}
			if a.Output != "table" {
				return o.print(a, path, all)
			}
			drawTree(a.Out, path, all.nodes, values)
			return nil
		}),
	}
	c.Flags().BoolVar(&values, "values", false, "show the data too")
	return g.WithFlags(c)
}

// branch is a node in the drawing.
type branch struct {
	label string
	below []*branch
}

// drawTree draws nodes, whose parents come first. Pages can be from different states, so a parent may be missing; its
// children are then drawn at the top.
func drawTree(out *command.Printer, root string, nodes []spec.Child, values bool) {
	top := &branch{}
	at := map[string]*branch{}
	for i := range nodes {
		n := &nodes[i]
		b := &branch{label: op.Base(n.Name) + describe(n, values)}
		parent, ok := at[op.Parent(n.Name)]
		if n.Name == root || !ok {
			parent, b.label = top, n.Name+describe(n, values)
		}
		parent.below = append(parent.below, b)
		at[n.Name] = b
	}
	for _, b := range top.below {
		out.Line("%s", b.label)
		b.draw(out, "")
	}
}

func (b *branch) draw(out *command.Printer, indent string) {
	for i, sub := range b.below {
		lead, more := "├── ", "│   "
		if i == len(b.below)-1 {
			lead, more = "└── ", "    "
		}
		out.Line("%s%s%s", indent, lead, sub.label)
		sub.draw(out, indent+more)
	}
}

func describe(n *spec.Child, values bool) string {
	if n.Stat == nil {
		return "  (unreadable)"
	}
	var b strings.Builder
	if s := n.Stat; s.Kind != op.Persistent {
		b.WriteString("  (" + s.Kind.String())
		if s.EphemeralOwner != nil {
			b.WriteString(" " + s.EphemeralOwner.String())
		}
		if s.TTL != 0 {
			b.WriteString(" " + s.TTL.String())
		}
		b.WriteString(")")
	}
	if data := n.Bytes(); values && len(data) > 0 {
		b.WriteString("  " + command.Cell(data))
	}
	return b.String()
}
