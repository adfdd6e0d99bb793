package undo

import (
	"context"
	"slices"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/history/versions"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/treefile"
	"github.com/coord-kv/coord/op"
)

// walk plans the steps of an undo. It only reads.
type walk struct {
	*Undo
	position
	ctx      context.Context
	rollback bool // the tree is a state, not a deletion

	view *fsm.View       // from which the current step is planned
	step *step           // so far
	part *step           // what the current entry adds to it
	used map[string]bool // see markUsed

	lacksParent bool // the parent of the tree's root was missing

	most      int       // entries of a step; see run
	lead      uint64    // see outrun
	scanCache scanCache // about the items of queues that lie ahead
}

// position is how far a walk has come. Going back to a copy plans a step again. Planning changes three other fields, which needn't
// go back:
//
//   - used is emptied for each step, and a step ends when it goes back.
//   - lacksParent is set again whenever the first step is planned.
//   - scanCache only saves scans, which a lookup repeats if it finds nothing.
type position struct {
	after   string // the last path that was visited
	ended   bool
	open    []frame  // parents of that path with work that follows their subtree; the highest first
	barred  string   // no node can come back at or below this path; may be ""
	in      instance // the recipe of that path
	ownData string   // the latest node in a recipes' directory that is no recipe
	listed  listed
}

func (p position) clone() position {
	p.open = slices.Clone(p.open)
	return p
}

// step is one transaction, or one action of a recipe.
type step struct {
	first, middle, last []op.Op // deletions, which make room; the others; sequence numbers, which each new child would raise further
	act                 func(context.Context) error
	final               bool // later entries must see its effect
	cost                treefile.Cost

	entries int
	changes []Change
	remarks []remark
	lost    int // deleted nodes that can't come back
	refusal *Refusal
}

func (s *step) ops() []op.Op { return slices.Concat(s.first, s.middle, s.last) }
func (s *step) writes() bool { return s.act != nil || len(s.first)+len(s.middle)+len(s.last) > 0 }

func (s *step) add(part *step) {
	s.first, s.middle = append(s.first, part.first...), append(s.middle, part.middle...)
	s.last = append(s.last, part.last...)
	s.changes, s.remarks = append(s.changes, part.changes...), append(s.remarks, part.remarks...)
	s.act, s.final = part.act, part.final || part.act != nil
	s.cost = s.cost.Plus(part.cost)
	s.lost += part.lost
	if s.refusal == nil {
		s.refusal = part.refusal
	}
}

func newWalk(ctx context.Context, u *Undo) *walk {
	_, _, deletion := u.Tree.Deletion()
	return &walk{Undo: u, ctx: ctx, rollback: !deletion, most: mostEntries}
}

// mostEntries limits a step whose entries need no operations.
const mostEntries = 10_000

// room returns what a step may cost, without the record of a queue that may end it.
func (w *walk) room() treefile.Cost {
	room := treefile.Room(w.view.Limits(), w.Tree.Root())
	room.Ops -= min(room.Ops/2, ledgerOps)
	return room
}

// nextStep visits as many entries as fit into a transaction.
func (w *walk) nextStep() (_ *step, err error) {
	if w.view, err = w.View(); err != nil {
		return nil, err
	}
	w.Tree.Follow(w.view)
	w.step, w.used = &step{}, map[string]bool{}
	if parent := op.Parent(w.Tree.Root()); w.after == "" && parent != "" {
		w.lacksParent = !w.exists(parent)
	}
	w.in.queue.beginStep()
	for ; w.step.entries < w.most && !w.ended && !w.step.final; w.step.entries++ {
		before := w.position.clone()
		w.part = &step{}
		if err := w.advance(); err != nil {
			return nil, err
		}
		w.part.cost = treefile.CostOf(w.part.ops()...)
		if w.step.writes() && (w.part.act != nil || !w.step.cost.Plus(w.part.cost).Within(w.room())) {
			w.position = before
			break
		}
		w.step.add(w.part)
	}
	w.part = w.step
	w.recordPushes()
	slices.SortStableFunc(w.step.changes, func(a, b Change) int { return a.order() - b.order() })
	return w.step, w.ctx.Err()
}

// advance leaves a subtree that has no more entries, or else visits the next entry.
func (w *walk) advance() error {
	e, err := w.Tree.Next(w.ctx, w.after)
	if err != nil {
		return err
	}
	outside := func(dir string) bool { return e == nil || !op.Within(e.Path, dir) }
	switch {
	case w.in.node != "" && outside(w.in.node):
		return w.leaveRecipe()
	case len(w.open) > 0 && outside(w.open[len(w.open)-1].path):
		w.leaveNode()
	case e == nil:
		w.ended = true
	default:
		return w.visit(e)
	}
	return nil
}

func (w *walk) visit(e *versions.Entry) error {
	w.after = e.Path
	if (w.barred != "" && op.Within(e.Path, w.barred)) || w.in.succeeds(e) {
		w.lose(e)
		return nil
	}
	if w.in.node == "" {
		if err := w.recognise(e); err != nil {
			return err
		}
	}
	if w.in.node == "" {
		return w.plain(e)
	}
	err := w.in.visit(w, e)
	w.in.entered = true
	return err
}

// peek returns the next entry if it is at or below dir, or nil. The caller visits it if it must be in the same transaction.
func (w *walk) peek(dir string) (*versions.Entry, error) {
	e, err := w.Tree.Next(w.ctx, w.after)
	if e == nil || !op.Within(e.Path, dir) {
		return nil, err
	}
	return e, nil
}

func (w *walk) do(ops ...op.Op) { w.part.middle = append(w.part.middle, ops...) }

func (w *walk) exists(path string) bool {
	_, ok := w.view.Usage(path)
	return ok
}

// reader returns a connection that reads the view of the step, so that a recipe's reads agree with the others.
func (w *walk) reader() recipe.Conn { return viewConn{w.Conn, w} }

type viewConn struct {
	recipe.Conn
	w *walk
}

func (c viewConn) Read(_ context.Context, o op.Op, _ op.ReadOptions) (*op.Result, error) {
	res := c.w.view.Read(o, c.w.Auth)
	if res.Err != nil {
		return nil, res.Err
	}
	return &res, nil
}
