package member

import "github.com/coord-kv/coord/internal/protocol/budget"

// SetMemoryUse takes a measurement of the process. It doesn't block.
func (m *Member) SetMemoryUse(used int64, p budget.Pressure) {
	if r := m.replica.Load(); r != nil {
		r.SetMemoryUse(used, p)
	}
}

// twoStatesFit is Disk.TwoStatesFit.
func (m *Member) twoStatesFit() bool {
	size, _ := m.replica.Load().Published().View.Memory()
	return m.cfg.OldStateBytes == 0 || size <= m.cfg.OldStateBytes
}
