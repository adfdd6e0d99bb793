package coord

import (
	"context"
	"maps"
	"slices"

	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/internal/protocol/support"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
)

// pipeline has the unanswered requests and the watches of an engine, across connections. It decides what to send and when,
// and what a response or a lost connection means. It has no goroutine, lock, clock or connection: the engine has those.
//
// The writes of a session are ordered. Each has a sequence number. The state machine accepts them only in this order, and
// stores each response until the client acknowledges it. The pipeline can therefore send all unanswered writes again on the next
// connection, and each takes effect at most once. Other requests are sent again only if that is harmless: reads, writes with
// an idempotency key, and requests that weren't sent yet. If the connection breaks after a write with neither number nor key
// was sent, its outcome is unknown.
//
// A refused write doesn't use up its number, and the writes sent after it are refused too. Their numbers are then assigned
// again, but only after all of them have been answered. Otherwise the state machine could accept an old write with a number
// that now belongs to a new one.
type pipeline struct {
	session bool // if true, writes without a key are ordered
	lastID  uint64

	ordered []*call // unanswered, in the order of the calls; the first `sent` of them were sent on this connection
	sent    int
	next    uint64 // number for the next new ordered request
	floor   uint64 // requests with lower numbers were decided before this connection
	refused bool   // an ordered request was refused: no others are sent until all those sent are answered

	free  [lanes][]*call   // other requests, to be sent
	bye   *call            // ends the session, after all other requests are answered; none is added after it
	calls map[uint64]*call // all requests sent on this connection and not answered, by ID

	drained   func()       // while it is set, it is called in place of sending bye
	forfeited op.SessionID // for byeFrame

	watches watchSet
	rests   rests

	// See holdback.go.
	abandoned     map[uint64]*call // left calls without a response, so the member still counts them
	lane          lane             // of the last request that was taken from free
	window        int              // maximum of sent
	stored        int              // sum of cost.answer of the ordered requests in flight
	gets, getters int              // number of their reads, and of those requests that have any
	readGuess     readGuess
	upload        upload

	room    int // maximum number of unanswered requests on this connection
	message int // maximum size of a message in bytes

	lacking support.Lacking // verbs that the member of this connection can't decode
}

// window limits the unanswered ordered requests on a connection.
var window = int(op.DefaultLimits().SeqWindow / 2)

// call is one request.
type call struct {
	id          uint64 // on this connection; 0 if not sent
	o           op.Op
	seq         uint64 // sequence number of an ordered request; 0 before it is sent
	key         string
	size        int  // of its frame
	cost        cost // zero except for the writes of a session
	ahead       int  // number of ordered requests that were unacknowledged when this one was sent
	ofRecipe    bool
	ordered     bool
	read        *op.ReadOptions // nil for a write
	maybeLogged bool            // may be in a member's log: it was sent and not refused
	resent      bool            // maybeLogged was set before its last attempt
	orphan      bool            // the caller no longer waits
	resting     bool            // in restingLane or limitedLane
	retried     bool            // its success shows that the shortage has eased
	waitsFor    *op.Error       // the last refusal by a limit that has delayed it on this connection
	refusal     *op.Error       // of an ordered request, while those sent after it are unanswered
	done        chan answer     // has a buffer of one, so that finish never blocks

	// See rate.go.
	role     recipe.Role
	wanted   context.Context // may be nil
	overRate bool            // the rate was the reason of its last refusal
}

type answer struct {
	result *op.Result
	info   op.ReadInfo
	err    error
}

func newPipeline(session bool) *pipeline {
	return &pipeline{
		session: session, next: 1, calls: map[uint64]*call{}, abandoned: map[uint64]*call{}, window: window,
		watches: watchSet{sent: map[uint64]*subscription{}, paused: map[*subscription]bool{}},
	}
}

func (p *pipeline) id() uint64 {
	p.lastID++
	return p.lastID
}

// busy reports whether there are unanswered requests or watches.
func (p *pipeline) busy() bool { return p.waiting() || p.watches.active() > 0 }

// waiting reports whether there are unanswered requests.
func (p *pipeline) waiting() bool { return len(p.ordered)+p.queued()+len(p.calls) > 0 }

// idle reports whether no response is expected on this connection.
func (p *pipeline) idle() bool { return len(p.calls) == 0 }

// writing returns the size of the unanswered writes on this connection.
func (p *pipeline) writing() (bytes int) {
	for _, c := range p.calls {
		if c.read == nil {
			bytes += c.size
		}
	}
	return bytes
}

// queued returns the number of requests in p.free.
func (p *pipeline) queued() (n int) {
	for _, calls := range p.free {
		n += len(calls)
	}
	return n
}

func (p *pipeline) enqueue(c *call) {
	l := p.laneOf(c)
	p.free[l] = append(p.free[l], c)
}

func (p *pipeline) add(c *call) {
	if p.session && c.read == nil {
		c.cost = costOf(c.o)
		c.cost.answer += storedOverhead + len(pathOf(c.o)) // an error names the path
	}
	if len(p.ordered) == 0 { // the next burst may read other nodes, and meet other limits
		p.window, p.readGuess = window, readGuess{}
	}

	c.ordered = p.session && c.read == nil && c.key == ""
	if c.ordered {
		p.ordered = append(p.ordered, c)
		return
	}

	p.waitBehindRefused(c)
	p.enqueue(c)
}

// abandon handles the end of the caller's wait for c. It returns whether c may have taken effect, or still may. An ordered
// request that was sent stays until it is answered: while it may be accepted, no other request may get its number. It is
// never sent again, so the caller may change its data. Any other write that was sent is ended at the server, so that the
// member doesn't execute it later, for example when there is a leader again.
func (p *pipeline) abandon(c *call) (unknown bool) {
	unknown = c.maybeLogged && c.read == nil && c.refusal == nil
	if i := slices.Index(p.ordered, c); i >= 0 && i < p.sent {
		c.orphan = true
		return unknown
	}
	if c.read == nil && p.calls[c.id] == c {
		p.watches.cancel(c.id)
	}
	if p.session && p.calls[c.id] == c {
		p.abandoned[c.id] = c
	}
	p.forget(c)
	if c.ordered && len(p.ordered) == 0 { // the next write isn't behind a refused one
		p.rests.ordered = rest{}
	}
	return unknown
}

// forget removes a call from the pipeline. It must not be an ordered one that was sent.
func (p *pipeline) forget(c *call) {
	delete(p.calls, c.id)
	l := p.laneOf(c)
	p.free[l] = slices.DeleteFunc(p.free[l], func(x *call) bool { return x == c })
	p.ordered = slices.DeleteFunc(p.ordered, func(x *call) bool { return x == c })
}

// take appends frames to b that may be sent now. It stops when b has at least the given number of bytes.
func (p *pipeline) take(b []byte, bytes int) []byte {
	b = p.watches.take(b, bytes, p.id, p.lacking)
	for len(b) < bytes && p.nextLane() {
		c := p.free[p.lane][0]
		p.free[p.lane] = p.free[p.lane][1:]
		b = p.send(b, c)
	}
	for p.mayTakeOrdered() && len(b) < bytes {
		b = p.sendOrdered(b, p.ordered[p.sent])
	}
	// Last, because the end of the session would fail the requests that are still open.
	if p.bye != nil && p.bye.id == 0 && !p.rests.ordered.active && !p.waiting() {
		if p.drained != nil {
			p.drained()
			return b
		}
		p.bye.id = p.id()
		p.calls[p.bye.id] = p.bye
		b = frame.Append(b, byeFrame(p.bye.id, p.forfeited))
	}
	return b
}

func (p *pipeline) sendOrdered(b []byte, c *call) []byte {
	fresh := c.seq == 0
	if fresh && c.isUnwanted() { // it has had no effect, so there is nothing to undo either
		c.finish(answer{err: interrupt("", false, context.Cause(c.wanted), nil)})
		p.ordered = slices.Delete(p.ordered, p.sent, p.sent+1)
		return b
	}
	if fresh {
		c.seq = p.next
	}
	before := len(b)
	b = p.send(b, c)
	// It couldn't be sent, and has its error. next stays, so that the numbers have no gap.
	if len(b) == before {
		p.ordered = slices.Delete(p.ordered, p.sent, p.sent+1)
		return b
	}
	if fresh {
		p.next++
	}
	c.ahead = p.sent
	p.sent++
	return b
}

// send appends the call's frame to b. If the member can't decode it, or it is too large, send answers the call with an error instead.
func (p *pipeline) send(b []byte, c *call) []byte {
	if err := p.lacking.Check(c.o); err != nil {
		c.finish(answer{err: err})
		return b
	}
	before := len(b)
	c.id = p.id()
	if c.read != nil {
		b = frame.Append(b, &frame.Read{ID: c.id, Options: *c.read, Op: c.o})
	} else {
		b = frame.Append(b, &frame.Write{ID: c.id, Seq: c.seq, Ack: p.ack(c.seq), Key: c.key, Op: c.o})
	}
	if have := len(b) - before; have > p.message {
		c.id = 0
		err := &Error{Code: op.TooLarge, Limit: int64(p.message), Have: int64(have)}
		if c.maybeLogged && c.read == nil { // an earlier connection had a higher limit, and took it
			err.Outcome = Unknown
		}
		c.finish(answer{err: err})
		return b[:before]
	}
	p.calls[c.id] = c
	p.count(c, +1)
	c.resent, c.maybeLogged = c.maybeLogged, true
	c.size = len(b) - before
	return b
}

// ack returns the lowest sequence number without a response.
func (p *pipeline) ack(seq uint64) uint64 {
	if seq == 0 || p.sent == 0 {
		return seq
	}
	return p.ordered[0].seq
}

func (c *call) finish(a answer) {
	if !c.orphan {
		c.done <- a
	}
}

// verdict is what the engine must do after a response.
type verdict uint8

const (
	fine  verdict = iota
	pause         // a request was refused, and is sent again after a pause; see backoff.go
	move          // continue on another connection: this member can't serve now, or an outcome must be determined
)

// reply handles a response.
func (p *pipeline) reply(f *frame.Reply) verdict {
	if c := p.abandoned[f.ID]; c != nil {
		delete(p.abandoned, f.ID)
		p.count(c, -1)
	}

	c := p.calls[f.ID]
	if c == nil || f.Result == nil {
		return fine // the call was abandoned, or this answers an Unwatch
	}
	delete(p.calls, f.ID)
	p.count(c, -1)
	p.upload.answered += int64(c.cost.request)

	err := f.Result.Err
	switch {
	case c.ordered:
		return p.replyOrdered(c, f)
	case c == p.bye && err != nil && (transient(err.Code) || err.Outcome == op.Unknown || behind(err.Code)):
		c.id = 0 // take sends it again; it isn't a write, and must not get into free
		p.rests.ordered.refuse(err)
		return again(err)
	case err != nil && transient(err.Code) && (err.Outcome == op.Refused || c.read != nil):
		c.id, c.maybeLogged = 0, c.maybeLogged && c.key != "" // an earlier attempt with this key may have taken effect
		p.retry(c, err)
		return again(err)
	case err != nil && err.Outcome == op.Unknown && c.key != "" && !lasting(err.Code):
		c.id = 0
		p.retry(c, err)
		return again(err) // the key makes a retry safe on this connection too
	case err != nil && c.key != "" && c.resent && err.Outcome == Decided && !decides(err):
		err.Outcome, err.Detail = Unknown, "an earlier attempt may still take effect; "+err.Detail
		err.WithCause(ErrOutcomeUnknown)
	}

	if c.retried {
		p.restOf(c).refusals = 0
	}
	c.finish(answerOf(f))
	return fine
}

func answerOf(f *frame.Reply) answer {
	a := answer{result: cloneResult(f.Result), info: f.Info}
	if a.result.Err != nil {
		a.err = a.result.Err
	}
	return a
}

func (p *pipeline) replyOrdered(c *call, f *frame.Reply) verdict {
	c.id = 0
	if c.cost.gets > 0 {
		p.readGuess.learn(f.Result)
	}

	err := f.Result.Err
	if c.crowdedOut(err) {
		p.window = min(p.window, c.ahead)
	}
	switch {
	case err != nil && err.Outcome == op.Unknown:
		return move // it is sent again with the same number
	case err != nil && err.Outcome == op.Refused:
		c.refusal, p.refused = err, true
		c.overRate = err.Code == op.RateLimited
		return p.settle()
	}
	i := slices.Index(p.ordered[:p.sent], c)
	p.ordered = slices.Delete(p.ordered, i, i+1)
	p.sent--
	p.rests.ordered.refusals = 0
	a := answerOf(f)
	if err != nil && err.Code == op.SessionExpired && c.seq < p.floor {
		// The request was executed over an earlier connection, and its result was deleted with the session.
		a.result.Err.Outcome = Unknown
	}
	c.finish(a)
	// This may have been the last response for which an earlier refusal waits.
	if p.refused {
		return p.settle()
	}
	return fine
}

// settle continues after a refusal: once all ordered requests that were sent are answered, their numbers are assigned again.
func (p *pipeline) settle() verdict {
	under := p.ordered[:p.sent]
	if slices.ContainsFunc(under, func(c *call) bool { return c.refusal == nil }) {
		return fine
	}
	if len(under) > 0 && under[0].seq < p.floor {
		// It was decided earlier, so it is sent again with the same number, but not on this connection: only detached drops the
		// abandoned requests, whose data their callers may be changing.
		return move
	}
	p.refused, p.sent = false, 0
	if len(under) == 0 {
		return fine
	}
	first := under[0].refusal
	// None of these has used up its number, so the state machine still expects the first one.
	p.next = under[0].seq
	under[0].waitsFor = byLimit(first)
	p.rejectFrom(0)
	if transient(first.Code) {
		p.rests.ordered.refuse(first)
		return again(first)
	}
	if behind(first.Code) {
		return move // only the Welcome of a new attachment has the next number
	}
	return fine
}

// rejectFrom answers the requests in ordered[from:] whose refusal is final. The others had no effect either, and get new
// numbers when they are sent.
func (p *pipeline) rejectFrom(from int) {
	keep := p.ordered[:from:from]
	for _, c := range p.ordered[from:] {
		why := c.refusal
		c.refusal = nil
		c.maybeLogged = false
		c.seq = 0
		switch {
		case why != nil && !transient(why.Code) && !behind(why.Code) && !c.crowdedOut(why):
			c.finish(answer{err: why})
		case !c.orphan:
			keep = append(keep, c)
		}
	}
	p.ordered = keep
}

// crowdedOut reports whether err may be due to the responses of earlier requests, which a retry of
// c acknowledges. err may be nil.
func (c *call) crowdedOut(err *op.Error) bool {
	return err != nil && err.Code == op.WindowFull && c.ahead > 0
}

// behind reports whether the reason for a refusal is an earlier request or the attachment, not the request itself.
func behind(c op.Code) bool { return c == op.OutOfOrder || c == op.Superseded }

// transient reports whether a request that was refused with code c can be retried unchanged.
func transient(c op.Code) bool {
	retry := errcode.Of(c).Retry
	return retry == errcode.AtOnce || retry == errcode.Later
}

// lasting reports whether c is a reason that neither a retry nor another member removes. A write with a key gets even such a
// refusal with an unknown outcome, because the member can't tell whether the key was used before.
func lasting(c op.Code) bool {
	return !transient(c) && !behind(c) && c != op.OutcomeUnknown && c != op.Internal
}

func again(err *op.Error) verdict {
	if errcode.Of(err.Code).Retry == errcode.Later {
		return pause
	}
	return move
}

// attached prepares the pipeline for a new connection. In a session, sequence numbers continue at w.NextSeq.
func (p *pipeline) attached(w *frame.Welcome) {
	p.room, p.message = int(min(max(w.Requests, 1), 1<<20)), int(min(w.Message, 1<<30))
	if !p.session {
		return
	}
	p.next, p.floor = w.NextSeq, w.NextSeq
	decided := 0 // number of requests that are sent again only to get their responses
	for decided < len(p.ordered) && p.ordered[decided].seq != 0 && p.ordered[decided].seq < w.NextSeq {
		p.ordered[decided].refusal = nil
		decided++
	}
	// The new attachment makes the state machine refuse whatever is still on its way from the old one. So the others have had
	// no effect, and never will.
	p.rejectFrom(decided)
}

// detached handles the loss of the connection, with the reason why. Requests that can't be sent again safely fail.
func (p *pipeline) detached(why error) {
	p.endRests() // the next member may have room
	for _, id := range slices.Sorted(maps.Keys(p.calls)) {
		c := p.calls[id]
		c.id = 0
		switch {
		case c.ordered, c == p.bye:
			// They stay in ordered and bye. attached finds out which writes were decided.
		case c.read != nil || c.key != "":
			p.enqueue(c)
		default:
			c.finish(answer{err: interrupt("", true, why, nil)})
		}
	}
	clear(p.calls)
	clear(p.abandoned)
	p.stored, p.upload = 0, upload{}
	p.gets, p.getters = 0, 0
	p.sent, p.refused = 0, false
	// Their numbers are safe to reuse, because the next Welcome says where to continue.
	p.ordered = slices.DeleteFunc(p.ordered, func(c *call) bool { return c.orphan })
	p.watches.detached()

	for _, c := range slices.Concat(p.ordered, slices.Concat(p.free[:]...)) {
		c.waitsFor = nil
	}
}

// end fails all requests and watches: the client or session has ended, or the endpoints belong to another cluster.
func (p *pipeline) end(why error) {
	p.endRests()
	all := slices.Concat(p.ordered, slices.Concat(p.free[:]...))
	for _, id := range slices.Sorted(maps.Keys(p.calls)) {
		if c := p.calls[id]; !c.ordered && c != p.bye {
			all = append(all, c)
		}
	}
	for _, c := range all {
		c.finish(answer{err: interrupt("", c.maybeLogged && c.read == nil, why, nil)})
	}
	p.watches.end(why)
	last, forfeited := p.lastID, p.forfeited
	*p = *newPipeline(p.session)
	p.forfeited = forfeited // for the farewell
	// A connection may be in use, and IDs must not repeat on it.
	p.lastID = last
}

// cloneResult returns a copy of r whose data doesn't share memory with the received message.
func cloneResult(r *op.Result) *op.Result {
	c := *r
	cloneBytes(&c)
	for i := range c.Results {
		cloneBytes(&c.Results[i])
	}
	return &c
}

func cloneBytes(r *op.Result) {
	r.Data = slices.Clone(r.Data)
	for i := range r.Nodes {
		r.Nodes[i].Data = slices.Clone(r.Nodes[i].Data)
	}
}
