package view

import (
	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/op"
)

// Cluster is the status of a member, with the last reports of all members.
type Cluster struct {
	*spec.Status
	Leases  int64             `json:"leases"`
	Reports map[string]report `json:"reports"` // by ID
}

type report struct {
	Age    int64  `json:"age"` // in milliseconds; without a report, the time since this member has started
	Behind uint64 `json:"behind"`
	Free   int64  `json:"free"` // bytes on the disk; 0 without a report
}

// NewCluster describes a status. Members of every release send these reports to all others, on each tick.
func NewCluster(st *op.Status, leases int64) Cluster {
	out := Cluster{Leases: leases, Reports: map[string]report{}}
	out.Status, _ = handler.ShowCluster(st)
	for _, m := range st.Plan.Members {
		out.Reports[handler.HexID("m", m.ID)] = report{m.Silent.Milliseconds(), m.Behind, max(0, m.Free)}
	}
	return out
}
