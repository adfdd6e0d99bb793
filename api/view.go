package api

import (
	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// view returns a state that is as fresh as the caller asks, and sets the headers that show how
// fresh it is. All parameters of the query must have been read before.
func (c *call) view() (*fsm.View, error) {
	o := c.readOptions()
	c.refuseFence("guards writes only")
	if err := c.q.Done(); err != nil {
		return nil, err
	}
	v, info, err := c.viewAt(o)
	if err == nil {
		c.setFreshness(info)
	}
	return v, err
}

func (c *call) viewAt(o op.ReadOptions) (*fsm.View, op.ReadInfo, error) {
	v, info, err, ok := c.s.backend.ViewNow(o)
	if !ok { // even an eventual read waits while the member isn't ready
		ctx, cancel := c.withTimeout()
		defer cancel()
		v, info, err = c.s.backend.View(ctx, o)
	}
	if err != nil {
		return nil, info, handler.ReadError(err)
	}
	c.s.metrics.ReadDone(info, c.leader.leads)
	return v, info, nil
}

// viewFor returns a state for checks. The headers of the response don't describe it.
func (c *call) viewFor(level op.Level) (*fsm.View, error) {
	if v, _, err, ok := c.s.backend.ViewNow(op.ReadOptions{Level: level}); ok && err == nil {
		return v, nil
	}
	ctx, cancel := c.withTimeout()
	defer cancel()
	v, _, err := c.s.backend.View(ctx, op.ReadOptions{Level: level})
	if err != nil {
		return nil, handler.ReadError(err)
	}
	return v, nil
}
