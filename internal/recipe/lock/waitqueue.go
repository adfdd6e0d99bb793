package lock

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// waitQueue is a directory with an ephemeral sequence node for each participant, in the order of arrival. The state
// machine maintains the order. Locks and elections use it.
type waitQueue struct {
	conn  recipe.Conn
	dir   string
	data  []byte        // of the participant's node
	delay time.Duration // time for which the node outlives its session; see op.Create.Lingering
	stays bool          // a missing directory isn't created as a container
}

// queuePosition is the position of a participant at zxid.
type queuePosition struct {
	path     string
	token    op.Zxid // the node's czxid
	record   string  // path of the history record; may be empty
	since    op.Time // when that was created
	rank     op.RankInfo
	minHold  bool // the minimum hold of an earlier holder isn't over
	zxid     op.Zxid
	orphan   orphan // the node of a lost holder, if known
	reported int    // number of participants ahead in the last call of Waiting; -1 if there was none
	marker   string // path of the marker for a waiter of a semaphore; see slot.go

	// For elections; see handover.go.
	arrived op.Zxid  // the token of the candidate's first node, if it has let another candidate pass; otherwise 0
	handed  handover // the last one that the candidate has seen
	leads   bool     // a change of the node asks for the end of the term
}

func (p *queuePosition) name() string { return op.Base(p.path) }

// participantData is the data of a participant's node.
type participantData struct {
	Owner string `json:"owner"`
	Label
	Priority int  `json:"priority,omitempty"`
	Scoped   bool `json:"scoped,omitempty"` // see Spec

	// Scheme is empty unless the client has chosen one. Recognised by locknode.HasDefaultScheme.
	Scheme string `json:"scheme,omitempty"`

	Arrived op.Zxid `json:"arrived,omitempty"` // see queuePosition
	Grace   int64   `json:"grace,omitempty"`   // milliseconds that a leader gets to resign; 0 if it can't be asked to
}

// recreateFrom is the sequence number from which an empty wait queue is deleted and created again, so that numbers
// start at 0: ZooKeeper clients store them in 32 bits. Only tests change it.
var recreateFrom uint64 = op.HighSequence

// minHoldPath returns the path of the node that keeps a lock closed after its holder has left. It isn't a sequence
// node, so it affects only clients that know it. Its name sorts after all numbers, so clients that sort the names see
// it as the last one.
func (l *waitQueue) minHoldPath() string { return l.dir + "/" + locknode.MinHold }

// forCall returns a copy whose requests are traced as a part of the call that has ctx.
func (l *waitQueue) forCall(ctx context.Context) waitQueue {
	q := *l
	q.conn = recipe.ForCall(ctx, l.conn)
	return q
}

// do executes a step of a participant that has entered. It ignores the caller's context, because
// the outcome must be known. It ends with the session, which also deletes what o may have created.
func (l *waitQueue) do(o op.Op) (*op.Result, error) {
	return l.conn.Do(recipe.Finishing(l.conn.Context()), o)
}

// enter creates a node at the end of the wait queue, whose name begins with prefix, and reads its position, in one
// transaction. The operations of before leave an earlier position in the same transaction. If that position no longer
// exists, the error is not_holder. A missing directory is created as a container, which is deleted when it is empty.
// The same applies to the directory of the history.
func (l *waitQueue) enter(ctx context.Context, prefix string, record []byte, before ...op.Op) (*queuePosition, error) {
	o := l.enterTxn(prefix, record, before)
	res, err := l.conn.Do(recipe.Acquiring(recipe.WantedUntil(l.conn.Context(), ctx)), o)
	if errors.Is(err, &op.Error{Code: op.SequenceExhausted}) {
		return l.recreate(prefix, record, before...)
	}
	if e, ok := errors.AsType[*op.Error](err); ok && e.Code == op.NoNode {
		return nil, removedByOther(e.Path) // createDirs creates everything else that may be missing
	}
	if err != nil {
		return nil, l.sweep(prefix, err)
	}
	p := l.parseEntered(o, res)
	if seq, _ := locknode.Number(p.name()); seq >= recreateFrom && p.rank.Len == 1 && !p.minHold {
		if q, err := l.recreate(prefix, record, l.leaving(p)...); err == nil {
			return q, nil
		}
	}
	return p, nil
}

func (l *waitQueue) enterTxn(prefix string, record []byte, before []op.Op) *op.Txn {
	return &op.Txn{
		If:   []op.Op{&op.Check{Path: l.dir, If: op.Always}},
		Then: l.enterOps(prefix, record, before),
		Else: l.enterOps(prefix, record, slices.Concat(before, l.createDirs())),
	}
}

// createDirs returns the operations that create the directories. The state machine recognises their
// form and order; see fsm/implicit.go. treefile/recognise.go tells a lock by its history.
func (l *waitQueue) createDirs() []op.Op {
	kind := op.Container
	if l.stays {
		kind = op.Persistent
	}
	return []op.Op{
		&op.Create{Path: historyOf(l.dir), Kind: op.Container, Parents: true, Replace: true},
		&op.Create{Path: l.dir, Kind: kind, Parents: true},
	}
}

// enterOps returns the operations that enter the wait queue, after those of before. The last ones are always the same.
func (l *waitQueue) enterOps(prefix string, record []byte, before []op.Op) []op.Op {
	ops := slices.Concat(before, []op.Op{
		// Recognised by fsm/implicit.go.
		&op.Create{Path: op.Join(l.dir, prefix), Data: l.data, Kind: op.Ephemeral, TTL: l.delay, Sequence: true},
		&op.Rank{Of: int32(len(before) + 1)},
		&op.Exists{Path: l.minHoldPath()},
	})
	if record != nil {
		ops = append(ops, l.recordOp(record))
	}
	return ops
}

// parseEntered converts the results of enterOps.
func (l *waitQueue) parseEntered(o *op.Txn, res *op.Result) *queuePosition {
	list := o.Then
	if res.Else {
		list = o.Else
	}
	i := slices.IndexFunc(list, func(o op.Op) bool { return o.Verb() == op.VerbRank })
	r := res.Results
	p := &queuePosition{path: r[i-1].Path, rank: *r[i].Rank, minHold: r[i+1].Stat != nil, zxid: res.Zxid, reported: -1}
	p.token = p.rank.Token
	if len(r) > i+2 {
		p.setRecord(&r[i+2])
	}
	return p
}

func (p *queuePosition) setRecord(created *op.Result) {
	p.record = created.Path
	if created.Stat != nil {
		p.since = created.Stat.Ctime
	}
}

// recreate deletes the directory and enters the new one. It fails if the directory isn't empty, or has an ACL, which
// would be lost.
func (l *waitQueue) recreate(prefix string, record []byte, before ...op.Op) (*queuePosition, error) {
	dir, err := l.conn.Read(l.conn.Context(), &op.GetACL{Path: l.dir}, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return nil, err
	}
	if !slices.Equal(dir.ACL, op.OpenACL) {
		return nil, op.Errorf(op.SequenceExhausted, "%s has no numbers left; delete it while it is free, and set its ACL again", l.dir)
	}
	again := append(before, &op.Delete{Path: l.dir, If: op.Always})
	o := &op.Txn{Then: l.enterOps(prefix, record, append(again, l.createDirs()...))}
	res, err := l.conn.Do(recipe.Acquiring(l.conn.Context()), o)
	if err != nil {
		return nil, err
	}
	return l.parseEntered(o, res), nil
}

// sweep deletes the node that an enter with unknown outcome may have created. It finds the node by the id in its name.
// It returns err.
func (l *waitQueue) sweep(prefix string, err error) error {
	if e, ok := errors.AsType[*op.Error](err); !ok || e.Outcome != op.Unknown {
		return err
	}
	next := &op.Children{Path: l.dir, After: prefix, Limit: 1}
	if res, readErr := l.conn.Read(l.conn.Context(), next, linearizable); readErr == nil {
		for _, n := range res.Nodes {
			if strings.HasPrefix(op.Base(n.Path), prefix) {
				l.do(&op.Delete{Path: n.Path, If: op.Always})
			}
		}
	}
	return err
}

// leave deletes the participant's node, and the history record of a grant that didn't happen. If the node is already
// deleted, that isn't an error.
func (l *waitQueue) leave(p *queuePosition) error {
	_, err := l.do(&op.Txn{Then: l.leaving(p)})
	if errors.Is(err, &op.Error{Code: op.Denied}) { // the node alone needs no rights
		_, err = l.do(deleteParticipant(p.path))
	} else if !errors.Is(err, &op.Error{Code: op.NoNode}) {
		return err
	}
	if errors.Is(err, &op.Error{Code: op.NoNode}) {
		err = nil
	}
	if err == nil && p.marker != "" {
		err = recipe.DeleteOwn(l.conn, p.marker)
	}
	return err
}

func (l *waitQueue) leaving(p *queuePosition) []op.Op {
	// Recognised by access/finish.go.
	ops := []op.Op{deleteParticipant(p.path)}
	if p.record != "" {
		ops = append(ops, &op.Delete{Path: p.record, If: op.Always})
	}
	return append(ops, p.deleteMarker()...)
}

// deleteParticipant deletes a participant's node. No later node has its name, so a late repetition does no harm. With a condition,
// a write to the node would keep its participant from leaving.
func deleteParticipant(path string) *op.Delete { return &op.Delete{Path: path, If: op.Always} }

// deleteExact deletes a node unless it was changed or created after mzxid.
func deleteExact(path string, mzxid op.Zxid) *op.Delete {
	return &op.Delete{Path: path, If: op.Cond{Version: op.AnyVersion, Mzxid: mzxid}}
}

// refresh reads the node's position again. If the node is missing although its session is alive, another client has
// deleted it, and the error is not_holder.
func (l *waitQueue) refresh(ctx context.Context, p *queuePosition) error {
	res, err := l.conn.Read(ctx, &op.Rank{Path: p.path}, op.ReadOptions{Level: op.Linearizable})
	return p.update(res, err)
}

// await is like refresh, but first waits for a change after p.zxid that matches f.
func (l *waitQueue) await(ctx context.Context, p *queuePosition, f watch.Filter) error {
	res, err := recipe.Await(ctx, l.conn, f, p.zxid, &op.Rank{Path: p.path})
	return p.update(res, err)
}

// update stores the new position.
func (p *queuePosition) update(res *op.Result, err error) error {
	switch {
	case errors.Is(err, &op.Error{Code: op.NoNode}):
		return removedByOther(p.path)
	case err != nil:
		return err
	}
	p.rank, p.zxid = *res.Rank, res.Zxid
	p.minHold, p.orphan = false, orphan{} // they were valid only at the old zxid
	return nil
}

func removedByOther(path string) error {
	return &op.Error{Code: op.NotHolder, Outcome: op.Decided, Path: path, Detail: "another client removed it from the wait queue"}
}

// awaitDeleted waits until enough returns true. It is called with each deletion after p.zxid that matches f.
// awaitDeleted also returns if changes may have been missed. p.zxid advances.
func (l *waitQueue) awaitDeleted(ctx context.Context, p *queuePosition, f watch.Filter, enough func(op.Event) bool) error {
	f.Types = watch.TypesOf(op.Deleted)
	return l.awaitEvents(ctx, p, f, func(list []op.Event) bool { return slices.ContainsFunc(list, enough) })
}

// awaitEvents waits until enough returns true. It is called with all changes after p.zxid that match f. awaitEvents
// also returns if changes may have been missed. p.zxid advances.
func (l *waitQueue) awaitEvents(ctx context.Context, p *queuePosition, f watch.Filter, enough func([]op.Event) bool) error {
	events, err := l.conn.Watch(ctx, f, p.zxid)
	if err != nil {
		return recipe.IgnoreGap(err)
	}
	defer events.Close()
	for {
		list, at, err := events.Next(ctx)
		if err != nil {
			return recipe.IgnoreGap(err)
		}
		p.zxid = at
		if enough(list) {
			return nil
		}
	}
}

// during returns a context that ends with ctx or the session.
func (l *waitQueue) during(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(l.conn.Context(), cancel)
	return ctx, func() { stop(); cancel() }
}

// lost returns session_expired if the session has ended, otherwise err.
func (l *waitQueue) lost(err error) error {
	if l.conn.Context().Err() == nil || err == nil {
		return err
	}
	return &op.Error{
		Code: op.SessionExpired, Outcome: op.Unknown, Path: l.dir,
		Detail: "the session has ended or can't be confirmed: " + context.Cause(l.conn.Context()).Error(),
	}
}

// mine reports whether the node belongs to the same session and owner.
func (l *waitQueue) mine(ctx context.Context, name string) (bool, error) {
	n, err := l.participant(ctx, name, 0)
	return err == nil && n != nil && l.owns(n), err
}

// owns reports whether a participant has the same session and owner.
func (l *waitQueue) owns(n *op.Result) bool {
	return n.Stat.EphemeralOwner == l.conn.Session() && ownerOf(n.Data) == ownerOf(l.data)
}

// participant reads a participant's node from a state that is at least as new as min. It returns nil if the node
// doesn't exist.
func (l *waitQueue) participant(ctx context.Context, name string, min op.Zxid) (*op.Result, error) {
	res, err := l.conn.Read(ctx, &op.Get{Path: op.Join(l.dir, name)}, op.ReadOptions{Level: op.Sequential, MinZxid: min})
	if errors.Is(err, &op.Error{Code: op.NoNode}) {
		return nil, nil
	}
	return res, err
}

// ownerOf returns the owner in a participant's data. Curator stores an address there, and kazoo an identifier, as plain
// text.
func ownerOf(data []byte) string {
	c, _ := participantOf(data)
	return c.Owner
}

// participantOf decodes the data of a participant's node, and reports whether the node is from coord.
func participantOf(data []byte) (c participantData, ours bool) {
	if json.Unmarshal(data, &c) != nil || c.Owner == "" {
		return participantData{Owner: printable(data)}, false
	}
	return c, true
}

func printable(data []byte) string {
	s := strings.ToValidUTF8(string(data[:min(len(data), op.MaxLabel)]), "\ufffd")
	if strings.ContainsFunc(s, func(r rune) bool { return !strconv.IsPrint(r) }) {
		return strconv.Quote(s)
	}
	return s
}

// encode returns v as JSON. The types of this package can always be encoded.
func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic("lock: " + err.Error())
	}
	return b
}
