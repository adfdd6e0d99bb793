package command

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/op"
)

const (
	completionTime  = time.Second // after a longer time, the shell would seem to hang
	completionNames = 200
)

// CompleteName completes the first argument from the names that list returns in time.
func (g *Globals) CompleteName(list func(context.Context, *coord.Client) []string) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		const how = cobra.ShellCompDirectiveNoFileComp
		if len(args) > 0 || g.Prepare(c) != nil {
			return nil, how
		}
		cl, err := g.client(c)
		if err != nil {
			return nil, how
		}
		defer cl.Close()

		ctx, cancel := context.WithTimeout(context.Background(), completionTime)
		defer cancel()
		return slices.DeleteFunc(list(ctx, cl), func(name string) bool { return !strings.HasPrefix(name, typed) }), how
	}
}

// CompletePath completes the path of a node from the current tree, as far as it can be read in time.
func (g *Globals) CompletePath(c *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	const how = cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
	if len(args) > 0 || g.Prepare(c) != nil {
		return nil, cobra.ShellCompDirectiveDefault
	}
	cl, err := g.client(c)
	if err != nil {
		return nil, how
	}
	ctx, cancel := context.WithTimeout(context.Background(), completionTime)
	defer cancel()
	dir := op.Root
	if i := strings.LastIndexByte(typed, '/'); i > 0 {
		dir = typed[:i]
	}
	in := &spec.ChildrenPage{Path: dir, Limit: completionNames}
	l, _, err := coord.Ask(ctx, cl, spec.ReadChildren, in, http.Header{"Coord-Consistency": {op.Eventual.String()}})
	if err != nil {
		return nil, how
	}
	var paths []string
	for _, n := range l.Children {
		if p := op.Join(dir, n.Name); strings.HasPrefix(p, typed) {
			paths = append(paths, p)
		}
	}
	return paths, how
}
