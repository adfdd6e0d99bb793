package storage

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/base/wakeup"
)

// faults is the one place to which all parts of a store report a problem with a file. They repair nothing themselves: Store.Repair
// decides what follows. The zero value is ready, and is safe for concurrent use.
type faults struct {
	failed atomic.Pointer[error] // the first failed write, or ErrClosed
	wake   chan struct{}         // see Store.Faults; may be nil

	mu       sync.Mutex
	damaged  map[string]error // by path
	repaired map[string]error // what was wrong, by path; see Store.Repairs
}

// check returns an error if nothing may be written. Each write calls it first, so that none follows a failed one.
func (f *faults) check() error {
	if err := f.failed.Load(); err != nil {
		return *err
	}
	return nil
}

func (f *faults) close() { f.failed.Store(&closed) }

func (f *faults) isClosed() bool { return f.failed.Load() == &closed }

var closed = ErrClosed

func (f *faults) signal() { wakeup.Signal(f.wake) }

// writeFailed reports a write with an unknown result, and returns the first such error as an ErrDisk.
func (f *faults) writeFailed(err error) error {
	err = fmt.Errorf("%w: %w", ErrDisk, err)
	if f.failed.CompareAndSwap(nil, &err) {
		f.signal()
	} else if first := f.check(); first != nil {
		return first
	}
	return err
}

// classify reports a failed attempt to add a file to the log. A lack of space or file descriptors leaves no partial change.
func (f *faults) classify(err error) error {
	if lack := shortage(err); lack != nil {
		return lack
	}
	return f.writeFailed(err)
}

// tempFailed reports an error of an unfinished file, which no start needs. The caller deletes the file, and may begin again.
func (f *faults) tempFailed(err error) error {
	if isUncertain(err) || shortage(err) != nil {
		return f.classify(err)
	}
	return lost{err}
}

// readFailed reports a file that the next start needs, and that is missing, short, damaged or unreadable.
func (f *faults) readFailed(fsys vfs.FS, name string, err error) error {
	if lack := shortage(err); lack != nil {
		return lack
	}
	if errors.Is(err, syscall.EACCES) {
		return lost{err} // a wrong owner or mode says nothing about the content, and CheckDir reports it
	}
	if isWriteProtected(err) && probeWriting(fsys, path.Dir(name)) != nil {
		return lost{err} // the same for a read-only directory, which Repair reports
	}
	return f.damage(name, err)
}

// isWriteProtected reports whether an error comes from a read-only file system or an immutable file. Reads get it too, because files
// are opened for both.
func isWriteProtected(err error) bool {
	return errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.EPERM)
}

// probeWriting returns an error if a data directory is write-protected. It changes nothing. access(2) wouldn't do: it allows writes
// to an ext4 that has stopped after an error.
func probeWriting(fsys vfs.FS, dir string) error {
	f, err := fsys.Open(path.Join(dir, markName))
	if err == nil {
		f.Close()
	} else if isWriteProtected(err) {
		return err
	}
	return nil
}

// damage records that a file has to be replaced, and returns the reason as an ErrLost.
func (f *faults) damage(name string, err error) error {
	if !errors.Is(err, ErrLost) {
		err = lost{err}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.damaged[name] == nil {
		if f.damaged == nil {
			f.damaged = map[string]error{}
		}
		f.damaged[name] = err
		f.signal()
	}
	return err
}

// damageOf returns the first report of a file, or nil.
func (f *faults) damageOf(name string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.damaged[name]
}

// replaced forgets the damage of a file, because the name is gone or leads to a new file.
func (f *faults) replaced(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if why := f.damaged[name]; why != nil {
		delete(f.damaged, name)
		f.noteRepairLocked(name, why)
	}
}

func (f *faults) noteRepair(name string, why error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.noteRepairLocked(name, why)
}

func (f *faults) noteRepairLocked(name string, why error) {
	if f.repaired == nil {
		f.repaired = map[string]error{}
	}
	f.repaired[name] = why
}

// Repairs returns what was wrong with each file that was replaced since the last call.
func (s *Store) Repairs() (causes []error) {
	f := &s.faults
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(f.repaired)) {
		causes = append(causes, f.repaired[name])
	}
	clear(f.repaired)
	return causes
}

// shortage returns err as an ErrNoSpace or an ErrNoFiles, or nil if it is neither.
func shortage(err error) error {
	switch {
	case isFull(err):
		return fmt.Errorf("%w: %w", ErrNoSpace, err)
	case (errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)) && !isUncertain(err):
		return fmt.Errorf("%w: %w", ErrNoFiles, err)
	}
	return nil
}
