package lock

import (
	"cmp"
	"context"
	crand "crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Candidacy describes a candidate of an election.
type Candidacy struct {
	Name string // name of the election: one path segment below /elections, or the path of a directory, which begins with a slash
	CandidateOptions
	Grace   time.Duration // time that the candidate gets to resign after a transfer; at least minGrace
	Waiting func(ahead int)
	Retry   *time.Duration // only for the Go client; see election.RetryAfter
	Rand    io.Reader      // default: crypto/rand.Reader
}

// CandidateOptions are what clients can choose for a candidate, like Options for a lock.
type CandidateOptions struct {
	ID       string `json:"candidate" max:"512" doc:"name of the candidate, for people and for transfers (default: the session's ID)"`
	Value    string `json:"value" max:"4096" doc:"text that the leader publishes, such as its address"`
	Priority int    `json:"priority" min:"-1000000" max:"1000000" doc:"the candidate with the highest priority becomes the next leader; a higher priority doesn't replace a leader"`

	Scheme string `json:"scheme" max:"32" enum:"curator-latch,curator-mutex,kazoo" doc:"share the election with a ZooKeeper library: curator-latch (LeaderLatch), curator-mutex (LeaderSelector) or kazoo"`
}

// Election is an election with one candidate.
type Election struct {
	waitQueue
	c    Candidacy
	rand io.Reader
}

const maxPriority = 1_000_000

// NewElection returns an election without starting the candidacy. The error is bad_path, bad_request or too_large.
func NewElection(conn recipe.Conn, c Candidacy) (*Election, error) {
	dir, err := recipe.Dir(recipe.ElectionsDir, c.Name)
	if err == nil {
		err = cmp.Or(c.checkScheme(), checkTexts(c.CandidateOptions))
	}
	if err == nil && (c.Priority < -maxPriority || c.Priority > maxPriority) {
		err = op.Errorf(op.BadRequest, "the priority must be from -%[2]d to %[2]d, not %[1]d", c.Priority, maxPriority)
	}
	if err != nil {
		return nil, err
	}
	c.ID = cmp.Or(c.ID, conn.Session().String())
	e := &Election{c: c, rand: c.Rand}
	if e.rand == nil {
		e.rand = crand.Reader
	}
	e.waitQueue = waitQueue{conn: conn, dir: dir, data: e.nodeData(0), stays: needsDirectory(c.Scheme)}
	return e, nil
}

func (e *Election) nodeData(arrived op.Zxid) []byte {
	return encode(participantData{
		Owner: e.c.ID, Metadata: e.c.Value, Priority: e.c.Priority, Arrived: arrived,
		Grace: max(e.c.Grace, minGrace).Milliseconds(), Scheme: e.c.Scheme,
	})
}

// Term is the time for which a candidate is the leader, until it resigns or loses the leadership.
type Term struct {
	Name  string
	Token op.Zxid // the fencing token: the zxid at which the term started
	Path  string  // of the leader's node
	ID    string

	queue       waitQueue
	record      string
	transferred atomic.Bool
}

// leading is the data of an election's directory.
type leading struct {
	ID      string       `json:"id"`
	Value   string       `json:"value,omitempty"`
	Node    string       `json:"node"`
	Session op.SessionID `json:"session"`
}

// Campaign makes the session a candidate, and returns when it is the leader. When ctx ends, Campaign withdraws the
// candidate before it returns, and the error is a *HeldError. If another client removes the candidate, as Transfer
// does, the candidate enters the wait queue again at its end.
//
// Other errors are *op.Error: lock_held if this session is already the leader with this id; mixed_dialect if the
// election has candidates of another client library, and these are incompatible or the candidate has a priority;
// session_expired.
func (e *Election) Campaign(ctx context.Context) (*Term, error) {
	t, err := e.campaign(ctx)
	if e.conn.Context().Err() != nil {
		return nil, e.lost(cmp.Or(err, context.Canceled))
	}
	return t, err
}

func (e *Election) campaign(ctx context.Context) (*Term, error) {
	e = &Election{e.forCall(ctx), e.c, e.rand}
	if err := ctx.Err(); errors.Is(err, context.Canceled) {
		return nil, e.heldError(err)
	}
	p, err := e.enterQueue(ctx, nil)
	if err != nil {
		return nil, err
	}
	var t *Term
	if t, err = e.win(ctx, &p); err == nil {
		return t, nil
	}
	stuck := e.leave(p)
	if ctx.Err() != nil {
		err = e.heldError(ctx.Err())
	}
	if stuck != nil {
		err = fmt.Errorf("%w; the candidate couldn't be withdrawn: %w", err, stuck)
	}
	return nil, err
}

// enterQueue enters the wait queue. With leave, it leaves the old position in the same transaction, and keeps its time of arrival.
func (e *Election) enterQueue(ctx context.Context, leave *queuePosition) (*queuePosition, error) {
	id, err := newID(e.rand)
	if err != nil {
		return nil, err
	}
	var before []op.Op
	var arrived op.Zxid
	if leave != nil {
		before, arrived = e.leaving(leave), leave.arrival()
	}
	id = ranked(id, e.c.Priority, arrived)
	scheme, prefix := cmp.Or(e.c.Scheme, curatorLatch), curatorName(id, "latch-")
	if scheme != curatorLatch {
		prefix, _ = Exclusive.prefix(scheme, id, 0)
	}
	queue := e.waitQueue
	queue.data = e.nodeData(arrived)
	p, err := queue.enter(ctx, prefix, nil, before...)
	if err != nil {
		return nil, err
	}
	if other := incompatibleNode(p, scheme); other != "" {
		return nil, errors.Join(mixedError(e.dir, other), e.leave(p))
	}
	p.arrived = arrived
	return p, nil
}

// arrival returns the zxid since which a candidate has waited.
func (p *queuePosition) arrival() op.Zxid { return cmp.Or(p.arrived, p.token) }

// win waits until the candidate is the first one, and starts the term. p changes when the candidate enters the wait
// queue again.
func (e *Election) win(ctx context.Context, p **queuePosition) (*Term, error) {
	if err := e.refuseReentrance(ctx, *p); err != nil {
		return nil, err
	}
	ctx, end := e.during(ctx)
	defer end()
	for {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		var t *Term
		var err error
		if (*p).rank.Position == 0 {
			t, err = e.lead(ctx, p)
		} else {
			err = e.waitForPredecessor(ctx, *p)
		}
		if errors.Is(err, &op.Error{Code: op.NotHolder}) {
			*p, err = e.back(ctx, *p)
		}
		if t != nil || err != nil {
			return t, err
		}
	}
}

// back enters the wait queue again, after another client has removed the candidate.
func (e *Election) back(ctx context.Context, p *queuePosition) (*queuePosition, error) {
	q, err := e.enterQueue(ctx, nil)
	if err != nil {
		return p, err
	}
	return q, nil
}

func (e *Election) refuseReentrance(ctx context.Context, p *queuePosition) error {
	if p.rank.Position == 0 {
		return nil
	}
	mine, err := e.mine(ctx, p.rank.First)
	if err == nil && mine {
		var resigning *op.Stat
		resigning, _, err = e.resigning(ctx, p)
		mine = resigning == nil // otherwise the candidate has lost its term, and may campaign again
	}
	if err == nil && mine {
		mine, err = e.stillHolds(ctx, p.rank.First, func() (bool, error) {
			leader, err := LeaderOf(ctx, e.conn, e.c.Name)
			return leader.Token != 0 && leader.node == p.rank.First, err
		})
	}
	if err == nil && mine {
		err = &op.Error{
			Code: op.LockHeld, Outcome: op.Decided, Path: e.dir,
			Detail: fmt.Sprintf("this session is already the leader as %q", e.c.ID),
		}
	}
	return err
}

// waitForPredecessor waits until the candidate before p has left, or was asked to resign.
func (e *Election) waitForPredecessor(ctx context.Context, p *queuePosition) error {
	if ahead := int(p.rank.Position); e.c.Waiting != nil && ahead != p.reported {
		p.reported = ahead
		e.c.Waiting(ahead)
	}
	if p.rank.Position == 1 {
		if waited, err := e.awaitHandover(ctx, p); waited || err != nil {
			return err
		}
	}
	return e.await(ctx, p, watch.Filter{Path: op.Join(e.dir, p.rank.Predecessor), Types: watch.TypesOf(op.Deleted, op.Changed)})
}

// lead starts the term. If another candidate should lead first, it moves p to the end instead and returns nil.
func (e *Election) lead(ctx context.Context, p **queuePosition) (*Term, error) {
	yield, err := e.mustYield(ctx, *p)
	if err != nil {
		return nil, err
	}
	if yield {
		q, err := e.enterQueue(ctx, *p)
		if err == nil {
			*p = q
		}
		return nil, err
	}
	return e.takeTerm(ctx, *p)
}

// mustYield reports whether a candidate behind p, which is the first one, should lead instead.
func (e *Election) mustYield(ctx context.Context, p *queuePosition) (bool, error) {
	if p.rank.Len == 1 || namingScheme(p.name()) != curatorLatch {
		return false, nil
	}

	next, err := e.successor(ctx, p)
	if err != nil || next == e.c.ID {
		return false, err
	}
	if next != "" {
		if waits, err := e.waits(ctx, next); waits || err != nil {
			return waits, err
		}
	}
	return e.outranked(ctx, p)
}

// takeTerm starts a term and records it, in one transaction that checks that the candidate is the first one.
func (e *Election) takeTerm(ctx context.Context, p *queuePosition) (*Term, error) {
	session := e.conn.Session()
	res, err := e.do(&op.Txn{Then: []op.Op{
		// Recognised by fsm/accepted.go and access/finish.go.
		&op.Lead{Dir: e.dir, Node: p.name(), Data: encode(leading{e.c.ID, e.c.Value, p.name(), session})},
		e.recordOp(encode(historyRecord{Owner: e.c.ID, Session: session})),
	}})
	if errors.Is(err, &op.Error{Code: op.NotHolder}) {
		return nil, e.waitQueue.refresh(ctx, p) // returns an error if the node is deleted
	}
	if err != nil {
		return nil, err
	}
	e.tidy(res.Results[1].Path)
	return &Term{
		Name: e.c.Name, Token: res.Zxid, Path: p.path, ID: e.c.ID, queue: e.waitQueue, record: res.Results[1].Path,
	}, nil
}

// outranked reports whether a candidate behind p has a higher priority, or has the same one and arrived earlier. Only the first
// candidate calls it, and then moves to the end. This repeats until the best one is the first.
func (e *Election) outranked(ctx context.Context, p *queuePosition) (bool, error) {
	res, err := e.conn.Read(ctx, &op.Children{Path: e.dir, After: curatorPrefix, Limit: 1, WithData: true}, linearizable)
	if err != nil {
		return false, err
	}
	if len(res.Nodes) == 1 && strings.HasPrefix(op.Base(res.Nodes[0].Path), curatorPrefix+rankedMark) {
		highest, _ := participantOf(res.Nodes[0].Data)
		return e.yieldsTo(p, highest.Priority, highest.Arrived), nil
	}
	i, err := inspect(ctx, e.conn, e.c.Name, e.dir) // not all names contain the priority
	if err != nil {
		return false, err
	}
	if other := i.foreign(); other != "" {
		if e.c.Priority != 0 {
			return false, noPriorities(e.dir, other)
		}
		return false, nil
	}
	return slices.ContainsFunc(i.Waiters, func(c Participant) bool { return e.yieldsTo(p, c.Priority, c.arrived) }), nil
}

// yieldsTo reports whether a candidate behind p should lead first. If that one has never moved, it has arrived later.
func (e *Election) yieldsTo(p *queuePosition, priority int, arrived op.Zxid) bool {
	if priority != e.c.Priority {
		return priority > e.c.Priority
	}
	return arrived != 0 && arrived < p.arrival()
}

// rankedMark begins the ids of candidates whose names sort by priority: the highest priority first, and all of them
// after other ids. The first name therefore tells whether a candidate has a higher priority, however many there are.
const rankedMark = "ffffffff"

// ranked adds a priority to an id. Within a priority, the candidates that have moved come first, in the order of their arrival.
// The result is still a UUID (RFC 9562, version 8): 60 bits of it are random, or are those of arrived.
func ranked(id string, priority int, arrived op.Zxid) string {
	order, rest := fmt.Sprintf("%07x", maxPriority-priority), "b"+id[17:]
	if arrived != 0 {
		rest = fmt.Sprintf("8%015x", uint64(arrived)&(1<<60-1))
	}
	return rankedMark + order[:4] + "8" + order[4:] + rest
}

// foreign returns the name of a candidate from another client library, which has no priorities, or "".
func (i *Info) foreign() string {
	for _, c := range i.Waiters {
		if c.foreign || namingScheme(op.Base(c.Path)) != curatorLatch {
			return op.Base(c.Path)
		}
	}
	return ""
}

// noPriorities returns the error for a priority or transfer in an election where candidates must keep their order of
// arrival.
func noPriorities(dir, other string) error {
	return &op.Error{
		Code: op.MixedDialect, Outcome: op.Decided, Path: dir,
		Detail: fmt.Sprintf("%s has the candidate %q of another client library, which supports neither priorities nor transfers", dir, other),
	}
}

func (e *Election) heldError(cause error) error {
	ctx, cancel := e.aside()
	defer cancel()

	err := &HeldError{Err: &op.Error{Code: op.LockHeld, Outcome: op.Decided, Path: e.dir}, Cause: cause}
	if i, lookErr := lookAt(ctx, e.conn, e.c.Name, inspectFirst); lookErr == nil {
		err.Info = &i.Info
		for n := range i.Holders {
			i.Holders[n].Token = i.Leader.Token // the fencing token is that of the term
		}
	}
	err.Err.Detail = err.Info.heldBy(e.dir) + "; gave up waiting: " + waitEnded(cause)
	return err
}

// waitEnded describes the end of a context.
func waitEnded(cause error) string {
	switch {
	case errors.Is(cause, context.DeadlineExceeded):
		return "the time to wait was over"
	case errors.Is(cause, context.Canceled):
		return "the wait was cancelled"
	}
	return cause.Error()
}

// Resign ends the term and withdraws the candidate. If the term was already lost, the error is not_holder or
// session_expired. After ErrHandover, it lets the successor begin.
func (t *Term) Resign(ctx context.Context) error {
	queue := t.queue.forCall(ctx)
	end := historyRecord{Token: t.Token, Owner: t.ID, Session: t.queue.conn.Session(), Ended: Released}
	err := queue.release(&op.Txn{Then: ending(deleteExact(t.Path, t.Token), t.record, end)}, t.Path)
	if errors.Is(err, &op.Error{Code: op.BadVersion}) { // a transfer has changed the node
		t.transferred.Store(true)
		ctx, cancel := queue.aside()
		defer cancel()
		h, _ := queue.handoverOf(ctx, t.Token) // without it, only the history lacks a name
		end.Ended, end.By = Broken, h.By
		end.Orderly = true
		err = queue.release(&op.Txn{Then: ending(deleteParticipant(t.Path), t.record, end)}, t.Path)
	}
	if errors.Is(err, &op.Error{Code: op.NoNode}) {
		err = Explained(t.queue.notHeld(t.Token, t.record, linearizable))
	}
	return t.queue.lost(err)
}

// Lost waits until the leader must stop and returns the reason, like Grant.Lost. If the error matches ErrHandover, the successor
// waits for Resign.
func (t *Term) Lost(ctx context.Context) error {
	return t.queue.waitUntilLost(ctx, &queuePosition{path: t.Path, zxid: t.Token, leads: true}, t.Token, t.record)
}

// Over is like Lost, but goes on waiting during a handover.
func (t *Term) Over(ctx context.Context) error {
	return t.queue.waitUntilLost(ctx, &queuePosition{path: t.Path, zxid: t.Token}, t.Token, t.record)
}

// InTerm returns the term in which the session leads an election. Token 0 means any term. The error is not_holder. If it matches
// ErrHandover, the term is returned too, for Resign.
func InTerm(ctx context.Context, c recipe.Conn, name string, token op.Zxid) (*Term, error) {
	l, err := LeaderOf(ctx, c, name)
	if err != nil {
		return nil, err
	}
	never := &op.Error{Code: op.NotHolder, Outcome: op.Decided, Detail: fmt.Sprintf("%s doesn't lead %s", c.Session(), name)}
	switch {
	case l.Token == 0 || l.Session != c.Session():
		return nil, never
	case token != 0 && token != l.Token:
		never.Detail = "the session leads " + name + " in another term"
		return nil, never
	}
	dir, _ := recipe.Dir(recipe.ElectionsDir, name)
	t := &Term{Name: name, Token: l.Token, Path: op.Join(dir, l.node), ID: l.ID, queue: waitQueue{conn: c, dir: dir}}
	if t.record, err = recordOf(ctx, c, dir, l.Token); err != nil {
		return nil, err
	}

	p := &queuePosition{path: t.Path}
	switch gone, changed, err := t.queue.readLoss(ctx, p, t.Token); {
	case gone || err != nil:
		return nil, cmp.Or(err, error(never))
	case changed:
		return t, Explained(t.queue.askedToResign(t.Token, p.zxid))
	}
	return t, nil
}

// ElectionInfo is the state of an election. The leader, if there is one, is the only entry in Holders. Waiters has the
// other candidates in order.
type ElectionInfo struct {
	Info
	Leader Leader
}

// Resigning reports whether a transfer has asked the leader to resign.
func (i *ElectionInfo) Resigning() bool {
	return len(i.Holders) > 0 && i.Holders[0].mzxid > i.Leader.Token
}

// Successor returns the id of the candidate that a transfer has named, while the leader is
// resigning. It is "" otherwise, and after the grace period.
func (i *ElectionInfo) Successor() string {
	var h handover
	if !i.Resigning() || json.Unmarshal(i.minHoldData, &h) != nil || h.Token != i.Leader.Token {
		return ""
	}
	return h.To
}

// InspectElection reads the leader, the candidates and the recent leaders. The error is no_lock if the election has
// neither candidates nor a history.
func InspectElection(ctx context.Context, r recipe.Reader, name string) (*ElectionInfo, error) {
	return lookAt(ctx, r, name, inspect)
}

func lookAt(
	ctx context.Context, r recipe.Reader, name string, look func(context.Context, recipe.Reader, string, string) (*Info, error),
) (*ElectionInfo, error) {
	l, err := LeaderOf(ctx, r, name)
	if err != nil {
		return nil, err
	}
	dir, _ := recipe.Dir(recipe.ElectionsDir, name)
	i, err := look(ctx, r, nameOf(recipe.ElectionsDir, dir), dir)
	if err != nil {
		return nil, err
	}
	i.closeTerm(l)
	i.MinHoldOf = 0 // that node is the timer of a handover
	if l.Token != 0 && len(i.Waiters) > 0 {
		i.Waiters[0].Since = l.Since
		i.Holders, i.Waiters = i.Waiters[:1:1], i.Waiters[1:]
	}
	return &ElectionInfo{*i, l}, nil
}

// closeTerm removes the current term from the history. Its token isn't that of a participant, so it looks expired.
func (i *Info) closeTerm(l Leader) {
	i.History = slices.DeleteFunc(i.History, func(t PastHolder) bool { return t.Token == l.Token && t.Until == 0 })
}
