package replica

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/coord-kv/coord/op"
)

func TestPlanAndTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, stop, ended := startReplica(t, &gatedDisk{})
		if p, err := r.Plan(t.Context()); err != nil || len(p.Members) != 1 || !p.Members[0].Up || p.WaitingFor != "" {
			t.Errorf("Plan() = %+v, %v; want one member that is up, and WaitingFor empty", p, err)
		}
		if err := r.TransferTo(t.Context(), "1"); err != nil {
			t.Error("to the leader:", err)
		}
		if err := r.TransferTo(t.Context(), "2"); !errors.Is(err, &op.Error{Code: op.NoMember}) {
			t.Error("to an unknown member:", err)
		}
		stop()
		<-ended
		if err := r.TransferTo(t.Context(), "1"); !errors.Is(err, errStopped) {
			t.Error("after the end:", err)
		}
	})
}
