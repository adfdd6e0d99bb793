package core

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// Write is what the driver must do on the disk, in the order of the fields.
type Write struct {
	Install   *ReceivedSnapshot
	Discard   []*ReceivedSnapshot // received snapshots that aren't needed
	Entries   []*raftpb.Entry
	HardState *raftpb.HardState
	Sync      bool // the entries and the hard state must be durable

	// Flush makes everything durable, also what a sync leaves for later. It follows the last write of a series.
	Flush       bool
	LogComplete bool // record that this member has caught up after its log was truncated
}

// writes gives the driver one Write at a time, and collects the next one meanwhile.
//
// The core goes on while a write runs, and only acknowledgements wait for it. Raft sees a new entry in
// its log at once, and may send, commit and apply it. That is safe, because a commit counts only acknowledgements, and
// these wait for the write, also the leader's own. What outlives the process must not get ahead of the disk, though: see
// the callers of durable.
//
// Some writes are barriers: the core pauses until they are done. They are rare, and would each need rules of their own:
//   - A new term or vote. A member that had used it, and then forgot it in a crash, could vote or lead twice in one term.
//   - The commit of a change of the members. A restart must not go back to the old configuration.
//   - A snapshot that is installed or discarded. Its sender may send the next one as soon as it has the verdict.
type writes struct {
	c       *Core
	next    pendingWrite
	running pendingWrite
	busy    bool   // the driver has taken running, and hasn't called Persisted yet
	began   uint64 // Clock.Mono when it took the latest write
	paused  uint64 // pauses.total at that time
	dirty   bool   // something was written since the last flush
	idle    bool   // no write has begun since the last tick

	term, vote uint64 // of the latest hard state
}

// pendingWrite is a Write and what waits for it.
type pendingWrite struct {
	Write
	barrier  bool
	refused  bool              // see Core.Refused
	dropped  uint64            // index of the first entry that a snapshot has replaced before it was written; 0 if none
	bytes    int64             // that the entries take in the log
	messages []*raftpb.Message // for Raft itself and for other members
	done     []func()
}

// due reports whether the write is worth a turn of the disk. A new commit index alone isn't: it goes with the next one.
func (p *pendingWrite) due() bool { return p.Sync || p.Flush || p.barrier || p.LogComplete }

// addEntries adds entries, which replace those with the same and higher indexes.
func (p *pendingWrite) addEntries(entries []*raftpb.Entry) {
	if len(entries) == 0 {
		return
	}
	for _, e := range entries {
		p.bytes += int64(len(e.GetData())) + entryOverhead
	}
	if len(p.Entries) == 0 || entries[0].GetIndex() <= p.Entries[0].GetIndex() {
		p.Entries = slices.Clip(entries) // the array is Raft's
		return
	}
	if keep := int(entries[0].GetIndex() - p.Entries[0].GetIndex()); keep < len(p.Entries) {
		// A new leader replaces entries that aren't written yet. Clip makes the append copy, instead of changing Raft's array.
		p.Entries = slices.Clip(p.Entries[:keep])
	}
	p.Entries = append(p.Entries, entries...)
}

// add takes what a Ready has for the disk, and sends its messages or holds them back.
func (w *writes) add(rd raft.Ready) {
	c, p := w.c, &w.next
	p.addEntries(rd.Entries)
	p.Sync = p.Sync || rd.MustSync
	if hs := rd.HardState; hs != nil {
		p.barrier = p.barrier || hs.GetTerm() != w.term || hs.GetVote() != w.vote
		p.HardState = hs
		w.term = hs.GetTerm()
		w.vote = hs.GetVote()
	}
	if slices.ContainsFunc(rd.CommittedEntries, isChange) {
		p.HardState = c.raft.BasicStatus().HardState
		p.Sync = true
		p.barrier = true
	}
	// The log in memory gets the entries now, before the disk. At a barrier, passBarrier adds them, after the snapshot that
	// they may follow.
	if !p.barrier {
		c.must(c.log.Append(rd.Entries))
	}
	for _, m := range rd.Messages {
		switch m.GetType() {
		case raftpb.MsgStorageApply: // see applyCommitted
		case raftpb.MsgStorageAppend:
			// Raft expects all responses after the write. It gets MsgStorageAppendResp at once, though: that one only says that
			// it can read the entries from the log in memory, and lets it hand them out when they are committed.
			// library_test.go checks that each version of the library keeps to this.
			for _, response := range m.GetResponses() {
				w.route(response, response.GetType() != raftpb.MsgStorageAppendResp)
			}
		default:
			// This includes a leader's entries: the others store them at the same time as the leader (Ongaro's thesis, 10.2.1).
			w.route(m, false)
		}
	}
}

// route holds a message back for the latest write that it depends on, or delivers it. A message that promises nothing
// about the disk depends only on a barrier.
func (w *writes) route(m *raftpb.Message, promises bool) {
	switch {
	case w.next.barrier, promises && w.next.Sync:
		w.next.messages = append(w.next.messages, m)
	case promises && w.running.Sync:
		// Raft may acknowledge entries again while their write still runs.
		w.running.messages = append(w.running.messages, m)
	default:
		w.deliver(m)
	}
}

func (w *writes) deliver(m *raftpb.Message) {
	if m.GetTo() == w.c.cfg.Self {
		// This is how a leader's own write counts towards a commit: it acknowledges the entries to itself.
		w.c.raft.Step(m) // it can't fail for a message that Raft has made
		return
	}
	w.c.sendRaft(m)
}

// addSnapshots takes the verdict on received snapshots. It comes before add, whose entries follow the snapshot.
func (w *writes) addSnapshots(install *ReceivedSnapshot, discard []*ReceivedSnapshot) {
	if install == nil && len(discard) == 0 {
		return
	}
	p := &w.next
	p.Install = install
	p.Discard = discard
	p.barrier = true
	p.Sync = p.Sync || install != nil
	if install != nil && !install.Keep && len(p.Entries) > 0 {
		p.dropped = p.Entries[0].GetIndex() // the log in memory keeps them until passBarrier
		p.Entries, p.bytes = nil, 0         // they belong to the log that the snapshot replaces
	}
}

// tick asks for a flush after a tick without a write.
func (w *writes) tick() {
	if w.idle && !w.busy && (w.dirty || w.next.HardState != nil) {
		w.next.Flush = true
	}
	w.idle = !w.busy
}

// probe asks for a sync that only measures the disk.
func (w *writes) probe() {
	if !w.busy && w.c.logRoom >= entryOverhead {
		w.next.HardState, w.next.Sync = w.c.raft.BasicStatus().HardState, true
	}
}

// age returns for how many milliseconds the current write has been running.
func (w *writes) age() uint64 {
	if !w.busy {
		return 0
	}
	return w.c.now.Mono - w.began
}

// pausedFor returns for how many milliseconds of the current write the process didn't run.
func (w *writes) pausedFor() uint64 { return minus(w.c.pauses.total(), w.paused) }

// diskTime is age without the pauses of the process.
func (w *writes) diskTime() uint64 { return minus(w.age(), w.pausedFor()) }

// PausedInWrite returns for how long the process didn't run since TakeWrite. That time isn't the disk's.
func (c *Core) PausedInWrite() time.Duration {
	return time.Duration(c.writes.pausedFor()) * time.Millisecond
}

// stalled reports whether the disk has stopped. The member then pauses, so that the others treat it as down, and so that
// what waits for the disk doesn't grow for ever.
func (w *writes) stalled() bool { return w.age() > millis(w.c.staleLimit()) }

// durable returns the index up to which the log on the disk is that in memory.
func (w *writes) durable() uint64 {
	index := w.c.lastIndex()
	for _, p := range [...]*pendingWrite{&w.running, &w.next} {
		if len(p.Entries) > 0 {
			index = min(index, p.Entries[0].GetIndex()-1)
		}
		if p.dropped != 0 {
			index = min(index, p.dropped-1)
		}
	}
	return index
}

// Paused reports whether the core waits for the disk. Until Persisted ends that, the driver must give it no input but ticks.
func (c *Core) Paused() bool {
	return c.writes.next.barrier || c.writes.running.barrier || c.writes.stalled()
}

// Alone reports whether nothing can be committed without this member, and its state has everything that is.
func (c *Core) Alone() bool { return c.OnlyVoter() && c.leading && !c.quarantine.halted() }

// Writing reports whether the driver has taken a write, and hasn't called Persisted yet.
func (c *Core) Writing() bool { return c.writes.busy }

// HasWrite reports whether TakeWrite may be called.
func (c *Core) HasWrite() bool { return !c.writes.busy && c.writes.next.due() && c.fatal == nil }

// TakeWrite returns the next write. The driver may go on using the core while it runs, and calls Persisted after it.
func (c *Core) TakeWrite() Write {
	w := &c.writes
	// The two writes swap their arrays of messages. Persisted has emptied that of the previous write.
	w.running, w.next = w.next, pendingWrite{messages: w.running.messages}
	w.running.Flush = w.running.Flush && !w.running.Sync // the series goes on after all
	w.busy = true
	w.began = c.now.Mono
	w.paused = c.pauses.total()
	w.idle = false
	return w.running.Write
}

// LastWrite returns what a member that stops should still write: a commit index, so that its next start or a tool that reads
// its log finds as much committed as possible. The driver's last write must have ended.
func (c *Core) LastWrite() Write {
	if p := &c.writes.next; !p.due() {
		return p.Write
	}
	return Write{}
}

// Refused says that the disk has refused the current write, and that the driver will repeat it. The time until Persisted then says
// nothing about the speed of the disk or of the other members.
func (c *Core) Refused() { c.writes.running.refused = true }

// Persisted says that the write is done. Call SetClock before it, and Ready after it.
func (c *Core) Persisted() {
	w := &c.writes
	if !w.running.refused {
		c.latency.wrote(w.running.Write, w.diskTime())
	}
	p := w.running
	w.running = pendingWrite{messages: p.messages[:0]}
	w.busy = false
	w.dirty = !p.Flush
	if p.barrier {
		c.passBarrier()
	}
	// The acknowledgements that waited for this write. The entries count towards a commit from here on.
	for _, m := range p.messages {
		if c.suspended {
			w.next.messages = append(w.next.messages, m)
			continue
		}
		// A barrier that came up meanwhile has changed Raft, but not the log that Raft reads. So Raft must not run before it.
		w.route(m, false)
	}
	clear(p.messages)
	for _, done := range p.done {
		done()
	}
}

// passBarrier does what Ready has left undone for a barrier.
func (c *Core) passBarrier() {
	if s := c.ready.Snapshot; !raft.IsEmptySnap(s) {
		c.must(c.log.ApplySnapshot(s))
		c.snapshots.installed(s)
	}
	c.must(c.log.Append(c.ready.Entries))
	c.applyCommitted()
	if c.quarantine.healing != nil && c.snapshots.installing == c.quarantine.healing {
		c.snapshots.installing = nil
		c.quarantine.healed()
	}
}

// AfterWrite calls done as soon as the current write has ended, or at once if there is none.
func (c *Core) AfterWrite(done func()) {
	if !c.writes.busy {
		done()
		return
	}
	c.writes.running.done = append(c.writes.running.done, done)
}
