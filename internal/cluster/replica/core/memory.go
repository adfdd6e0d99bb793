package core

import (
	"fmt"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/protocol/condition"
	"github.com/coord-kv/coord/op/wire"
)

// memory refuses writes before the state needs more memory than the members have. Every member has the whole state in
// memory, and needs as much again while it receives a snapshot. Members with the same state would fail together. So each
// member tells the others how many bytes of state it has memory for (Config.MaxData). When the state reaches the lowest
// value of the connected members, writes are refused, except those that free memory.
//
// The limit applies to the size of the state, not of the heap. The heap also contains requests in progress, so a single
// client could use it up and stop the writes of all others.
type memory struct {
	c      *Core
	ticks  int             // until this member sends its value again
	limit  int64           // the lowest value; 0 for no limit
	lowest uint64          // the member with the lowest value
	raised *condition.Kind // by the last report; may be nil
}

// memoryTicks is the number of ticks between two such messages: a second by default.
const memoryTicks = 20

func (m *memory) init(c *Core) {
	m.c = c
	m.setLimit()
}

func (m *memory) tick() {
	m.setLimit()
	m.ticks--
	if m.ticks < 0 {
		m.ticks = memoryTicks
		for _, other := range m.c.members() {
			if !other.Self && other.Speaks != 0 {
				m.c.send(other.ID, true, FrameMemory, wire.Uint(nil, uint64(m.c.cfg.MaxData)))
			}
		}
	}
	m.report()
}

// setLimit finds the member with the least memory.
func (m *memory) setLimit() {
	m.limit, m.lowest = m.c.cfg.MaxData, m.c.cfg.Self
	for _, id := range sortedKeys(m.c.contacts.all) {
		if n := m.c.contacts.of(id).maxData; n > 0 && (m.limit == 0 || n < m.limit) && m.c.speaks(id) != 0 {
			m.limit, m.lowest = n, id
		}
	}
}

func (m *memory) receive(from uint64, payload []byte) error {
	r := wire.NewReader(payload)
	n := r.Uint()
	if err := r.Done(); err != nil {
		return err
	}
	m.c.contacts.edit(from).maxData = int64(min(n, 1<<62))
	return nil
}

func (m *memory) fullness() *condition.Kind { return condition.OfMemory(m.c.machine.Size(), m.limit) }

func (m *memory) full() bool { return m.fullness() == condition.MemoryFull }

// report warns operators before writes are refused, and when they are.
func (m *memory) report() {
	was, is := m.raised, m.fullness()
	m.raised = is
	if is == was {
		return
	}
	if was != nil {
		m.c.cfg.Clear(was, "")
	}
	if is != nil {
		m.c.cfg.Raise(is, "", condition.MemoryCause(m.limit), "member", m.c.Name(m.lowest), "used", m.c.machine.Size())
	}
}

// why explains why writes are refused, and what to do.
func (m *memory) why() string {
	return fmt.Sprintf("the data takes %s, which is the memory limit of member %s (--max-data): delete nodes, or raise the limit; writes then "+
		"continue", phrase.Mebibytes(m.c.machine.Size()), m.c.Name(m.lowest))
}
