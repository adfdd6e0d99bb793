package core

import (
	"fmt"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/limits/budget"
	"github.com/coord-kv/coord/op/wire"
)

// memory refuses writes before the state needs more memory than the members have. Every member has the whole state in
// memory, so members would fail together. Each one tells the others how many bytes of state it has memory for. When the state
// reaches the lowest value of the connected members, writes are refused, except those that free memory.
//
// That value is Config.MaxData, less what the member's clients have borrowed. But the size of the state is only a count. So while a
// member measures that its memory is used up, its value is the size that the state had then, and it has no room for more whatever
// the reason is.
//
// So the clients of one member can stop the writes of all. The alternative is worse: if the data
// may grow into borrowed memory, full members spend their time on collecting garbage. If they are
// short of CPU too, holders lose their locks (TestBudget with -memory).
type memory struct {
	c      *Core
	ticks  int             // until this member sends its value again
	own    int64           // this member's value; 0 for no limit
	limit  int64           // the lowest value; 0 for no limit
	lowest uint64          // the member with the lowest value
	raised *condition.Kind // by the last report; may be nil
	below  int             // ticks for which the state has been just below the warning
	reason *condition.Kind // why own is too low, by the last report; may be nil

	use      MemoryUse
	borrowed int64 // see SetBorrowed
	usedUp   bool  // own is below Config.MaxData because of use
}

// MemoryUse is a measurement of the member's process.
type MemoryUse struct {
	Bytes    int64
	Clients  int64 // what connections and watches count as
	Pressure budget.Pressure
}

// SetMemoryUse sets the latest measurement. It takes effect with the next tick.
func (c *Core) SetMemoryUse(use MemoryUse) { c.memory.use = use }

// SetBorrowed sets how many bytes of Config.MaxData the member's clients use. It takes effect with the next tick.
func (c *Core) SetBorrowed(bytes int64) { c.memory.borrowed = bytes }

// memoryTicks is the number of ticks between two such messages: a second by default.
const memoryTicks = 20

func (m *memory) init(c *Core) {
	m.c = c
	m.setOwn()
	m.setLimit()
}

func (m *memory) tick() {
	if m.use.Pressure >= budget.Tight {
		m.c.checkpoints.hurry() // it keeps the nodes that were replaced since it began
	}
	m.setOwn()
	m.setLimit()
	m.ticks--
	if m.ticks < 0 {
		m.ticks = memoryTicks
		for _, other := range m.c.members() {
			if !other.Self && other.Speaks != 0 {
				m.c.send(other.ID, true, FrameMemory, wire.Uint(nil, uint64(m.own)))
			}
		}
	}
	m.report()
	m.reportReason()
}

// setOwn sets this member's value.
func (m *memory) setOwn() {
	before := m.own
	size := m.c.machine.Size()
	m.usedUp = m.use.Pressure == budget.Full
	switch {
	case !m.usedUp:
		m.own = max(m.c.cfg.MaxData-m.borrowed, m.c.cfg.MaxData/8) // 0 would be no limit
	case m.own == 0 || size < m.own: // it follows deletions, until a measurement shows that they have helped
		m.own = size
	}
	if m.own != before {
		m.ticks = 0 // the others must know at once
	}
}

// setLimit finds the member with the least memory.
func (m *memory) setLimit() {
	m.limit, m.lowest = m.own, m.c.cfg.Self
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

// settleTicks is how long the warning lasts while the state is just below its threshold: a minute
// by default. Past holders come and go in batches, and would otherwise log it every second.
const settleTicks = 60 * memoryTicks

// report warns operators before writes are refused, and when they are.
func (m *memory) report() {
	was, is := m.raised, m.fullness()
	if was == condition.MemoryNearlyFull && is == nil && m.c.machine.Size() > m.limit/4*3 && m.below < settleTicks {
		m.below++
		return
	}

	m.raised, m.below = is, 0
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

// findReason returns the condition that says why this member leaves the data less than
// Config.MaxData, if that matters. Only this member can report it: its frame has only the value.
func (m *memory) findReason() *condition.Kind {
	size := m.c.machine.Size()
	switch {
	case m.usedUp && m.use.Clients > max(size, m.use.Bytes/4): // a few clients are never the cause
		return condition.MemoryUsedByClients
	case m.usedUp:
		return condition.MemoryUsedUp
	case m.raised == nil, m.borrowed == 0, m.lowest != m.c.cfg.Self:
		return nil
	case m.raised == condition.MemoryFull && size < m.c.cfg.MaxData:
		return condition.MemoryUsedByClients
	case size > m.c.cfg.MaxData/4*3: // the data is near its limit even without the clients
		return nil
	}
	return condition.MemoryBorrowed
}

func (m *memory) reportReason() {
	was := m.reason
	m.reason = m.findReason()
	if m.reason == was {
		return
	}

	if was != nil {
		m.c.cfg.Clear(was, "")
	}
	size := phrase.Mebibytes(m.c.machine.Size())
	switch {
	case m.usedUp:
		m.c.cfg.Raise(m.reason, "", fmt.Sprintf("%s are in use; the data counts as %s, and the clients as %s",
			phrase.Mebibytes(m.use.Bytes), size, phrase.Mebibytes(m.use.Clients)))
	case m.reason != nil:
		m.c.cfg.Raise(m.reason, "", fmt.Sprintf("the data takes %s, and clients have borrowed %s of max-data (%s)",
			size, phrase.Mebibytes(m.borrowed), phrase.Mebibytes(m.c.cfg.MaxData)))
	}
}

// why explains why writes are refused, and what to do.
func (m *memory) why() string {
	size, name := phrase.Mebibytes(m.c.machine.Size()), m.c.Name(m.lowest)
	switch {
	case m.lowest != m.c.cfg.Self: // its frame has no reason
		return fmt.Sprintf("the data takes %s, and has reached the memory limit of member %s (--max-data, or less while its memory is used up "+
			"or its clients need a part): make the data smaller, raise the limit, or end clients that leak there; writes then continue", size, name)
	case m.usedUp && m.reason == condition.MemoryUsedByClients:
		return fmt.Sprintf("the memory of member %s is used up (%s in use, and connections and watches count as %s): end some clients, or add "+
			"memory; writes then continue", name, phrase.Mebibytes(m.use.Bytes), phrase.Mebibytes(m.use.Clients))
	case m.usedUp && m.own != m.c.cfg.MaxData:
		return fmt.Sprintf("the memory of member %s is used up (%s in use, and the data counts as %s): make the data smaller, or add memory; writes then "+
			"continue", name, phrase.Mebibytes(m.use.Bytes), size)
	case m.borrowed > 0:
		return fmt.Sprintf("the data takes %s, and the connections and watches at member %s take %s of its --max-data: make the data smaller, "+
			"end some clients, or add memory; writes then continue", size, name, phrase.Mebibytes(m.borrowed))
	}
	return fmt.Sprintf("the data takes %s, and has reached the memory limit of member %s (--max-data): make the data smaller, or raise the limit; writes then "+
		"continue", size, name)
}
