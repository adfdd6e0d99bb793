package core

import (
	"fmt"
	"math"
	"strings"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
)

// UnknownSpace is the free space of a disk that can't tell it. It never counts as low.
const UnknownSpace = math.MaxInt64

// space has the rules for disks that are nearly or completely full.
type space struct {
	c       *Core
	free    int64 // bytes on this member's disk
	written int64 // bytes of the entries that were applied since free was set
}

// Free sets the free space on this member's disk. The other members are told.
func (c *Core) Free(bytes int64) {
	had := c.space.enough(c.cfg.Self)
	c.space.free, c.space.written = bytes, 0
	switch has := c.space.enough(c.cfg.Self); {
	case had && !has:
		c.cfg.Raise(condition.LowSpace, "", "less than "+phrase.Mebibytes(c.cfg.MinFreeSpace)+" (--space-mark) is free, or no inode", "free", phrase.Mebibytes(bytes))
	case !had && has:
		c.cfg.Clear(condition.LowSpace, "")
	}
}

// FreeInDoubt reports whether the entries since the last call of Free may have taken the disk below the mark. The driver then measures
// again at once: by the next tick, a fast writer would have used up the space that deletions need. Subtracting the entries instead
// would refuse writes too early, because most go into a file that is allocated already.
func (c *Core) FreeInDoubt() bool {
	s := &c.space
	return c.cfg.MinFreeSpace > 0 && s.enough(c.cfg.Self) && s.free-s.written < c.cfg.MinFreeSpace
}

// LogRoom sets how many bytes of entries the log can take. The core accepts no more than that, because Raft can't take
// back an accepted entry: if it can't be stored, the member has to stop. It must not be called while a write runs.
func (c *Core) LogRoom(bytes int64) { c.logRoom = bytes - c.writes.next.bytes }

// entryOverhead is an upper limit for the bytes that an entry takes in the log besides its data.
const entryOverhead = 64

// fitsLog reports whether the log has space for the new entries of a message.
func (c *Core) fitsLog(m *raftpb.Message) bool {
	entries := m.GetEntries()
	if m.GetType() != raftpb.MsgApp || len(entries) == 0 { // the messages of a ReadIndex round have an entry too
		return true
	}
	if m.GetTerm() < c.raft.BasicStatus().GetTerm() { // Raft drops the entries of a deposed leader
		return true
	}
	last := entries[len(entries)-1]
	// The log has these entries already, so they take no space.
	if term, err := c.log.Term(last.GetIndex()); err == nil && term == last.GetTerm() {
		return true
	}
	size := int64(0)
	for _, e := range entries {
		size += int64(len(e.GetData())) + entryOverhead
	}
	if size > c.logRoom {
		c.refusedEntry = last.GetIndex()
		return false
	}
	c.logRoom -= size
	if m.GetIndex() <= c.lastIndex() { // Raft rejects entries after a gap, however short they are
		c.refusedEntry = 0
	}
	return true
}

// missing returns an error if this member can't serve clients, because its log had no space for the leader's entries.
func (c *Core) missing() *op.Error {
	if c.refusedEntry <= c.lastIndex() || c.isLeader() {
		return nil
	}
	return op.Errorf(op.Starting, "this member's disk is full, so it misses the latest changes; ask another member")
}

// low reports whether writes must be refused, because the leader or half of the voters have less free space than
// Config.MinFreeSpace. The result must not influence the state machine, because members may get different ones.
func (s *space) low() bool {
	if s.c.cfg.MinFreeSpace == 0 {
		return false
	}
	roomy, voters := 0, s.c.conf.GetVoters()
	for _, id := range voters {
		if s.enough(id) {
			roomy++
		} else if id == s.c.lead {
			return true
		}
	}
	return roomy <= len(voters)/2
}

// why names the members whose disks are nearly full, and says what to do.
func (s *space) why() string {
	var full []string
	for _, id := range s.c.conf.GetVoters() {
		if !s.enough(id) {
			full = append(full, fmt.Sprintf("member %s has %s", s.c.Name(id), phrase.Mebibytes(s.of(id))))
		}
	}
	return fmt.Sprintf("too little free space on the disk of the data directory: %s, and writes require %s (--space-mark): "+
		"free space or inodes there, or make the data smaller; writes then continue", strings.Join(full, ", "), phrase.Mebibytes(s.c.cfg.MinFreeSpace))
}

// of returns the free space of a member, 0 if it has never reported.
func (s *space) of(id uint64) int64 {
	if id == s.c.cfg.Self {
		return s.free
	}
	return s.c.contacts.of(id).Free
}

// enough reports whether a member has enough free space, as far as this member knows.
func (s *space) enough(id uint64) bool {
	unknown := id != s.c.cfg.Self && !s.c.contacts.of(id).heard()
	return unknown || s.c.cfg.MinFreeSpace == 0 || s.of(id) >= s.c.cfg.MinFreeSpace
}
