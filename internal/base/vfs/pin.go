package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
)

// Pin remembers which file has a name, and how long that file is. The file must stay open, or a new file could get its number.
type Pin struct {
	fs   FS // nil if the file is unknown
	name string
	file Info
}

// NewPin returns the pin of a file that the caller has just opened.
func NewPin(fsys FS, name string) Pin {
	file, err := fsys.Stat(name)
	if err != nil {
		return Pin{}
	}
	return Pin{fsys, name, file}
}

// Moved reports whether the name leads to another file now, or to none. Other errors, such as a missing permission or a file
// server that is away, say nothing about the file.
func (p Pin) Moved() bool {
	moved, _ := p.look()
	return moved
}

// Changed reports whether the file has moved, or has become shorter.
func (p Pin) Changed() bool {
	moved, shorter := p.look()
	return moved || shorter
}

// Find returns the name that the file has now, or "" if it has none or the system doesn't tell; only Linux does. open is the open file.
func (p Pin) Find(open io.Closer) string {
	f, ok := open.(*os.File)
	if !ok || p.fs == nil {
		return ""
	}
	name, err := os.Readlink(fmt.Sprint("/proc/self/fd/", f.Fd()))
	if err != nil {
		return ""
	}
	if now, err := p.fs.Stat(name); err != nil || !p.file.sameFile(now) { // the link of a deleted file has its last name
		return ""
	}
	return name
}

func (p Pin) look() (moved, shorter bool) {
	if p.fs == nil {
		return false, false
	}
	if size, ok := p.inPlace(); ok {
		return false, size < p.file.Size
	}
	now, err := p.fs.Stat(p.name)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR), false
	}
	return !p.file.sameFile(now), now.Size < p.file.Size
}

func (i Info) sameFile(other Info) bool {
	if i.real != nil {
		return os.SameFile(i.real, other.real)
	}
	return i.mem == other.mem
}
