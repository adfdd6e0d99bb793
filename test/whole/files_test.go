package whole

import (
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/test/sick"
	"github.com/coord-kv/coord/test/workload"
)

// damageFiles damages a file of some members, and waits for the repair. No process may be killed before that, because it couldn't start
// again. So this ends the other faults first, and only adds one that kills nothing. test/files has the table of all damages.
func (w *world) damageFiles() {
	w.heal()
	w.Settle()
	victims := []*machine{pick(w, w.members...)}
	kind := pick(w, "wal-*.log", "wal-*.log", "checkpoint-*", "watermark", "manifest")
	damage := pick(w, "deleted", "emptied", "short", "flipped")
	// A member reads all its files too seldom for a storm, but also when it stops.
	hidden := damage == "flipped" || kind == "manifest"
	if !hidden && w.rng.IntN(3) == 0 {
		victims = w.members
	}
	w.count("damaged files")
	for _, m := range victims {
		w.note("%s of %v is %s", m.damage(kind, damage), m, damage)
	}
	if hidden {
		w.inflict("restart", terminate, time.Second, victims...)
		w.heal()
		return
	}
	other := pick(w, pause, unplug, stallLog, breakConnections, handOver, slowDown(pick(w, sick.OfOne...).Slowdown))
	w.inflict("fault during a repair", other, w.between(0, 2*time.Second), pick(w, w.members...))
	w.heal()
	w.wait(6 * time.Second) // a member looks at the names and sizes of its files
	for _, m := range victims {
		w.within(patience, m.Name+" has repaired its files", func() bool {
			s := m.Status()
			return s.Ready && !slices.ContainsFunc(s.Conditions, func(c workload.Condition) bool { return c.Kind == condition.NextStart.ID })
		})
	}
}

// damage damages one of the files that match a pattern, and returns its name. The member may delete that file at the same moment.
func (m *machine) damage(pattern, how string) string {
	w := m.w
	if pattern == "manifest" {
		var keys []string
		workload.Must(m.manifest.Scan("", func(key string, _ []byte) error { keys = append(keys, key); return nil }))
		key := pick(w, keys...)
		if how == "deleted" {
			workload.Must(m.manifest.Commit(nil, []string{key}))
		} else {
			workload.Must(m.manifest.Commit(map[string][]byte{key: []byte("damaged")}, nil))
		}
		return fmt.Sprintf("the value %q in the manifest", key)
	}
	files, _ := m.fs.List(dataDir)
	files = slices.DeleteFunc(files, func(i vfs.Info) bool {
		matches, _ := path.Match(pattern, i.Name)
		return !matches || i.Size == 0
	})
	if len(files) == 0 {
		return "no file"
	}
	file := pick(w, files...)
	name := path.Join(dataDir, file.Name)
	at := w.rng.Int64N(1 + file.Size>>w.rng.IntN(8)/2) // most of a log file is empty
	switch f, err := m.fs.Open(name); {
	case err != nil:
	case how == "deleted":
		m.fs.Remove(name)
	case how == "emptied":
		f.Truncate(0)
	case how == "short":
		f.Truncate(at)
	default:
		m.fs.Flip(name, at, 1)
	}
	return file.Name
}
