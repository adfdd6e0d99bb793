package vfs

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// Pin remembers which file has a name. The file must stay open, or a new file could get its number.
type Pin struct {
	name string
	file fs.FileInfo // nil if the file can't move
}

// NewPin returns the pin of a file. Only files of the real file system can be moved by others.
func NewPin(fsys FS, name string) Pin {
	if fsys != OS() {
		return Pin{}
	}
	file, _ := os.Lstat(name) // the caller has just opened it
	return Pin{name, file}
}

// Moved reports whether the name leads to another file now, or to none. Other errors, such as a missing permission or a file
// server that is away, say nothing about the file.
func (p Pin) Moved() bool {
	if p.file == nil {
		return false
	}
	now, err := os.Lstat(p.name)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
	}
	return !os.SameFile(p.file, now)
}
