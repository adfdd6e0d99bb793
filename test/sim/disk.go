package sim

import (
	"errors"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/storage"
)

// disk is what remains of a member after its process has ended.
type disk struct {
	w        *world
	fs       *vfs.Mem
	manifest *storage.MemManifest
}

func newDisk(w *world) *disk {
	return &disk{w: w, fs: vfs.NewMem(), manifest: storage.NewMemManifest()}
}

var (
	errDead = errors.New("the process has ended")
	errDisk = errors.New("input/output error")
)

// diskAccess is how a process uses its disk. It can end the process in the middle of an operation, or make an operation
// fail.
type diskAccess struct {
	d      *disk
	dead   bool
	failIn int   // if counts is set: number of operations until the failure
	err    error // the error of the last operation; nil ends the process instead
	counts bool
	syncs  int // number of syncs so far
}

// hook is called before each operation on a file.
func (g *diskAccess) hook(o vfs.Op) vfs.Fault {
	if o.Kind == vfs.OpSync || o.Kind == vfs.OpSyncDir {
		g.syncs++
	}
	return g.fault(o.Changes())
}

func (g *diskAccess) fault(changes bool) vfs.Fault {
	if g.dead {
		return vfs.Fault{Err: errDead}
	}
	if !changes {
		return vfs.Fault{}
	}
	if !g.counts {
		return vfs.Fault{}
	}
	g.failIn--
	if g.failIn > 0 {
		return vfs.Fault{}
	}
	g.counts = false
	if g.err != nil {
		return vfs.Fault{Err: g.err}
	}
	g.dead = true
	return vfs.Fault{Err: errDead, After: g.d.w.chance(50)}
}

// failAfter ends the process after that many write operations. If err isn't nil, the last operation returns err
// instead.
func (g *diskAccess) failAfter(operations int, err error) {
	g.counts = true
	g.failIn = operations
	g.err = err
}

// options returns the options for the store of this process.
func (g *diskAccess) options(segment int64) storage.Options {
	return storage.Options{
		FS: vfs.Hooked(g.d.fs, g.hook), Dir: "/data", SegmentBytes: segment,
		Manifest: func(dir string, create bool) (storage.Manifest, error) {
			m, err := g.d.manifest.Open(dir, create)
			return &faultyManifest{m, g}, err
		},
	}
}

// faultyManifest makes commits atomic: if the process ends during a commit, all of it is stored or nothing.
type faultyManifest struct {
	storage.Manifest
	g *diskAccess
}

func (m *faultyManifest) Commit(set map[string][]byte, drop []string) error {
	fault := m.g.fault(true)
	if fault.Err != nil && !fault.After {
		return fault.Err
	}
	if err := m.Manifest.Commit(set, drop); err != nil {
		return err
	}
	return fault.Err
}
