package coord

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// tree has the methods that Client and Session share: they read, write and watch nodes.
type tree struct{ e *engine }

// Get reads a node. If the node doesn't exist, the error is ErrNoNode.
func (t tree) Get(ctx context.Context, path string, opts ...ReadOption) (*Node, error) {
	res, err := t.read(ctx, &op.Get{Path: path}, readingOf(opts))
	if err != nil {
		return nil, err
	}
	return &Node{Path: path, Data: res.Data, Stat: *res.Stat}, nil
}

// Exists returns the stat of a node, or nil if the node doesn't exist.
func (t tree) Exists(ctx context.Context, path string, opts ...ReadOption) (*Stat, error) {
	res, err := t.read(ctx, &op.Exists{Path: path}, readingOf(opts))
	if err != nil {
		return nil, err
	}
	return res.Stat, nil
}

// Sync waits until a member has applied every write that was acknowledged before the call, whichever client sent it. It
// returns the position of that state. A read with AtLeast this position sees all those writes, at any member and at any
// consistency level. Other processes can use the position too, unlike with ZooKeeper's sync.
func (t tree) Sync(ctx context.Context) (Zxid, error) {
	return t.position(ctx, op.Root, op.ReadOptions{Level: op.Linearizable})
}

// position returns the position of the state in which a read of path is answered.
func (t tree) position(ctx context.Context, path string, o op.ReadOptions) (Zxid, error) {
	var info ReadInfo
	_, err := t.read(ctx, &op.Exists{Path: path}, &reading{ReadOptions: o, info: &info})
	if e, ok := errors.AsType[*Error](err); ok && e.Code == op.Denied && e.Outcome == Decided { // decided in that state
		return e.Zxid, nil
	}
	return info.Zxid, err
}

// pageNodes is the maximum number of nodes in one page of a listing.
const pageNodes = 1000

// Children lists the children of a node in byte order of their names, with data and stats unless NamesOnly is given. It
// reads a page when the loop needs it. The nodes of one page are from one state; the next page can be from a later
// state. If a read fails, Children yields the error and ends.
func (t tree) Children(ctx context.Context, path string, opts ...ReadOption) iter.Seq2[*Node, error] {
	r := readingOf(opts)
	return t.pages(ctx, r, func(after string) op.Op {
		if after != "" {
			after = op.Base(after)
		}
		return &op.Children{Path: path, After: after, Limit: pageNodes, WithData: !r.namesOnly, WithStat: !r.namesOnly}
	})
}

// Subtree lists a node and its descendants, parents before children. Depth limits the number of levels. Subtree reads
// pages and returns errors like Children.
func (t tree) Subtree(ctx context.Context, path string, opts ...ReadOption) iter.Seq2[*Node, error] {
	r := readingOf(opts)
	return t.pages(ctx, r, func(after string) op.Op {
		return &op.Subtree{Path: path, After: after, Depth: r.depth, Limit: pageNodes}
	})
}

// Snapshot returns the nodes that Subtree lists, but all from one state, however many they are, and the position of that
// state. The read is linearizable. A node that the caller may not read has no data and a zero Stat, and its descendants are
// left out. If the node at path doesn't exist, the error is ErrNoNode.
func (t tree) Snapshot(ctx context.Context, path string) ([]Node, Zxid, error) {
	if err := op.CheckPath(path); err != nil {
		return nil, 0, err
	}
	// A member sends all pages of an initial state from one view. After a lost connection, the next member begins again.
	s := t.e.subscribe(frame.Watch{Path: path, Scope: watch.Subtree, Start: frame.FromInitial}, waitThenFail, nil)
	defer s.close()
	it, err := s.first(ctx)
	if err == nil && len(it.nodes) == 0 {
		err = &Error{Code: op.NoNode, Outcome: Decided, Path: path, Zxid: it.pos}
	}
	return it.nodes, it.pos, err
}

// pages yields the nodes page by page. No page is from an older state than the page before it.
func (t tree) pages(ctx context.Context, r *reading, page func(string) op.Op) iter.Seq2[*Node, error] {
	return func(yield func(*Node, error) bool) {
		at := *r
		for after, more := "", true; more; {
			res, err := t.read(ctx, page(after), &at)
			if err != nil {
				yield(nil, err)
				return
			}
			for i := range res.Nodes {
				n := &res.Nodes[i]
				after = n.Path
				if !yield(n, nil) {
					return
				}
			}
			more = res.More && len(res.Nodes) > 0
			at.MinZxid = max(at.MinZxid, res.Zxid)
		}
	}
}

func readingOf(opts []ReadOption) *reading {
	r := new(reading)
	for _, o := range opts {
		o.applyRead(r)
	}
	return r
}

func (t tree) read(ctx context.Context, o op.Op, r *reading) (*op.Result, error) {
	if err := op.CheckPath(pathOf(o)); err != nil {
		return nil, err
	}
	ro := r.ReadOptions
	a := t.e.do(ctx, &call{o: o, read: &ro})
	if a.err != nil {
		return nil, a.err
	}
	if r.info != nil {
		*r.info = a.info
	}
	return a.result, nil
}

// Create creates a node and returns it. If the node already exists, the error is ErrNodeExists. If its parent doesn't
// exist, the error is ErrNoNode.
func (t tree) Create(ctx context.Context, path string, data []byte, opts ...CreateOption) (*Node, error) {
	w := writing{cond: op.Always}
	for _, o := range opts {
		o.applyCreate(&w)
	}
	create := w.creation(path, data)
	if create.Kind == op.Ephemeral && t.e.open == nil {
		return nil, &Error{Code: op.BadRequest, Path: path, Detail: needsSession}
	}
	return t.written(ctx, create, &w, data)
}

const needsSession = "an ephemeral node belongs to a session: create it through a Session"

// Set replaces the data of a node and returns the node. If the node doesn't exist, the error is ErrNoNode. If a
// condition isn't met, the error is ErrBadVersion, and its Stat is the current stat of the node.
func (t tree) Set(ctx context.Context, path string, data []byte, opts ...WriteOption) (*Node, error) {
	w := writingOf(opts)
	return t.written(ctx, &op.Set{Path: path, Data: data, If: w.cond}, w, data)
}

// written executes a write and returns the node as the write left it.
func (t tree) written(ctx context.Context, o op.Op, w *writing, data []byte) (*Node, error) {
	res, err := t.write(ctx, o, w)
	if err != nil {
		return nil, err
	}
	n := &Node{Path: res.Path, Data: slices.Clone(data), Stat: *res.Stat}
	if n.Path == "" {
		n.Path = pathOf(o)
	}
	return n, nil
}

// Delete deletes a node, and with Recursive also its descendants. If the node doesn't exist, the error is ErrNoNode. If
// it has children and Recursive isn't given, the error is ErrNotEmpty.
func (t tree) Delete(ctx context.Context, path string, opts ...WriteOption) error {
	w := writingOf(opts)
	_, err := t.write(ctx, &op.Delete{Path: path, If: w.cond, Recursive: w.recursive}, w)
	return err
}

// Update reads a node, calls f to get the new data, and sets the data if the node's data hasn't changed since the read.
// If it has changed, Update starts again, until ctx ends. f can be called several times, so it shouldn't have side
// effects. If f returns an error, Update returns that error.
//
// If the outcome of a write is unknown, Update returns the error, because another attempt could apply f twice. With a
// Session, this happens only if ctx or the session ends. If a call with the same IdempotencyKey has
// read another state of the node, the error is ErrKeyMismatch, and nothing changes.
func (t tree) Update(
	ctx context.Context, path string, f func(*Node) ([]byte, error), opts ...AnyWriteOption,
) (*Node, error) {
	for failures := 1; ; failures++ {
		n, err := t.Get(ctx, path)
		if err != nil {
			return nil, err
		}
		data, err := f(n)
		if err != nil {
			return nil, err
		}
		w := writing{}
		for _, o := range opts {
			o.applyWrite(&w)
		}
		w.cond = op.Cond{Version: n.Stat.Version, Mzxid: n.Stat.Mzxid}
		if w.key != "" && failures > 1 { // the conflict is stored under the last attempt's key
			w.key = fmt.Sprintf("%x/%d", sha256.Sum256([]byte(w.key)), failures)
		}
		n, err = t.written(ctx, &op.Set{Path: path, Data: data, If: w.cond}, &w, data)
		if !errors.Is(err, ErrBadVersion) {
			return n, err
		}
		if err := wakeup.Sleep(ctx, backoff(failures, backoffCap, t.e.cfg.float)); err != nil {
			return nil, interrupt(path, false, err, nil)
		}
	}
}

func writingOf(opts []WriteOption) *writing {
	w := &writing{cond: op.Always}
	for _, o := range opts {
		o.applyWrite(w)
	}
	return w
}

// write executes one operation. If the write is Fenced, the operation runs in a transaction that checks the tokens.
func (t tree) write(ctx context.Context, o op.Op, w *writing) (*op.Result, error) {
	if w.err != nil {
		return nil, w.err
	}
	if len(w.fences) == 0 {
		a := t.e.do(ctx, &call{o: o, key: w.key})
		return a.result, a.err
	}
	a := t.e.do(ctx, &call{o: &op.Txn{If: checksOf(w.fences), Then: []op.Op{o}}, key: w.key})
	if a.err != nil {
		return nil, a.err
	}
	if len(a.result.Results) != 1 {
		const what = "a member answered one operation by several results"
		return nil, &Error{Code: op.Internal, Outcome: Unknown, Path: pathOf(o), Detail: what}
	}
	return &a.result.Results[0], nil
}

// Zxid returns the newest position that this Client or Session has seen in answers and events. Another process that
// reads AtLeast this position sees no older state than this process has seen.
func (t tree) Zxid() Zxid {
	t.e.mu.Lock()
	defer t.e.mu.Unlock()
	return t.e.seen
}

// Watch yields every change of a node after the call, exactly once and in order, even if the
// connection or the member changes. The node doesn't have to exist. With WithChildren or Recursive,
// Watch also yields changes of nodes below it.
//
// Without Since or WithInitial, the call waits for a member like a read, to get the position at
// which the watch begins. So no change is lost between a later read and the start of the loop.
//
// Watch ends when the loop ends, or with an error, such as the error of ctx or the reason why the Client or the session
// has ended. The error is ErrHistoryGone if changes may have been missed; its Oldest is then the oldest position at
// which a watch can start. It is ErrDenied if the caller loses the right to read the node. While no member can serve the
// watch, it waits, and State is Suspended. The caller may keep and modify the data of events.
//
// If the member has no room for the watch, the Client or Session moves to one that has room for all
// its watches. Until then, the watch of a Client waits, and State has an error with the code
// overloaded. A Session stays Connected in that case, so its watch ends with that error after 15 s.
//
// A slow loop doesn't delay other calls or watches. If its buffer is full, Watch fetches the remaining events later.
func (t tree) Watch(ctx context.Context, path string, opts ...WatchOption) iter.Seq2[Event, error] {
	w := watching{want: frame.Watch{Path: path, Data: true}}
	for _, o := range opts {
		o.applyWatch(&w)
	}
	var cluster uint64 // to which the position belongs; 0 if the caller has chosen it
	failure := op.CheckPath(path)
	if failure == nil && w.want.Start == frame.FromNow {
		w.want.Since, failure = t.position(ctx, path, w.want.Options)
		w.want.Start, w.want.Options = frame.FromSince, op.ReadOptions{}
		cluster = conn{t}.ClusterID()
	}
	return func(yield func(Event, error) bool) {
		if failure != nil {
			yield(Event{}, cmp.Or(ctx.Err(), failure))
			return
		}
		policy := waitThenFail
		if t.e.open == nil {
			policy = waitForEver
		}
		s := t.e.subscribe(w.want, policy, nil)
		defer s.close()
		if cluster != 0 && cluster != (conn{t}).ClusterID() { // a later change ends s
			yield(Event{}, otherCluster())
			return
		}
		values := newerValues{}
		for {
			it, err := s.next(ctx)
			if err == nil {
				err = values.collect(ctx, s, it)
			}
			if err = cmp.Or(ctx.Err(), err); err != nil { // the buffer of a slow loop may never be empty
				yield(Event{}, err)
				return
			}
			if !deliver(it, values, w.bookmarks, yield) {
				return
			}
			values.forget(it.pos)
		}
	}
}

// deliver yields the events of one item. It returns false if the loop has ended.
func deliver(it item, values newerValues, bookmarks bool, yield func(Event, error) bool) bool {
	for i := range it.nodes {
		n := &it.nodes[i]
		ev := Event{
			Type: Present, Path: n.Path, Zxid: it.pos, Kind: n.Stat.Kind, Version: n.Stat.Version, Data: n.Data, HasData: true,
			More: true,
		}
		if !yield(ev, nil) {
			return false
		}
	}
	for i := range it.events {
		f := &it.events[i]
		ev := Event{
			Type: EventType(f.Type), Path: f.Path, Zxid: f.Zxid, Kind: f.Event.Kind, Version: f.Version, Data: f.Data,
			HasData: f.HasData, More: i+1 < len(it.events) && it.events[i+1].Zxid == f.Zxid,
		}
		values.fill(&ev)
		if !yield(ev, nil) {
			return false
		}
	}
	if it.state || (bookmarks && len(it.events) == 0) {
		return yield(Event{Type: Bookmark, Zxid: it.pos}, nil)
	}
	return true
}
