package command

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/coord-kv/coord/internal/base/userfile"
)

// replacement is a file that gets new contents.
type replacement struct {
	name    string // the target, after following symbolic links
	text    []byte
	old     []byte
	info    fs.FileInfo // nil if the file doesn't exist yet
	staged  string      // temporary file with the new contents; "" if the file must be written in place
	touched bool
}

// ReplaceFiles writes all files or none. It doesn't touch files that already have the contents. If a file is a symbolic
// link, its target is replaced, and keeps its mode and owner.
func ReplaceFiles(files map[string][]byte) error {
	return ReplaceFilesUntil(context.Background(), files)
}

// ReplaceFilesUntil is ReplaceFiles that waits for the reader of a named pipe only until ctx ends.
func ReplaceFilesUntil(ctx context.Context, files map[string][]byte) (err error) {
	var all []*replacement
	defer func() {
		for _, r := range all {
			if err != nil && r.touched {
				err = errors.Join(err, r.restore())
			}
			if r.staged != "" {
				os.Remove(r.staged)
			}
		}
	}()
	for _, name := range slices.Sorted(maps.Keys(files)) {
		r, err := stage(name, files[name])
		if err != nil {
			return fmt.Errorf("couldn't write %s: %w", name, userfile.WithoutPath(err))
		}
		if r != nil {
			all = append(all, r)
		}
	}
	for _, r := range all {
		if err := r.commit(ctx); err != nil {
			return fmt.Errorf("couldn't write %s: %w", r.name, userfile.WithoutPath(err))
		}
	}
	return nil
}

// stage prepares a replacement, so that the actual replacement is unlikely to fail. It returns nil if nothing has to
// change.
func stage(name string, text []byte) (*replacement, error) {
	// A pipe or a terminal keeps its name: a link such as /dev/stdout can lead to one that has no path.
	if info, err := os.Stat(name); err == nil && !info.IsDir() && !info.Mode().IsRegular() {
		return &replacement{name: name, text: text, info: info}, nil
	}
	name, err := LinkTarget(name)
	if err != nil {
		return nil, err
	}
	r := &replacement{name: name, text: text}
	r.info, err = os.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		r.info = nil
	case err != nil:
		return nil, err
	case r.info.IsDir():
		return nil, syscall.EISDIR
	default:
		if r.old, err = os.ReadFile(name); err != nil {
			return nil, err
		}
		if bytes.Equal(r.old, text) {
			return nil, nil
		}
	}
	r.staged, err = r.beside(text)
	if err != nil && r.info != nil && errors.Is(err, fs.ErrPermission) {
		return r, writable(name) // the directory isn't writable, or the owner can't be kept
	}
	return r, err
}

func writable(name string) error {
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return f.Close()
}

// LinkTarget follows symbolic links. The target needn't exist.
func LinkTarget(name string) (string, error) {
	for range 40 {
		to, err := os.Readlink(name)
		if err != nil {
			return name, nil // not a link
		}
		if !filepath.IsAbs(to) {
			to = filepath.Join(filepath.Dir(name), to)
		}
		name = to
	}
	return "", syscall.ELOOP
}

// beside writes the new contents to a temporary file in the same directory, with the mode and owner of the old file.
// Without an old file, only the owner can read it.
func (r *replacement) beside(text []byte) (name string, err error) {
	f, err := os.CreateTemp(filepath.Dir(r.name), "."+filepath.Base(r.name)+"-*") // creates the file with mode 0600
	if err != nil {
		return "", err
	}
	if r.info != nil {
		err = keepOwner(f, r.info)
		err = errors.Join(err, f.Chmod(r.info.Mode().Perm()))
	}
	if err == nil {
		_, err = f.Write(text)
	}
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		os.Remove(f.Name())
		return "", err
	}
	return f.Name(), nil
}

// commit replaces the file. A file that is a mount point, as in a container, can only be written in place.
func (r *replacement) commit(ctx context.Context) error {
	r.touched = true
	if r.info != nil && !r.info.Mode().IsRegular() {
		done := make(chan error, 1)
		go func() { done <- r.overwrite(r.text) }() // nothing can interrupt opening a pipe, so it may last until the process ends
		select {
		case err := <-done:
			return err
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	if r.staged != "" {
		err := os.Rename(r.staged, r.name)
		if err == nil {
			r.staged = ""
			return nil
		}
		if r.info == nil || (!errors.Is(err, syscall.EBUSY) && !errors.Is(err, syscall.EXDEV)) {
			return err
		}
	}
	return r.overwrite(r.text)
}

func (r *replacement) overwrite(text []byte) error {
	f, err := os.OpenFile(r.name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if r.info.Mode().IsRegular() {
		err = errors.Join(err, f.Truncate(int64(len(text))), f.Sync())
	}
	return errors.Join(err, f.Close())
}

// restore undoes a replacement.
func (r *replacement) restore() error {
	switch {
	case r.info == nil:
		if err := os.Remove(r.name); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	case !r.info.Mode().IsRegular():
		return nil
	}
	if staged, err := r.beside(r.old); err == nil {
		if os.Rename(staged, r.name) == nil {
			return nil
		}
		os.Remove(staged)
	}
	return r.overwrite(r.old)
}
