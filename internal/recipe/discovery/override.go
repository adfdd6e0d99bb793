package discovery

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
)

// An override is a status other than passing that an operator has set: any client but the instance's own session. Until an
// operator ends it, the instance with this id has no better status, whatever it reports and however often it registers.
//
// An operator's passing ends the override. If there is none, it replaces the status with which the
// instance has registered, unless there has been a report or an override since.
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

// reported returns what the instance itself has reported. override may be nil.
func (x *Instance) reported(override *health) health {
	switch {
	case x.own.Status != "":
		return x.own
	case override != nil: // a stored registration may lack its own status if that is passing
		return health{Status: Passing}
	}
	return x.health()
}

// override returns x as clients are to see it after an operator has set a status, and the writes of the override.
func (r *Registry) override(ctx context.Context, x Instance, set health) (Instance, []op.Op, error) {
	old, err := r.readOverride(ctx, x.Service, x.ID)
	if err != nil {
		return x, nil, err
	}
	own := x.reported(old)

	path := overridePath(x.Service, x.ID)
	switch {
	case set.Status != Passing:
		data, err := json.Marshal(set)
		// Recognised by fsm/implicit.go and fsm/accepted.go.
		return x.with(own, &set), []op.Op{&op.Create{Path: path, Data: data, Parents: true, Replace: true}}, err
	case old != nil:
		x = x.with(own, nil)
		if own.Status != Passing {
			x.own = own // so that a repetition of this request changes nothing
		}
		return x, []op.Op{&op.Delete{Path: path, If: op.Always}}, nil
	case own.Status != Passing && (x.own.Status != "" || !(x.Created() || x.unreported)):
		// A check that goes on failing isn't reported again, so the instance would look healthy for
		// ever.
		return x, nil, nil
	}
	return x.with(set, nil), nil, nil
}

// maxReplaced is the number of predecessors that an instance remembers.
const maxReplaced = 8

// predecessors returns the sessions of the instances that x is about to replace, the latest first.
// These aren't operators: the report of a run that is shutting down would otherwise set or end an
// override of its successor.
func (r *Registry) predecessors(ctx context.Context, x Instance) ([]op.SessionID, error) {
	old, err := r.group(x.Service).Member(ctx, x.ID, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return nil, recipe.Unless(recipe.Unless(err, op.NoNode), op.Denied) // without permission, no replacement succeeds
	}

	was, _ := decode(old.Data)
	all := append([]op.SessionID{old.Stat.EphemeralOwner}, was.Replaced...)
	all = slices.DeleteFunc(all, func(s op.SessionID) bool { return s == 0 || s == r.conn.Session() })
	return all[:min(len(all), maxReplaced)], nil
}
