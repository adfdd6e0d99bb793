package lock

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/attempt"
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// A transfer of the leadership.
//
// Deleting the leader's node would start the successor while the leader is still stopping. So a transfer only asks the leader to
// resign, by a write to its node. The node stays first, and the term valid, until one of three things happens:
//
//   - The leader resigns.
//   - Its session ends.
//   - Its grace period is over. The candidate behind it then deletes the node.
//
// The timer of the grace period is a TTL node, so the candidates need no clock, and the transfer
// needn't wait. It has the name of a minimum hold, which other libraries and the limits already
// allow for, and expires by itself.
//
// The timer also names the successor, which doesn't yield to a higher priority. A successor that
// asks again or reconnects has a new node at the end of the wait queue, so the others yield to its
// id. Nobody waits for a successor that isn't a candidate when the term ends.
//
// A leader that campaigns again hasn't necessarily stopped: the request may be from another thread,
// a late copy, or the repetition after a reconnect. So that doesn't count as a resignation.
//
// A node without a grace period promises neither to resign when asked nor to delete a leader's
// node. It may be a stored node of a lease, or that of a LeaderLatch whose id is JSON with an
// owner. If the leader or the successor has such a node, the transfer is forced: it deletes the
// leader's node at once. So is the transfer of an operator who may not create the timer.

// minGrace is the shortest grace period. `coord elect` asks for its session's TTL on top of the
// time to stop and resign, because a paused leader notices the transfer late.
const minGrace = op.DefaultSessionTimeout

// ErrHandover is the cause of a not_holder if a transfer has asked the leader to resign.
var ErrHandover = errors.New("the leadership is being transferred")

// handover is the data of the timer.
type handover struct {
	Token op.Zxid `json:"token,omitempty"` // the term that is to end; 0 if there was no leader
	Next  string  `json:"next"`            // name of the successor's node
	To    string  `json:"to,omitempty"`    // id of the successor; a stored timer may lack it
	By    string  `json:"by,omitempty"`
}

// Transferred says what a transfer has done.
type Transferred struct {
	Forced    bool // the old term has ended at once
	Unchanged bool // the candidate was the leader or the successor already
}

// Transfer makes the candidate with this id, or else in the session with this id, the next leader,
// whatever its priority. One transaction asks the leader to resign, and deletes the nodes of the
// candidates between the two. Those that still campaign enter the wait queue again at its end. by
// is recorded as the one who did it. The error is not_leader_candidate if there is no such
// candidate, and mixed_dialect if there are candidates of another client library.
func Transfer(ctx context.Context, c recipe.Conn, name, to, by string) (Transferred, error) {
	dir, err := recipe.Dir(recipe.ElectionsDir, name)
	if err != nil {
		return Transferred{}, err
	}

	res, err := transfer(ctx, c, dir, func() (*op.Txn, error) { return planTransfer(ctx, c, name, to, by, true) })
	if errors.Is(err, &op.Error{Code: op.Denied}) { // only the timer needs more permissions than breaking a lock
		res, err = transfer(ctx, c, dir, func() (*op.Txn, error) { return planTransfer(ctx, c, name, to, by, false) })
	}
	if err != nil {
		return Transferred{}, err
	}
	if res == nil || len(res.Results) == 0 {
		return Transferred{Unchanged: true}, nil
	}

	// The result may be that of an earlier request, so it decides, and not the plan. Only a forced
	// transfer begins with a deletion.
	return Transferred{Forced: res.Results[0].Count > 0}, nil
}

// transfer executes a plan. The result is nil if there is nothing to do.
func transfer(ctx context.Context, c recipe.Conn, dir string, plan func() (*op.Txn, error)) (*op.Result, error) {
	txn, refusal := plan()
	switch e, _ := errors.AsType[*op.Error](refusal); {
	case refusal == nil && len(txn.Then) == 0 && !attempt.Repeats(c):
		return nil, nil
	case refusal != nil && (e == nil || !slices.Contains([]op.Code{op.NoLock, op.NotLeaderCandidate, op.MixedDialect}, e.Code)):
		return nil, refusal
	}

	res, err := attempt.Once(ctx, c, txn, refusal, noCandidate(dir, "the first request with this key was refused"))
	if changed(err) {
		return nil, noCandidate(dir, "the candidates have changed in the meantime; try again")
	}
	return res, err
}

func noCandidate(dir, detail string) error {
	return &op.Error{Code: op.NotLeaderCandidate, Outcome: op.Decided, Path: dir, Detail: detail}
}

// planTransfer returns the transaction of a transfer, which fails unless to still exists. It has no writes if there is nothing to do.
// Without timed, it has no timer, and is forced.
func planTransfer(ctx context.Context, r recipe.Reader, name, to, by string, timed bool) (*op.Txn, error) {
	i, err := InspectElection(ctx, r, name)
	if err != nil {
		return nil, err
	}
	line := append(slices.Clone(i.Holders), i.Waiters...)
	if other := (&Info{Waiters: line}).foreign(); other != "" {
		return nil, noPriorities(i.Dir, other)
	}
	at := findCandidate(line, to)
	if at < 0 {
		return nil, noCandidate(i.Dir, fmt.Sprintf("there is no candidate %q", to))
	}
	next, leads := line[at], i.Leader.Token != 0
	if leads && at > 0 && line[0].Owner == to { // either may be the one that has crashed
		return nil, noCandidate(i.Dir, fmt.Sprintf(
			"both the leader and a newer candidate are called %q; to make that candidate the leader, transfer to %s, its session", to, next.Session))
	}
	txn := &op.Txn{If: []op.Op{&op.Check{Path: next.Path, If: op.Always}}}
	if leads && at == 0 {
		return txn, stillLeads(i)
	}
	if i.Resigning() && timed { // a repetition must not prolong the grace period
		if h, err := timerOf(ctx, r, i.Dir, linearizable); err != nil || (h.Token == i.Leader.Token && h.Next == op.Base(next.Path)) {
			return txn, err
		}
	}
	ahead, grace := line[:at], minGrace
	if leads {
		ahead, grace = ahead[1:], max(grace, line[0].grace)
		txn.Then, err = deposing(ctx, r, i, timed && next.grace > 0, by)
	} else { // the first candidate may begin its term at any moment, and must then be asked too
		txn.Then = []op.Op{&op.Check{Path: i.Dir, If: op.Cond{Version: op.AnyVersion, Mzxid: i.Leader.Zxid}}}
	}
	for _, c := range ahead {
		txn.Then = append(txn.Then, deleteParticipant(c.Path))
	}
	if timed {
		// Replace would keep the TTL of an earlier timer.
		timer := timerNode(i.Dir, grace, handover{i.Leader.Token, op.Base(next.Path), next.Owner, by})
		txn.Then = append(txn.Then, timer, &op.Delete{Path: timer.Path, If: op.Always}, timer)
	}
	return txn, err
}

// findCandidate returns the position of the candidate that a transfer names, or -1. Of several
// with one id, it chooses the newest session, because a process that has crashed and restarted
// stays a candidate until its old session expires. Positions don't tell: a member that waits for a
// dead client may move it to the end.
func findCandidate(line []Participant, to string) int {
	at := -1
	for i, c := range line {
		if c.Owner == to && (at < 0 || c.Session > line[at].Session) {
			at = i
		}
	}
	if at >= 0 {
		return at
	}
	return slices.IndexFunc(line, func(c Participant) bool { return c.Session.String() == to })
}

// timerNode returns the operation that creates the timer.
func timerNode(dir string, grace time.Duration, h handover) *op.Create {
	// Recognised by fsm/implicit.go, fsm/accepted.go, access/finish.go and treefile/recognise.go.
	return &op.Create{Path: op.Join(dir, locknode.MinHold), Kind: op.TTL, TTL: grace, Replace: true, Data: encode(h)}
}

// stillLeads returns an error for a transfer to a leader that was asked to resign. That can't be taken back, because the leader may
// have stopped.
func stillLeads(i *ElectionInfo) error {
	if i.Resigning() {
		return noCandidate(i.Dir, fmt.Sprintf("%q is handing over after an earlier transfer; try again when it is a candidate", i.Leader.ID))
	}
	return nil
}

// deposing returns the operations that ask the leader to resign, or that end its term if it can't be asked.
// enforced says that the successor would remove a leader that hangs.
func deposing(ctx context.Context, r recipe.Reader, i *ElectionInfo, enforced bool, by string) ([]op.Op, error) {
	leader := i.Holders[0]
	leader.Path = op.Join(i.Dir, i.Leader.node) // if the leader has changed between the two reads, this node is gone
	if leader.grace > 0 && enforced {
		data := participantData{
			Owner: leader.Owner, Label: leader.Label, Priority: leader.Priority,
			Grace: leader.grace.Milliseconds(), Scheme: leader.scheme,
		}
		// Recognised by fsm/accepted.go.
		return []op.Op{&op.Set{Path: leader.Path, Data: encode(data), If: op.Always}}, nil
	}
	return evicting(ctx, r, i.Dir, i.Leader, deleteParticipant(leader.Path), by)
}

// evicting returns the operations that end the term of l by force.
func evicting(ctx context.Context, r recipe.Reader, dir string, l Leader, node *op.Delete, by string) ([]op.Op, error) {
	record, err := recordOf(ctx, r, dir, l.Token)
	return ending(node, record, historyRecord{Token: l.Token, Owner: l.ID, Session: l.Session, Ended: Broken, By: by}), err
}

// timerOf reads the timer of the last transfer in dir. The result is zero if that has expired.
func timerOf(ctx context.Context, r recipe.Reader, dir string, fresh op.ReadOptions) (h handover, err error) {
	res, err := r.Read(ctx, &op.Get{Path: op.Join(dir, locknode.MinHold)}, fresh)
	if err != nil || json.Unmarshal(res.Data, &h) != nil {
		return handover{}, recipe.Unless(err, op.NoNode)
	}
	return h, nil
}

// handoverOf is like timerOf, but ignores the timer of another term.
func (l *waitQueue) handoverOf(ctx context.Context, term op.Zxid) (handover, error) {
	h, err := timerOf(ctx, l.conn, l.dir, linearizable)
	if h.Token != term {
		return handover{}, err
	}
	return h, err
}

// resigning returns the leader and the stat of its node if it is the first participant of p's wait queue, and was asked to resign.
// Otherwise the stat is nil.
func (e *Election) resigning(ctx context.Context, p *queuePosition) (*op.Stat, Leader, error) {
	n, err := e.participant(ctx, p.rank.First, p.zxid)
	if n == nil || err != nil || n.Stat.Version == 0 {
		return nil, Leader{}, err
	}
	l, err := LeaderOf(ctx, e.conn, e.c.Name)
	if err != nil || l.node != p.rank.First || n.Stat.Mzxid < l.Token {
		return nil, Leader{}, err
	}
	return n.Stat, l, nil
}

// awaitHandover takes the next step of a handover for the second candidate, and refreshes p. It reports false if the candidate can
// only wait for the first one.
func (e *Election) awaitHandover(ctx context.Context, p *queuePosition) (bool, error) {
	node, leader, err := e.resigning(ctx, p)
	if node == nil {
		return false, err
	}
	h, err := e.handoverOf(ctx, leader.Token)
	if err != nil {
		return false, err
	}
	if h != (handover{}) {
		p.handed = h
		return true, e.await(ctx, p, watch.Filter{Path: e.dir, Scope: watch.Children, Types: watch.TypesOf(op.Deleted)})
	}

	err = e.evict(ctx, p, leader, node.Mzxid)
	switch {
	case errors.Is(err, &op.Error{Code: op.Denied}):
		recipe.Log(e.conn).Warn("the leader hasn't resigned after a transfer, and this candidate may not remove it; end the leader's session",
			"path", e.dir, "session", leader.Session)
		return false, nil
	case err != nil && !changed(err):
		return false, err
	}
	return true, e.refresh(ctx, p)
}

// evict ends the term of a leader whose grace period is over. asked is the mzxid of its node: that
// condition keeps the grace period of a transfer that has come in the meantime.
func (e *Election) evict(ctx context.Context, p *queuePosition, leader Leader, asked op.Zxid) error {
	node := deleteExact(op.Join(e.dir, leader.node), asked)
	ops, err := evicting(ctx, e.conn, e.dir, leader, node, p.handed.By)
	if err != nil {
		return err
	}
	if p.handed.To != "" && p.handed.To != e.c.ID { // the candidates behind p must learn of the successor too
		ops = append(ops, timerNode(e.dir, minGrace, p.handed))
	}

	do := e.conn.Do
	if c, ok := e.conn.(Evictor); ok {
		do = c.Evict
	}
	_, denied := do(recipe.Finishing(e.conn.Context()), &op.Txn{Then: ops})
	if !errors.Is(denied, &op.Error{Code: op.Denied}) {
		return denied
	}

	// A candidate may lack the permission to delete, but it needs that to write the directory.
	// Such a write deletes the leader's node too.
	overwrite := []op.Op{
		&op.Check{Path: node.Path, If: node.If},
		&op.Set{Path: e.dir, If: op.Cond{Version: op.AnyVersion, Mzxid: leader.Token}},
		&op.Check{Path: node.Path, If: op.Cond{Absent: true}},
	}
	_, err = do(e.conn.Context(), &op.Txn{Then: append(overwrite, ops[1:]...)})
	if errors.Is(err, &op.Error{Code: op.NodeExists}) {
		return denied
	}
	return err
}

// successor returns the id of the candidate that a transfer has named, if no term has begun since.
// It is "" if there is none.
func (e *Election) successor(ctx context.Context, p *queuePosition) (string, error) {
	if p.handed.To == e.c.ID || p.handed.Next == p.name() {
		return e.c.ID, nil
	}

	current := op.ReadOptions{Level: op.Sequential, MinZxid: p.zxid}
	timer, err := e.conn.Read(ctx, &op.Get{Path: e.minHoldPath()}, current)
	var h handover
	if err != nil || json.Unmarshal(timer.Data, &h) != nil {
		return "", recipe.Unless(err, op.NoNode)
	}
	if h.Next == p.name() {
		return e.c.ID, nil
	}

	dir, err := e.conn.Read(ctx, &op.Exists{Path: e.dir}, current)
	if err != nil || dir.Stat == nil || dir.Stat.Mzxid > timer.Stat.Mzxid {
		return "", err
	}
	return h.To, nil
}

// waits reports whether the successor with this id is a candidate.
func (e *Election) waits(ctx context.Context, id string) (bool, error) {
	i, err := inspect(ctx, e.conn, e.c.Name, e.dir)
	if err != nil || i.foreign() != "" {
		return false, err
	}
	return slices.ContainsFunc(i.Waiters, func(c Participant) bool { return c.Owner == id }), nil
}

// Transferred reports whether Resign has found that a transfer had asked for it.
func (t *Term) Transferred() bool { return t.transferred.Load() }

// Promise returns for how long the leader may count on a confirmation of its term, if its session lives for ttl. That is no longer
// than the grace period, which was fixed by the campaign, while a lease can be lengthened later.
func (t *Term) Promise(ctx context.Context, ttl time.Duration) (time.Duration, error) {
	if ttl <= minGrace {
		return ttl, nil
	}
	n, err := t.queue.participant(ctx, op.Base(t.Path), t.Token)
	if n == nil {
		return minGrace, err
	}
	c, _ := participantOf(n.Data)
	if c.Grace == 0 { // a transfer would be forced
		return ttl, nil
	}
	return min(ttl, max(minGrace, time.Duration(c.Grace)*time.Millisecond)), nil
}
