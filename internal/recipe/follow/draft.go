package follow

import (
	"errors"
	"slices"

	"github.com/coord-kv/coord/op"
)

// draft has the changes that aren't in a Mirror's copy yet.
//
// An event has no stat, and recipes need the owner and the times of a node, so the node of an event is read. That read
// may see a later state than the events have reached. The draft is then incomplete until the event of that later change
// has arrived. Showing the node earlier would show a part of its transaction without the rest.
type draft struct {
	pos     op.Zxid // all events up to here are in the draft or in the copy
	changes map[string]*change
	rounds  int // of reads
	reads   int // in all rounds
}

// change is what is known about a node that has events.
type change struct {
	last    op.Zxid  // of its last event
	deleted bool     // by that event
	readAt  op.Zxid  // position of the last read; 0 without one
	node    *op.Node // at readAt; nil if it didn't exist
}

func newDraft(pos op.Zxid) draft { return draft{pos: pos, changes: map[string]*change{}} }

// add adds the events of complete transactions. It returns false if they don't name all nodes that have changed.
func (d *draft) add(events []op.Event, pos op.Zxid) bool {
	for i := range events {
		ev := &events[i]
		if ev.Type == op.ACLChanged { // the ACL of a recipe also hides or reveals the nodes below it, without events
			return false
		}
		c := d.changes[ev.Path]
		if c == nil {
			c = &change{}
			d.changes[ev.Path] = c
		}
		c.last, c.deleted = ev.Zxid, ev.Type == op.Deleted
	}
	d.pos = pos
	return true
}

// unread returns the sorted paths of the nodes that weren't read since their last event.
func (d *draft) unread() []string {
	var paths []string
	for path, c := range d.changes {
		if !c.deleted && c.readAt < c.last {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths
}

// Limits of the reads for one state. Beyond them, reading everything is cheaper, or ends sooner: nodes that change
// again before they are read could otherwise keep a draft incomplete for ever.
const (
	maxRounds = 32
	fewReads  = 16 // are allowed for any copy
	readShare = 4  // a larger copy allows one read for this many of its nodes
)

// spend counts a round of reads for a copy with size nodes, and reports whether it is within the limits.
func (d *draft) spend(reads, size int) bool {
	d.rounds++
	d.reads += reads
	return d.rounds <= maxRounds && d.reads <= max(fewReads, size/readShare)
}

// read adds the response to the read of a node. It returns any error except no_node.
func (d *draft) read(path string, res *op.Result, err error) error {
	c := d.changes[path]
	e, _ := errors.AsType[*op.Error](err)
	switch {
	case err == nil:
		c.readAt, c.node = res.Zxid, &op.Node{Path: path, Data: res.Data, Stat: *res.Stat}
	case e != nil && e.Code == op.NoNode:
		c.readAt, c.node = e.Zxid, nil
	default:
		return err
	}
	return nil
}

// ahead reports whether the read of a node has seen a change after pos. The node must not be unread.
func (d *draft) ahead(c *change) bool {
	return !c.deleted && (c.node == nil || c.node.Stat.Mzxid > d.pos)
}

// awaitsEvent reports whether a read has seen a change whose event hasn't arrived.
func (d *draft) awaitsEvent() bool {
	for _, c := range d.changes {
		if d.ahead(c) {
			return true
		}
	}
	return false
}

// missesEvent reports whether such an event will never arrive, because the events have passed the read. It is hidden from the caller.
func (d *draft) missesEvent() bool {
	for _, c := range d.changes {
		if d.ahead(c) && c.readAt <= d.pos {
			return true
		}
	}
	return false
}
