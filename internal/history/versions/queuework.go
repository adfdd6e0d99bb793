package versions

import (
	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/op"
)

// withoutQueueWork passes the records of a scan on to next, except the deletions by which a queue does its work. Those are no mistakes,
// and bringing one back would run a finished job again.
//
// A worker's transaction deletes an item, and then its count. Records come newest first, so that of a count waits for the next one.
type withoutQueueWork struct {
	next  func(*history.Record) bool
	count *history.Record // may be nil
}

func (f *withoutQueueWork) add(x *history.Record) (more bool) {
	role, dir, id := queue.RoleOf(x.Path)
	deleted := x.Type == op.Deleted && !x.Recursive
	if f.count != nil && deleted && role == queue.Waiting && x.Zxid == f.count.Zxid {
		if _, countDir, countID := queue.RoleOf(f.count.Path); countDir == dir && countID == id {
			f.count = nil
			return true
		}
	}
	f.flush()
	expired := x.Caller == "" && x.Session == 0 && x.Stat.Kind == op.TTL
	switch {
	case deleted && expired && role != queue.Stray:
		return true
	case deleted && role == queue.Count && x.Session != 0:
		f.count = new(*x)
		return true
	}
	return f.next(x)
}

// flush must follow the last record.
func (f *withoutQueueWork) flush() {
	if f.count != nil {
		f.next(f.count)
		f.count = nil
	}
}
