package discovery

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/coord-kv/coord/op"
)

// An override is a status other than passing that an operator has set: any client but the instance's own session. Until an
// operator ends it, the instance with this id has no better status, whatever it reports and however often it registers.
//
// The override is a persistent node, because sessions and programs end during a repair. It is below /history, which the rule
// of the service covers, and where it can't collide with an id. It is set in one transaction with the instance's node, so a
// conditional write of that node fails if the override has changed.
func overridePath(service, id string) string { return op.Join("/history"+op.Join(Dir, service), id) }

// health is a status and the reason for it. It is the data of an override.
type health struct {
	Status Status `json:"status"`
	Reason string `json:"reason,omitempty"`
}

func (x *Instance) health() health { return health{x.Status, x.Reason} }

// readOverride returns nil if there is no override.
func (r *Registry) readOverride(ctx context.Context, service, id string) (*health, error) {
	res, err := r.conn.Read(ctx, &op.Get{Path: overridePath(service, id)}, op.ReadOptions{Level: op.Linearizable})
	if errors.Is(err, &op.Error{Code: op.NoNode}) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var o health
	if json.Unmarshal(res.Data, &o) != nil || checkHealth(o.Status, o.Reason) != nil {
		return nil, nil // a user has created this node
	}
	return &o, nil
}

// overridden returns x as clients are to see it, if the instance itself has reported x's status.
func (r *Registry) overridden(ctx context.Context, x Instance) (Instance, error) {
	o, err := r.readOverride(ctx, x.Service, x.ID)
	x.own = (health{})
	if o == nil {
		return x, err
	}
	if x.Status != Passing {
		x.own = x.health()
	}
	if x.Status != Critical || o.Status == Critical {
		x.Status, x.Reason = o.Status, o.Reason
	}
	return x, nil
}

// override returns x as clients are to see it, if an operator has set x's status, and the writes of the override.
func (r *Registry) override(ctx context.Context, x Instance) (Instance, []op.Op, error) {
	path := overridePath(x.Service, x.ID)
	if x.Status != Passing {
		data, err := json.Marshal(x.health())
		return x, []op.Op{&op.Create{Path: path, Data: data, Parents: true, Replace: true}}, err
	}
	if o, err := r.readOverride(ctx, x.Service, x.ID); o == nil {
		return x, nil, err
	}
	if x.own != (health{}) { // the instance reports only changes, so it wouldn't repeat this status
		x.Status = x.own.Status
		x.Reason = x.own.Reason
		x.own = health{}
	}
	return x, []op.Op{&op.Delete{Path: path, If: op.Always}}, nil
}
