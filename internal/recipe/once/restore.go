package once

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/op"
)

// The names of a job's nodes.
const (
	RunNode    = recipenode.Run
	PeriodNode = recipenode.Period
	LastNode   = recipenode.Last

	DeadlineNode = "deadline"
	clockNode    = "clock" // exists only within a transaction
)

// IsTransient reports whether path is a node that each run creates and deletes by itself.
func IsTransient(path string) bool {
	name := op.Base(path)
	return (name == DeadlineNode || name == clockNode) && op.Parent(op.Parent(path)) == Dir
}

// Resume begins a deleted period again, without a run. period is its node, with the time that is left as its TTL. last is the deleted
// record, which comes back too, or nil. The error is node_exists if the job has been started since.
//
// The token of a period is the zxid of its creation. So a record of the old period needs the new token, or the job would run again.
func (o *Once) Resume(ctx context.Context, period *op.Create, oldToken op.Zxid, last *op.Create) error {
	ops := []op.Op{period, &op.Check{Path: o.at(RunNode), If: op.Cond{Absent: true}}}
	if last != nil {
		ops = append(ops, last)
	}
	res, err := o.conn.Do(ctx, &op.Txn{Then: ops})
	if err != nil {
		return err
	}
	token := res.Results[0].Stat.Czxid
	s, err := o.look(ctx, op.ReadOptions{Level: op.Linearizable})
	if err != nil || s.record == nil || s.record.Token != oldToken {
		return err
	}
	s.record.Token = token
	data, err := json.Marshal(s.record)
	if err != nil {
		return err
	}
	_, err = o.conn.Do(ctx, &op.Set{Path: o.at(LastNode), Data: data, If: s.last.same()})
	if errors.Is(err, &op.Error{Code: op.BadVersion}) { // a later run has finished
		return nil
	}
	return err
}
