package ws

import (
	"errors"
	"slices"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Two rules keep a session alive while its client downloads for longer than the session's timeout:
//
//   - The reader leaves slow writes to the senders, so that it goes on reading pings.
//   - On a congested connection, large output waits in a backlog, and all other output overtakes it.
//
// A JSON connection never counts as congested, because its client may rely on the order: a
// postponed read would be older than an event before it, or else see a write that was sent after
// it. The Go client's parallel calls have no order.

const (
	// bulkBytes is the size of a message that the reader doesn't write, and after which a message
	// of a watch gets no further transaction.
	bulkBytes = 256 << 10
	// slowWrite is the duration from which a write has probably waited for the link. A ping behind
	// a full pipeline waits for a thousand faster ones at most.
	slowWrite = 2 * time.Millisecond
	// congestedAfter is the time in slow writes, without a break in the output, from which a
	// connection is congested.
	congestedAfter = 250 * time.Millisecond

	// smallBytes is the size up to which output overtakes. A full pipeline of it has 2 MiB.
	smallBytes = 2 << 10
	nodeBytes  = 64 // approximate size of a node in a response, without its path and data
	probeNodes = smallBytes/nodeBytes + 1
)

// errHandOver interrupts the reader's sending. One of the senders continues with the same batch.
var errHandOver = errors.New("the write may take too long for the reader")

// postponed is an entry of the backlog, which has each request and watch at most once.
type postponed struct {
	answer *request
	watch  *subscription // if answer is nil
}

// mustHandOver reports whether the sender is the reader, and must not write that many bytes.
func (c *conn) mustHandOver(bytes int) bool {
	if !c.out.byReader || bytes <= smallBytes {
		return false
	}
	return bytes >= bulkBytes || c.s.uptime() < c.out.slowUntil
}

// wrote records the duration of a write.
func (c *conn) wrote(began time.Duration) {
	now := c.s.uptime()
	took := now - began
	if took < slowWrite {
		return
	}

	c.out.slowUntil = now + took // the reader gets as much time as it may have lost
	if _, mayReorder := c.codec.(binCodec); mayReorder {
		c.out.waited += took
	}
}

func (b *batch) isCongested() bool { return b.waited >= congestedAfter }

// newsFirst keeps a pong from reaching a holder long before the news of an earlier loss. The small
// responses of one queue can take seconds, and would otherwise come between the two.
func (c *conn) newsFirst(q *queue) error {
	if len(q.losses) > 0 { // these must follow the responses, among which their grant may be
		isPong := func(r *request) bool { _, is := r.frame.(*frame.Pong); return is }
		pongs := slices.DeleteFunc(slices.Clone(q.answers), func(r *request) bool { return !isPong(r) })
		q.answers = append(slices.DeleteFunc(q.answers, isPong), pongs...)
	}
	if !c.out.isCongested() {
		return nil
	}

	// A second turn in this queue does no harm.
	for _, w := range q.ready {
		if w.ofHolder() && !w.postponed {
			if err := c.deliver(w); err != nil {
				return err
			}
		}
	}
	return nil
}

// postponeAnswer moves r to the backlog if it belongs there, and reports whether it has.
func (c *conn) postponeAnswer(r *request) bool {
	if !c.out.isCongested() {
		return false
	}
	if !c.isBulk(r) {
		if _, ok := r.frame.(*frame.Read); ok {
			c.refresh(r) // see newsFirst
		}
		return false
	}

	c.out.backlog = append(c.out.backlog, postponed{answer: r})
	c.out.postponed++

	if r.op != nil {
		c.lighten(r)
	}
	return true
}

func (c *conn) isBulk(r *request) bool {
	if r.err != nil {
		return false
	}

	switch f := r.frame.(type) {
	case *frame.Read:
		return c.readsMuch(r.view, f.Op)
	case *frame.Write: // the limit session_results bounds the responses to sequence numbers
		return f.Seq == 0 && r.res != nil && readBytes(r.res) > smallBytes
	case *frame.Bye: // the client may stop reading at this response
		return true
	}
	return false
}

// lighten makes a short request count with its own size instead of that of its whole message.
// Otherwise a few postponed requests would reach maxHeldBytes, which stops the reader.
func (c *conn) lighten(r *request) {
	size := int64(len(op.AppendOp(nil, r.op)))
	if size > smallBytes {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	size = weight(r.frame, size)
	c.requests.held += size - r.bytes
	r.bytes = size
	c.room.Signal()

	if _, ok := r.frame.(*frame.Read); ok { // the data of a write refers to the message
		r.leaveMessage()
	}
}

// deliverOrPostpone sends the next message of a watch, or moves the watch to the backlog.
func (c *conn) deliverOrPostpone(w *subscription) error {
	switch {
	case w.postponed:
	case c.out.isCongested() && c.coversMuch(w):
		w.postponed = true
		if w.state != nil {
			c.out.backlog = append(c.out.backlog, postponed{watch: w})
		} else {
			c.out.woken = append(c.out.woken, postponed{watch: w})
		}
	default:
		return c.deliver(w)
	}
	return nil
}

// coversMuch reports whether a watch sends data, and its nodes have much. It doesn't look at the
// events, because they would then have to be kept for each watch in the backlog.
func (c *conn) coversMuch(w *subscription) bool {
	v := w.state
	if v == nil && w.data {
		v, _, _, _ = c.s.backend.ViewNow(op.ReadOptions{Level: op.Eventual})
	}

	switch {
	case v == nil || w.stream == nil:
		return false
	case w.filter.Scope == watch.Exact:
		return c.readsMuch(v, &op.Get{Path: w.filter.Path})
	case w.filter.Scope == watch.Children:
		return c.readsMuch(v, &op.Subtree{Path: w.filter.Path, Depth: 1})
	}
	return c.readsMuch(v, &op.Subtree{Path: w.filter.Path})
}

// readsMuch reports whether the result of o is large. It reads only the beginning of a listing.
func (c *conn) readsMuch(v *fsm.View, o op.Op) bool {
	var limit *int32
	switch x := o.(type) {
	case *op.Children:
		first := *x
		o, limit = &first, &first.Limit
	case *op.Subtree:
		first := *x
		o, limit = &first, &first.Limit
	}
	if limit != nil && (*limit <= 0 || *limit > probeNodes) {
		*limit = probeNodes
	}

	res := v.Read(o, c.who().Auth)
	return readBytes(&res) > smallBytes
}

// readBytes returns the approximate size of the data and nodes in a result.
func readBytes(res *op.Result) int {
	n := len(res.Data)
	for i := range res.Nodes {
		n += nodeBytes + len(res.Nodes[i].Path) + len(res.Nodes[i].Data)
	}
	for i := range res.Results {
		n += readBytes(&res.Results[i])
	}
	return n
}

// sendBacklog sends one message from the backlog. At the end of the connection, it sends all
// responses, and no events.
func (c *conn) sendBacklog(last bool) error {
	c.out.wokenFirst = !c.out.wokenFirst
	for flushes := c.out.flushes; c.out.hasBacklog() && (last || c.out.flushes == flushes); {
		next := c.out.nextPostponed()

		var err error
		if next.answer != nil {
			c.out.postponed--
			c.out.heldFor--
			c.refresh(next.answer)
			err = c.answer(next.answer)
		} else if !last {
			next.watch.postponed = false
			err = c.deliver(next.watch)
		}
		if err != nil {
			return err
		}
	}

	return c.flush()
}

func (b *batch) hasBacklog() bool { return len(b.backlog)+len(b.woken) > 0 }

// nextPostponed takes an entry of the backlog. Events get every other message, so that a short one
// doesn't wait for a whole download, and a busy watch doesn't stop that.
func (b *batch) nextPostponed() postponed {
	from := &b.backlog
	if len(b.woken) > 0 && (b.wokenFirst || len(b.backlog) == 0) {
		from = &b.woken
	}

	next := (*from)[0]
	(*from)[0] = postponed{}
	*from = (*from)[1:]
	return next
}

// refresh gives a read a state that is at least as new as the messages that have overtaken it.
// Otherwise a client that applies messages as they arrive would keep an old value.
func (c *conn) refresh(r *request) {
	seen := op.Zxid(c.seen.Load())
	if r.view == nil || r.info.Zxid >= seen {
		return
	}

	r.view, r.err = c.viewAt(seen)
	if r.err == nil {
		r.info.Zxid = r.view.Zxid()
	}
}

// unanswered returns the requests in the batch whose responses aren't encoded.
func (b *batch) unanswered() []*request {
	all := b.rest.answers
	for _, p := range b.backlog {
		if p.answer != nil {
			all = append(all, p.answer)
		}
	}
	return all
}
