package api

import (
	"cmp"
	"context"
	"net/http"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/internal/history/versions"
	"github.com/coord-kv/coord/internal/treefile"
	"github.com/coord-kv/coord/op"
)

// export streams a subtree from one state.
func (c *call) export(in *spec.Export) error {
	v, err := c.view()
	if err != nil {
		return err
	}
	defer c.hold(frontend.WholeState)()
	size, _ := v.Usage(in.Path)
	now := op.Time(c.s.now().UnixMilli())
	if in.At == "" && in.Deleted == "" {
		src := treefile.FromView(v, in.Path, c.who.Auth)
		if in.ForRestore {
			src = treefile.ForRestore(in.Path, src, now, func(*treefile.Node) bool { return true })
		}
		// Only for a caller that may set these quotas: others couldn't import their own export.
		if in.PrefixQuotas && v.Access().Allows(op.Root, c.who.Auth, op.Admin) {
			src = src.WithPrefixQuotas(in.Path, handler.PrefixQuotasIn(v, in.Path, c.who.Auth))
		}
		return c.sendFile(in, size, src)
	}
	return c.withPast(v, func(r *versions.Reader) error {
		tree, err := c.oldTree(r, in.Path, in.Deleted, in.At)
		if err != nil {
			return err
		}
		size.Bytes = fsm.PageBytes // the old size is unknown
		if in.ForRestore {
			return c.sendFile(in, size, tree.ForRestore(c.r.Context(), now))
		}
		return c.sendFile(in, size, tree.Source(c.r.Context()))
	})
}

// oldTree returns the nodes of a deletion, or else the subtree at a moment.
func (c *call) oldTree(r *versions.Reader, path, deleted, at string) (*versions.Tree, error) {
	if first, last, ok := history.ParseRange(deleted); ok {
		return r.Deleted(c.r.Context(), path, first, last)
	}
	return c.treeAt(r, path, true, at)
}

// pageMemory is what a page of a file takes, or a transaction of an undo.
const pageMemory = 2 * fsm.PageBytes

// sendFile walks the subtree twice, because a refusal must come before the status.
func (c *call) sendFile(in *spec.Export, size fsm.Usage, pages treefile.Source) error {
	taken, err := c.takeAnswer(int(min(size.Bytes+size.Nodes*statBytes, pageMemory)))
	if err != nil {
		return err
	}
	defer c.giveAnswer(taken)
	if !in.ZooKeeper {
		pages = pages.WithoutZooKeeper()
	}
	src := func(after string) (page []treefile.Node, more bool, err error) {
		c.s.frontend.CatchUp(int(size.Nodes), func() { page, more, err = pages(after) })
		return page, more, cmp.Or(err, context.Cause(c.r.Context()))
	}
	if err := treefile.Check(src); err != nil {
		return err
	}
	format := treefile.Format(cmp.Or(in.Format, "json"))
	h := c.w.Header()
	h["Content-Type"], h["Content-Disposition"] = []string{"application/" + string(format)}, attachment
	c.replied = true
	if c.r.Method == http.MethodHead {
		return nil
	}
	start := c.s.now()
	err = treefile.Write(download{c}, in.Path, src, format)
	c.waited = c.s.now().Sub(start)
	if err != nil {
		return op.Errorf(op.Timeout, "the client didn't receive the whole file: %s", err)
	}
	return nil
}
