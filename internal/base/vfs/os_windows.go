package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"

	"golang.org/x/sys/windows"
)

// NoFollow is 0, because os.OpenFile can't refuse a symbolic link on Windows.
const NoFollow = 0

// MaxSpareMapping is 0, because Windows extends a file to the size of its memory mapping.
const MaxSpareMapping = 0

// Mode returns the mode of a file without permissions for other users. Go reports those for every file, but Windows
// uses access control lists instead.
func Mode(i fs.FileInfo) fs.FileMode { return i.Mode() &^ 0o077 }

// Unlock does nothing, because Windows releases locks when the file is closed.
func Unlock(*os.File) {}

// openOS opens a file that can be renamed and removed while it is open, unlike those of os.OpenFile.
func openOS(name string, flag int) (File, error) {
	create := uint32(windows.OPEN_EXISTING)
	if flag&os.O_CREATE != 0 {
		create = windows.CREATE_NEW
	}
	return createFile(name, windows.FILE_SHARE_READ|windows.FILE_SHARE_WRITE|windows.FILE_SHARE_DELETE, create)
}

func createFile(name string, share, create uint32) (File, error) {
	var handle windows.Handle
	path, err := windows.UTF16PtrFromString(name)
	if err == nil {
		handle, err = windows.CreateFile(path, windows.GENERIC_READ|windows.GENERIC_WRITE, share, nil, create, windows.FILE_ATTRIBUTE_NORMAL, 0)
	}
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return osFile{os.NewFile(uintptr(handle), name)}, nil
}

// SyncDir doesn't sync, because Windows documents no way to do that. A power failure can therefore lose files, which
// is acceptable only for development.
func (osFS) SyncDir(dir string) error {
	_, err := os.Stat(dir)
	return err
}

func (osFS) Lock(name string) (io.Closer, error) {
	f, err := createFile(name, 0, windows.OPEN_ALWAYS)
	if errors.Is(err, windows.ERROR_SHARING_VIOLATION) {
		err = &fs.PathError{Op: "lock", Path: name, Err: ErrLocked}
	}
	return f, err
}

func (osFS) Free(dir string) (free, total int64, err error) {
	var available, size uint64
	path, err := windows.UTF16PtrFromString(dir)
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(path, &available, &size, nil)
	}
	if err != nil {
		return 0, 0, &fs.PathError{Op: "GetDiskFreeSpaceEx", Path: dir, Err: err}
	}
	return int64(min(available, unlimited)), int64(min(size, unlimited)), nil
}

func (osFS) LacksInodes(string) bool { return false }

func datasync(f *os.File) error { return f.Sync() }

// allocate extends the file, which reserves the space on NTFS.
func allocate(f *os.File, off, n int64) error { return f.Truncate(off + n) }

// CanWrite only checks that a file exists. Windows can't tell more without opening it.
func CanWrite(name string) error {
	_, err := os.Stat(name)
	return err
}

// Deleted is false, because Windows lets nobody delete an open file.
func (osFile) Deleted() bool { return false }
