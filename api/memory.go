package api

import (
	"errors"
	"io"
	"net/http"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/op"
)

// footprint is what a request has taken of the member's memory. In this order, it may take:
//
//  1. The bytes of its body (meteredBody), and then a place among the requests (count). A held
//     instance gives both back before it waits (releaseRequest).
//  2. One of its account's connections (takeSlot), and a place among the waiting requests (takePoll).
//  3. Room for a response that it can't drop. A receive gives that back before a long wait.
//  4. A turn to build a large response (weigh). It gives that back before it waits or writes.
//  5. The bytes of the response (countAnswer), and the state that it has read (hold).
//
// The function that calls takePoll or takes 5 gives that back, and releaseAll gives back the rest.
type footprint struct {
	owner       *call          // embeds the footprint; its client must not change while anything is taken
	held        int64          // bytes in the pool Bodies
	counted     *frontend.Pool // has the request's place; may be nil
	slot        access.Slot    // at most one for a request
	room        *frontend.Room // at most one for a request; nil for a small response
	answerBytes int64          // bytes in the pool Answers
	overBudget  error          // why countAnswer has failed; the request ends with it
	weight      int            // nodes read for the response; it never falls
	building    bool           // has a turn, which implies a weight of at least ManyEvents
	onlySmall   bool           // within buildSmall, where no turn is taken
	reserved    bool           // the response may be dropped; never for a receive, even with a room
	shed        atomic.Bool    // the member needs the held state; only this is set by other goroutines
}

func (m *footprint) releaseAll() {
	m.room.Release()
	m.endBuild()
	m.releaseRequest()
	m.owner.s.guard.Disconnect(m.slot)
}

// releaseRequest frees the body and the request's place. It may be called more than once.
func (m *footprint) releaseRequest() {
	c := m.owner
	if m.counted != nil {
		m.counted.Give(c.who.Client, 1)
	}
	c.s.frontend.Bodies.Give(c.who.Client, m.held)
	m.counted, m.held = nil, 0
	c.body = nil
}

// meteredBody counts the bytes of a body that have arrived, not the announced length. Otherwise, a client could use up the memory
// budget by announcing much and sending little.
type meteredBody struct {
	m *footprint
	r io.Reader
}

func (b meteredBody) Read(p []byte) (int, error) {
	n, err := b.r.Read(p)
	if b.m.owner.hasFreeBody() {
		return n, err
	}
	if full := b.m.owner.s.frontend.Bodies.Take(b.m.owner.who.Client, int64(n)); full != nil {
		return 0, full
	}
	b.m.held += int64(n)
	if b.m.held >= frontend.LargeAnswer { // a body with keep-alives is smaller
		memory.Admit()
	}
	return n, err
}

func (m *footprint) count() (err error) {
	m.counted, err = m.owner.takeOne(m.owner.s.frontend.Requests)
	return err
}

// takePoll counts a request that waits, with its URL and header, until give is called.
func (c *call) takePoll() (give func(), err error) {
	polls, client := c.s.frontend.Polls, c.who.Client
	size := len(c.r.RequestURI) + c.headerSize()
	if err := polls.TakeWith(client, size); err != nil {
		return nil, c.closeAfter(err)
	}
	return func() { polls.GiveWith(client, size) }, nil
}

// takeSlot counts a request that waits or holds as a connection of its account; see Guard.Connect.
// It comes before the request opens a lease, so that a refusal costs no write.
func (c *call) takeSlot(wait time.Duration, resumes bool) (err error) {
	if wait == 0 {
		return nil
	}
	c.slot, err = c.s.guard.Connect(&c.who, resumes)
	return c.closeAfter(err)
}

// closeAfter returns refusal, and ends the connection unless that is nil. Idle connections of refused
// clients would fill the room that is kept for probes, keep-alives and the operator.
func (c *call) closeAfter(refusal error) error {
	if refusal != nil && c.r.ProtoMajor == 1 { // a connection of HTTP/2 has other requests too
		c.setHeader("Connection", "close")
	}
	return refusal
}

// reserve waits for room for a response of about n bytes. It is for a call that can't simply drop
// its response, or that waits for something else while it has parts of it.
func (m *footprint) reserve(n int) error {
	m.reserved = true
	m.room = m.owner.s.frontend.Reserve(m.owner.who.Client, n)
	if m.room.Granted() {
		return nil
	}

	wait := func(*call) error { return m.room.Await(m.owner.r.Context(), m.owner.s.limits.WriteTimeout) }
	if m.owner.route.has(lasts) { // the caller is followed already
		return wait(m.owner)
	}
	return m.owner.serveWhileAdmitted(wait)
}

// A response counts in the budget only when it is complete, and takes several times its size until then. So only a few large ones
// are built at a time. A request waits for its turn once it has read much, and a small one never waits.

// maxBuilds is at least two, so that one very long build doesn't stop all others. That is why builds don't use Frontend.CatchUp,
// whose watches would wait too.
func maxBuilds() int { return max(2, runtime.GOMAXPROCS(0)/2) }

// weigh adds nodes to what the call has read for its response. With many, it waits for its turn to build, which it keeps until
// endBuild. The call must not wait for anything else meanwhile.
func (m *footprint) weigh(nodes int) error {
	m.weight += nodes
	if m.building || m.weight < frontend.ManyEvents {
		return nil
	}
	if m.onlySmall {
		return errNotSmall
	}

	select {
	case m.owner.s.builds <- struct{}{}:
		m.building = true
		memory.Admit()
		return nil
	case <-m.owner.r.Context().Done():
		return handler.ReadError(m.owner.r.Context().Err())
	}
}

var errNotSmall = errors.New("the response isn't small")

// buildSmall calls build, but stops it with errNotSmall before it would need a turn. The size of a
// subtree can't tell that beforehand, because many responses show little of theirs.
func (m *footprint) buildSmall(v *fsm.View, build func(*fsm.View) (*sharedBody, error)) (*sharedBody, error) {
	m.onlySmall = true
	b, err := build(v)
	m.onlySmall = false

	if m.weight >= frontend.ManyEvents { // build may have replaced the error
		return nil, errNotSmall
	}
	return b, err
}

// weighData is weigh for the values of a result, which take memory only once they are encoded.
func (m *footprint) weighData(res *op.Result) error {
	bytes := len(res.Data)
	for i := range res.Nodes {
		bytes += len(res.Nodes[i].Data)
	}
	return m.weigh(frontend.AsNodes(bytes))
}

// endBuild gives up the call's turn, if it has one.
func (m *footprint) endBuild() {
	if m.building {
		m.building = false
		<-m.owner.s.builds
	}
}

// countAnswer counts a complete response. The error says why it can't be sent.
func (m *footprint) countAnswer(n int) (taken int64, err error) {
	if m.reserved || m.room != nil {
		if taken, ok := m.owner.s.frontend.Overdraw(m.owner.who.Client, m.room, n); ok {
			m.answerBytes += taken
			return taken, nil
		}
	}

	taken, err = m.takeAnswer(n)
	switch {
	case err == nil || m.owner.r.Method == http.MethodGet:
		return taken, err
	case m.reserved:
		return 0, frontend.ErrDropped
	}
	return 0, nil // the write is done, and its response has only its request or its own item
}

// takeAnswer is Frontend.TakeAnswer for a call that takes several times, as one that reads an old state does. If the sum exceeds
// what a client alone may have, a retry wouldn't help.
func (m *footprint) takeAnswer(n int) (taken int64, err error) {
	most := m.owner.s.frontend.Answers.Alone()
	if need := m.answerBytes + m.owner.s.frontend.AnswerCost(n); need > most {
		e := op.Errorf(op.TooLarge, "so many nodes have changed since then that this needs more than max-answer-memory allows (%d bytes); "+
			"name a smaller subtree or a later time, or raise that option", most)
		e.Limit, e.Have = most, need
		return 0, e
	}
	taken, err = m.owner.s.frontend.TakeAnswer(m.owner.who.Client, n)
	m.answerBytes += taken
	return taken, err
}

// giveAnswer returns what takeAnswer has taken.
func (m *footprint) giveAnswer(taken int64) {
	m.answerBytes -= taken
	m.owner.s.frontend.Answers.Give(m.owner.who.Client, taken)
}

var errShed = op.Errorf(op.Overloaded, "this member has ended the response to free the memory of the snapshot that it was reading")

// hold counts at most that many bytes of the current state as kept for this call, until release is called. If the member needs
// them, the writes of the call fail.
func (m *footprint) hold(most int64) (release func()) {
	return m.owner.s.frontend.Hold(m.owner.who.Client, most, func() {
		m.shed.Store(true)
		http.NewResponseController(m.owner.w).SetWriteDeadline(time.Unix(1, 0)) // ends a write that waits
	})
}
