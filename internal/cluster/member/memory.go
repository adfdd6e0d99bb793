package member

import "github.com/coord-kv/coord/internal/limits/budget"

// SetMemoryUse takes a measurement of the process, and what its clients count as. It doesn't block.
func (m *Member) SetMemoryUse(used, clients int64, p budget.Pressure) {
	if r := m.replica.Load(); r != nil {
		r.SetMemoryUse(used, clients, p)
	}
}

// SetBorrowed takes the bytes of max-data that clients use. It doesn't block.
func (m *Member) SetBorrowed(bytes int64) {
	if r := m.replica.Load(); r != nil {
		r.SetBorrowed(bytes)
	}
}

// StateMemory returns the bytes that the published state takes, or 0 while the member loads it.
func (m *Member) StateMemory() int64 {
	if r := m.replica.Load(); r != nil {
		return r.Published().View.Size()
	}
	return 0
}

// twoStatesFit is Disk.TwoStatesFit.
func (m *Member) twoStatesFit() bool {
	return m.cfg.OldStateBytes == 0 || m.StateMemory() <= m.cfg.OldStateBytes
}
