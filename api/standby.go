package api

import (
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

func (c *call) replayZooKeeper(in *spec.Data) error {
	r := wire.NewReader(in.Bytes)
	x, ok := op.DecodeOp(r).(*op.Replay)
	if r.Done() != nil || !ok {
		return op.Errorf(op.BadRequest, "the body is no report of coord zookeeper follow; use the same release as the members")
	}
	return c.changeStandby(x)
}

func (c *call) openStandby(in *spec.Opening) error {
	return c.changeStandby(&op.OpenStandby{Within: in.Within, IgnoreDigest: in.IgnoreDigest})
}

// changeStandby responds with the state after the operation, or a later one.
func (c *call) changeStandby(o op.Op) error {
	ctx, cancel := c.withTimeout()
	defer cancel()
	res := c.submit(ctx, &op.Request{Op: o})
	if res.Err != nil {
		return res.Err
	}
	v, _, err := c.s.backend.View(ctx, op.ReadOptions{Level: op.Sequential, MinZxid: res.Zxid})
	if err != nil {
		return err
	}
	c.respondJSON(spec.OpenStandby.Status, v.Standby(0))
	return nil
}
