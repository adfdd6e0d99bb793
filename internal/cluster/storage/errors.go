package storage

import (
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
)

// ErrDisk marks an error after which the content of the disk is unknown. All later calls of the store return it too,
// and nothing is retried. The process has to end, and reads the disk again when it restarts.
var ErrDisk = errors.New("the disk failed")

// ErrNoSpace marks an error of a full file system. The directory is unchanged, and the call can be repeated.
var ErrNoSpace = errors.New("no space left in the data directory")

// ErrMoved is the error while [Store.Moved] is true. Like after ErrNoSpace, the call can be repeated. The member doesn't stop,
// because its memory may have the only copy of the data.
var ErrMoved error = movedError{}

type movedError struct{}

func (movedError) Error() string        { return "the open log file is no longer in the data directory" }
func (movedError) Is(target error) bool { return target == ErrNoSpace }

// ErrLost marks the error for a file that another program has deleted or shortened. The store goes on; see [Store.Repair].
var ErrLost = errors.New("a file is lost")

// ErrNoFiles marks an error of a process or system without a free file descriptor. The call can be repeated.
var ErrNoFiles = errors.New("out of file descriptors")

// ErrClosed is the error of a closed store.
var ErrClosed = errors.New("the data directory is closed")

// ErrUnreachable is the error for a checkpoint that can't become current, because the log doesn't continue from it.
var ErrUnreachable = errors.New("the log doesn't reach the checkpoint")

// CorruptError says that a file is damaged in a way that a power failure can't cause.
type CorruptError struct {
	File   string // path
	Offset int64  // of the damage, in bytes; negative if unknown
	Reason string
}

func (e *CorruptError) Error() string {
	if e.Offset < 0 {
		return fmt.Sprintf("%s is damaged: %s", e.File, e.Reason)
	}
	return fmt.Sprintf("%s is damaged at byte %d: %s", e.File, e.Offset, e.Reason)
}

// RefusedError says why a directory can't be used although it isn't damaged.
type RefusedError struct {
	Path    string
	Problem string
	Remedy  string // what the user can do
}

func (e *RefusedError) Error() string {
	return fmt.Sprintf("%s: %s; %s", e.Path, e.Problem, e.Remedy)
}

// stickyError stores the first fatal error. All parts of a store check it first, so that no write follows a failed one.
type stickyError struct{ err atomic.Pointer[error] }

func (l *stickyError) check() error {
	if err := l.err.Load(); err != nil {
		return *err
	}
	return nil
}

// fatal stores err as an ErrDisk, and returns the first fatal error.
func (l *stickyError) fatal(err error) error {
	err = fmt.Errorf("%w: %w", ErrDisk, err)
	l.err.CompareAndSwap(nil, &err)
	return *l.err.Load()
}

func (l *stickyError) close() { l.err.CompareAndSwap(nil, &closed) }

var closed = ErrClosed

// classify returns ErrNoSpace or ErrNoFiles. Any other error is fatal. Call it only if a failure leaves no partial
// change.
func (l *stickyError) classify(err error) error {
	switch {
	case isFull(err):
		return fmt.Errorf("%w: %w", ErrNoSpace, err)
	case (errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)) && !errors.Is(err, errSync):
		return fmt.Errorf("%w: %w", ErrNoFiles, err)
	}
	return l.fatal(err)
}

// errSync marks a failed sync. It is fatal even if the error code means a full file system.
var errSync = errors.New("sync failed")

func syncFailed(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", errSync, err)
}

func isFull(err error) bool {
	return (errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)) && !errors.Is(err, errSync)
}
