package handler

import (
	"context"
	"reflect"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// NewLimits returns limits as answers have them.
func NewLimits(x op.Limits) *spec.Limits {
	out := new(spec.Limits)
	copyLimits(out, &x)
	return out
}

// copyLimits copies limits between op.Limits and spec.Limits. Their fields have the same names and integer types.
func copyLimits(to, from any) {
	t, f := reflect.ValueOf(to).Elem(), reflect.ValueOf(from).Elem()
	for i := range t.NumField() {
		t.Field(i).SetInt(f.FieldByName(t.Type().Field(i).Name).Int())
	}
}

// ShowLimits answers spec.ShowLimits.
func ShowLimits(_ context.Context, x Request, _ *spec.None) (*spec.Limits, error) {
	return NewLimits(x.State().Limits()), nil
}

// ChangeLimits returns the operation for spec.SetLimits. It checks the limits only to return a better error: the state machine
// decides.
func ChangeLimits(ctx context.Context, m Viewer, in *spec.Limits) (op.Op, error) {
	var x op.Limits
	copyLimits(&x, in)
	if x == (op.Limits{}) {
		return nil, op.Errorf(op.BadRequest, "name the limits to set, such as %s", `{"data_bytes": 2097152}`)
	}
	v, _, err := m.View(ctx, op.ReadOptions{Level: op.Eventual})
	if err != nil {
		return nil, ReadError(err)
	}
	if _, err := fsm.ChangeLimits(v.Level(), v.Limits(), x); err != nil {
		return nil, err
	}
	return &op.SetLimits{Limits: x}, nil
}
