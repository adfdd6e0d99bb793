package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Existing returns a path of the real file system, or its nearest ancestor that isn't missing. MkdirAll begins there.
func Existing(name string) string {
	name = filepath.Clean(name)
	if _, err := os.Stat(name); errors.Is(err, fs.ErrNotExist) && filepath.Dir(name) != name {
		return Existing(filepath.Dir(name))
	}
	return name
}
