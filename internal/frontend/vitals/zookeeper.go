package vitals

import (
	"iter"
	"slices"

	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/op"
)

const maxMixedLocks = 10

func (c caller) importedSessions() (n int) {
	for s := range c.view.Sessions(0) {
		if !s.ZooKeeper {
			continue
		}
		if _, imported := jute.ImportedAt(s.Metadata); imported {
			n++
		}
	}
	return n
}

// mixedLocks returns directories with lock nodes of several schemes. Only ZooKeeper's clients cause that, because coord's own
// follow the first node or leave.
func (c caller) mixedLocks() (all []health.MixedLock) {
	examined := 0
	for dir := range c.zooKeeperLocks() {
		var l health.MixedLock
		for n := range c.view.Order(dir) {
			scheme := locknode.Family(n.Name)
			if locknode.Slots(n.Name) > 0 {
				scheme = "semaphore"
			}
			if scheme != "" && !slices.Contains(l.Schemes, scheme) {
				l.Schemes = append(l.Schemes, scheme)
			}
			examined++
			if examined >= maxExamined {
				break
			}
		}
		if len(l.Schemes) > 1 {
			if c.maySee(dir) {
				l.Path = dir
			}
			all = append(all, l)
		}
		if examined >= maxExamined || len(all) == maxMixedLocks {
			break
		}
	}
	return all
}

// zooKeeperLocks yields each directory in which a ZooKeeper client has a lock node.
func (c caller) zooKeeperLocks() iter.Seq[string] {
	return func(yield func(string) bool) {
		seen, examined := map[string]bool{}, 0
		for s := range c.view.Sessions(0) {
			if !s.ZooKeeper {
				continue
			}
			for path := range s.Ephemerals() {
				examined++
				if examined > maxExamined {
					return
				}
				if dir := op.Parent(path); locknode.Family(path) != "" && !seen[dir] {
					seen[dir] = true
					if !yield(dir) {
						return
					}
				}
			}
		}
	}
}
