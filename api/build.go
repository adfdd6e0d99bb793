package api

import (
	"errors"
	"net/http"
	"runtime"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/front/frontend"
	"github.com/coord-kv/coord/internal/front/handler"
	"github.com/coord-kv/coord/op"
)

// A response counts in the budget only when it is complete, and takes several times its size until then. So only a few large ones
// are built at a time. A request waits for its turn once it has read much, and a small one never waits.

// maxBuilds is at least two, so that one very long build doesn't stop all others. That is why builds don't use Frontend.CatchUp,
// whose watches would wait too.
func maxBuilds() int { return max(2, runtime.GOMAXPROCS(0)/2) }

// weigh adds nodes to what the call has read for its response. With many, it waits for its turn to build, which it keeps until
// endBuild. The call must not wait for anything else meanwhile.
func (c *call) weigh(nodes int) error {
	c.weight += nodes
	if c.building || c.weight < frontend.ManyEvents {
		return nil
	}
	if c.onlySmall {
		return errNotSmall
	}

	select {
	case c.s.builds <- struct{}{}:
		c.building = true
		memory.Admit()
		return nil
	case <-c.r.Context().Done():
		return handler.ReadError(c.r.Context().Err())
	}
}

var errNotSmall = errors.New("the response isn't small")

// buildSmall calls build, but stops it with errNotSmall before it would need a turn. The size of a
// subtree can't tell that beforehand, because many responses show little of theirs.
func (c *call) buildSmall(v *fsm.View, build func(*fsm.View) (*sharedBody, error)) (*sharedBody, error) {
	c.onlySmall = true
	b, err := build(v)
	c.onlySmall = false

	if c.weight >= frontend.ManyEvents { // build may have replaced the error
		return nil, errNotSmall
	}
	return b, err
}

// weighData is weigh for the values of a result, which take memory only once they are encoded.
func (c *call) weighData(res *op.Result) error {
	bytes := len(res.Data)
	for i := range res.Nodes {
		bytes += len(res.Nodes[i].Data)
	}
	return c.weigh(frontend.AsNodes(bytes))
}

// endBuild gives up the call's turn, if it has one.
func (c *call) endBuild() {
	if c.building {
		c.building = false
		<-c.s.builds
	}
}

// reserve waits for room for a response of about n bytes. It is for a call that can't simply drop
// its response, or that waits for something else while it has parts of it.
func (c *call) reserve(n int) error {
	c.reserved = true
	c.room = c.s.frontend.Reserve(c.who.Client, n)
	if c.room.Granted() {
		return nil
	}

	wait := func(c *call) error { return c.room.Await(c.r.Context(), c.s.limits.WriteTimeout) }
	if c.route.lasts { // the caller is followed already
		return wait(c)
	}
	return c.serveWhileAdmitted(wait)
}

// countAnswer counts a complete response. The error says why it can't be sent.
func (c *call) countAnswer(n int) (taken int64, err error) {
	if c.reserved || c.room != nil {
		if taken, ok := c.s.frontend.Overdraw(c.who.Client, c.room, n); ok {
			c.answerBytes += taken
			return taken, nil
		}
	}

	taken, err = c.takeAnswer(n)
	switch {
	case err == nil || c.r.Method == http.MethodGet:
		return taken, err
	case c.reserved:
		return 0, frontend.ErrDropped
	}
	return 0, nil // the write is done, and its response has only its request or its own item
}
