package replica

import (
	"github.com/coord-kv/coord/internal/cluster/replica/core"
	"github.com/coord-kv/coord/internal/limits/budget"
)

// SetMemoryUse takes a measurement of the process. It doesn't block, so that a busy core can't delay what else has to give way.
func (r *Replica) SetMemoryUse(used, clients int64, p budget.Pressure) {
	r.memoryUse.Store(&core.MemoryUse{Bytes: used, Clients: clients, Pressure: p})
}

// SetBorrowed takes the bytes of max-data that clients use. It doesn't block.
func (r *Replica) SetBorrowed(bytes int64) { r.borrowed.Store(bytes) }
