package fsm

// DropData frees the nodes, the sessions and the stored responses, so that another state can be loaded in their place. What
// describes the state stays: its zxid, digest, version, limits, members, origin, accounts and rules. Nothing may be applied afterwards.
func (m *Machine) DropData() { m.writer.dropData() }

func (m *machine) dropData() {
	s := initial().state
	s.zxid, s.floor = m.zxid, m.floor
	s.age, s.calendar = m.age, m.calendar
	s.stateVersion, s.limits = m.stateVersion, m.limits
	s.members, s.origin = m.members, m.origin
	s.lastACL, s.sum = m.lastACL, m.sum
	s.access = m.access
	m.state = s
	m.view, m.spare = nil, Applied{}
}
