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
	return x.with(x.health(), o), err
}

// with returns x with the worse of its own status and the override, which may be nil. The instance reports only changes, so its
// node keeps its own status for the end of the override.
func (x Instance) with(own health, override *health) Instance {
	shown := own
	x.own = health{}
	if override != nil {
		x.own = own
		if own.Status != Critical || override.Status == Critical {
			shown = *override
		}
	}
	x.Status, x.Reason = shown.Status, shown.Reason
	return x
}

// override returns x as clients are to see it after an operator has set a status, and the writes of the override.
func (r *Registry) override(ctx context.Context, x Instance, set health) (Instance, []op.Op, error) {
	old, err := r.readOverride(ctx, x.Service, x.ID)
	if err != nil {
		return x, nil, err
	}
	own := x.own
	switch {
	case own.Status != "":
	case old != nil: // older clients leave out their own status if it is passing
		own.Status = Passing
	default:
		own = x.health()
	}
	path := overridePath(x.Service, x.ID)
	switch {
	case set.Status != Passing:
		data, err := json.Marshal(set)
		return x.with(own, &set), []op.Op{&op.Create{Path: path, Data: data, Parents: true, Replace: true}}, err
	case old != nil:
		return x.with(own, nil), []op.Op{&op.Delete{Path: path, If: op.Always}}, nil
	}
	return x.with(own, nil), nil, nil
}
