package vfs

import (
	"errors"
	"io"
	"io/fs"
)

// SectorSize is the number of bytes that a disk writes atomically.
const SectorSize = 512

// ErrLocked is the error of FS.Lock if the file is already locked, by this or another process.
var ErrLocked = errors.New("locked by another process")

// FS is a file system. Names are paths with slashes. With errors.Is, errors match fs.ErrNotExist, fs.ErrExist,
// fs.ErrPermission and the syscall numbers (ENOSPC, EIO). All methods may be called by any goroutine.
type FS interface {
	// Create creates an empty file with mode 0600 and opens it. If the file exists, the error is fs.ErrExist.
	Create(name string) (File, error)
	// Open opens an existing regular file for reading and writing. It doesn't follow symbolic links.
	Open(name string) (File, error)
	// Rename renames a file within its directory. It replaces an existing file with the new name.
	Rename(from, to string) error
	// Remove removes the name of a file.
	Remove(name string) error
	// List returns the content of a directory, sorted by name.
	List(dir string) ([]Info, error)
	// Stat describes a file or directory. It follows a symbolic link only if the name ends in a slash.
	Stat(name string) (Info, error)
	// MkdirAll creates a directory with mode 0700, and missing parents, durably. An existing directory stays unchanged.
	MkdirAll(dir string) error
	// SyncDir makes the names in the directory durable.
	SyncDir(dir string) error
	// Lock creates the file if necessary, and locks it until the closer is called or the process ends. It never waits.
	Lock(name string) (io.Closer, error)
	// Free returns the number of bytes that an unprivileged process can still store in the directory's file system, and
	// the number if that were empty. If the file system doesn't report sizes, both are very high.
	Free(dir string) (free, total int64, err error)
	// LacksInodes reports whether no file can be created in the directory, however many bytes are free.
	LacksInodes(dir string) bool
}

// File is an open file. Several goroutines may call ReadAt and WriteAt at the same time if their ranges don't overlap.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Sync makes the content and the size durable, but not the times (fdatasync). It must not be called again after an
	// error.
	Sync() error
	// Truncate sets the size in bytes. A new part reads as zeros.
	Truncate(size int64) error
	// Preallocate makes the file at least size bytes long, with zeros, and reserves the space, so that later writes
	// can't find the disk full.
	Preallocate(size int64) error
	// Size returns the size in bytes.
	Size() (int64, error)
	// Deleted reports whether the file is known to have no name any more.
	Deleted() bool
	// Uncache asks the kernel to drop its copy of the file, so that the next read comes from the disk.
	Uncache()
	// StartWriteback asks the kernel to begin writing the file to the disk. It makes nothing
	// durable, and leaves errors to the next Sync.
	StartWriteback()
}

// Info describes a file or a directory.
type Info struct {
	Name string // without its directory
	Size int64  // bytes
	Mode fs.FileMode

	// One of these identifies the file, for a Pin.
	real fs.FileInfo
	mem  *content
}
