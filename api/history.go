package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/internal/history/versions"
	"github.com/coord-kv/coord/op"
)

// withPast calls use with a reader of the history up to v, and frees its memory afterwards.
func (c *call) withPast(v *fsm.View, use func(*versions.Reader) error) error {
	var held int64
	defer func() { c.giveAnswer(held) }()
	r := &versions.Reader{View: v, Auth: c.who.Auth, Client: c.who.Client, Charge: func(bytes int) error {
		taken, err := c.takeAnswer(bytes)
		held += taken
		return err
	}}
	r.Memory = int(max(1, c.s.frontend.Answers.Alone()-c.s.frontend.AnswerCost(pageMemory)) / 4 * 3)
	r.Journal, r.Further = c.s.backend.Journal(), c.s.backend.FurtherJournal
	err := use(r)
	if e, ok := errors.AsType[*op.Error](err); ok && e.Code == op.HistoryGone {
		return &problem.Error{What: e, Hint: "Ask for a later zxid or time, or ask another member: each has its own journal."}
	}
	return handler.ReadError(err)
}

// readPast is withPast for a state that is as fresh as the caller asks.
func (c *call) readPast(use func(context.Context, *versions.Reader) error) error {
	v, err := c.view()
	if err != nil {
		return err
	}
	return c.withPast(v, func(r *versions.Reader) error {
		r.Reserve = c.reserve
		return use(c.r.Context(), r)
	})
}

// treeAt returns a node or subtree as it was at a valid zxid or time. The response has that zxid.
func (c *call) treeAt(r *versions.Reader, path string, recursive bool, at string) (*versions.Tree, error) {
	z, t, _ := spec.ParseMoment(at)
	if now := c.s.now(); t.Std().After(now.Add(time.Minute)) {
		return nil, op.Errorf(op.BadRequest, "%s is in the future: this member's clock shows %s", t.Append(nil), now.UTC().Format(time.RFC3339))
	}
	tree, err := r.At(c.r.Context(), path, recursive, history.Moment{Zxid: z, Time: t})
	if err == nil {
		c.setHeader("Coord-Zxid", strconv.FormatUint(uint64(tree.Zxid), 10))
	}
	return tree, err
}

func (c *call) readNodeAt(in *spec.NodeAt) error {
	return c.readPast(func(ctx context.Context, r *versions.Reader) error {
		tree, err := c.treeAt(r, in.Path, false, in.At)
		if err != nil {
			return err
		}
		switch n, err := tree.Node(ctx); {
		case err != nil:
			return err
		case in.Raw:
			c.respondRaw(n.Data)
		default:
			if err := c.weigh(frontend.AsNodes(len(n.Data))); err != nil {
				return err
			}
			c.respondJSON(http.StatusOK, spec.OldNode{Path: in.Path, Zxid: tree.Zxid, OldValue: oldValue(&n)})
		}
		return nil
	})
}

func oldValue(n *op.Node) spec.OldValue {
	v := spec.OldValue{Version: n.Stat.Version, Mzxid: n.Stat.Mzxid, Mtime: n.Stat.Mtime, Kind: n.Stat.Kind}
	if n.Data != nil {
		v.NodeValue = spec.NodeValue(spec.NewValue(n.Data))
	}
	return v
}

const cursorFormat = "%d.%d"

func (c *call) readHistory(in *spec.HistoryPage) error {
	l := versions.Listing{Path: in.Path, Recursive: in.Recursive, Deleted: in.Deleted, Limit: in.Limit}
	if in.Since != "" {
		l.Since.Zxid, l.Since.Time, _ = spec.ParseMoment(in.Since)
	}
	_, err := fmt.Sscanf(in.After, cursorFormat, &l.After.Zxid, &l.After.Skip)
	if in.After != "" && (err != nil || l.After.Skip < 0 || l.After.Skip > op.MaxChangedNodes) {
		c.q.Faults.Add("after", "must be the next of the previous page")
	}
	return c.readPast(func(ctx context.Context, r *versions.Reader) error {
		page, err := r.List(ctx, l)
		if err != nil {
			return err
		}
		h := page.Horizon
		out := spec.History{Path: in.Path, Changes: []spec.NodeChange{}, Oldest: spec.Horizon{Zxid: h.Zxid, Time: h.Time, Reason: h.Why}}
		if page.Next != (versions.Cursor{}) {
			out.Next = fmt.Sprintf(cursorFormat, page.Next.Zxid, page.Next.Skip)
		}
		for _, x := range page.Changes {
			out.Changes = append(out.Changes, nodeChange(x))
		}
		if in.Deleted && in.Recursive && in.After == "" {
			all, err := r.Deletions(ctx, in.Path, in.Limit)
			if err != nil {
				return err
			}
			for _, d := range all {
				out.Subtrees = append(out.Subtrees, deletedSubtree(d))
			}
		}
		c.respondJSON(http.StatusOK, out)
		return nil
	})
}

func deletedSubtree(d *versions.Deletion) spec.DeletedSubtree {
	out := spec.DeletedSubtree{
		Path: d.Path, Nodes: d.Nodes, Before: d.Before, Zxid: d.Last, Requests: d.Requests, Time: d.Time, Caller: d.Caller, Session: d.Session,
	}
	var wider []spec.WiderDeletion
	for _, e := range d.Wider {
		wider = append(wider, spec.WiderDeletion{Path: e.Path, Nodes: e.Nodes, Before: e.Before, Time: e.Time})
	}
	if wider != nil {
		out.Wider = &wider
	}
	return out
}

func nodeChange(x *history.Record) spec.NodeChange {
	out := spec.NodeChange{Zxid: x.Zxid, Time: x.Time, Type: "history_cleared", Path: x.Path, Caller: x.Caller}
	if x.Type == history.Cleared {
		return out
	}
	out.Type = x.Type.String()
	if x.Type != op.Created {
		out.Old = new(oldValue(&x.Node))
	}
	if x.Type == op.ACLChanged {
		for _, a := range x.ACL {
			out.Old.ACL = append(out.Old.ACL, spec.ACLEntry{Scheme: a.Scheme, ID: a.ID, Perms: spec.Perms(a.Perms.String())})
		}
	}
	return out
}

func (c *call) clearHistory(in *spec.NodePath) error {
	_, err := c.propose(0, &op.ClearHistory{Path: in.Path})
	if err == nil {
		c.respondJSON(http.StatusOK, in)
	}
	return err
}
