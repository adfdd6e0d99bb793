package vfs

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"
)

var largeContent = bytes.Repeat([]byte("data"), freeStep)

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func largeFile(t *testing.T) (name string) {
	name = filepath.Join(t.TempDir(), "large")
	succeed(t, os.WriteFile(name, largeContent, 0o600))
	return name
}

// remove returns when the background work has ended too.
func remove(t *testing.T, name string) {
	synctest.Test(t, func(t *testing.T) { succeed(t, OS().Remove(name)) })
}

// Whoever can still reach a removed file finds all of it, for example a tool that copies the data directory.
func TestRemoveKeepsWhatOthersRead(t *testing.T) {
	type reader func() ([]byte, error)
	for way, reach := range map[string]func(t *testing.T, name string) reader{
		"hard link": func(t *testing.T, name string) reader {
			succeed(t, os.Link(name, name+".copy"))
			return func() ([]byte, error) { return os.ReadFile(name + ".copy") }
		},
		"target of a symbolic link": func(t *testing.T, name string) reader {
			succeed(t, os.Rename(name, name+".target"), os.Symlink(name+".target", name))
			return func() ([]byte, error) { return os.ReadFile(name + ".target") }
		},
		"descriptor": func(t *testing.T, name string) reader {
			f, err := os.Open(name)
			succeed(t, err)
			t.Cleanup(func() { f.Close() })
			return func() ([]byte, error) { return io.ReadAll(f) }
		},
		"mapping": func(t *testing.T, name string) reader {
			f, err := os.Open(name)
			succeed(t, err)
			mapped, err := unix.Mmap(int(f.Fd()), 0, len(largeContent), unix.PROT_READ, unix.MAP_SHARED)
			succeed(t, err, f.Close())
			t.Cleanup(func() { unix.Munmap(mapped) })
			return func() ([]byte, error) { return mapped, nil }
		},
	} {
		t.Run(way, func(t *testing.T) {
			name := largeFile(t)
			read := reach(t, name)
			remove(t, name)
			if got, err := read(); err != nil || !bytes.Equal(got, largeContent) {
				t.Errorf("read %d bytes after Remove (%v), want the %d that were written", len(got), err, len(largeContent))
			}
		})
	}
}

// The kernel is left with one step to free, whether Remove or a reader has the file last.
func TestLargeFileIsFreedInSteps(t *testing.T) {
	for _, last := range []string{"Remove", "Close"} {
		name := largeFile(t)
		f, err := OS().Open(name)
		succeed(t, err)
		if free, _, _ := OS().Free(filepath.Dir(name)); free < 2*ampleSpace || !overwritesInPlace(f.(osFile)) {
			f.Close()
			t.Skip("this needs ext4 or XFS with 2 GiB free")
		}
		observer, err := os.OpenFile(name, unix.O_PATH, 0) // it can't read, so it doesn't prevent the lease
		succeed(t, err)
		if last == "Remove" {
			succeed(t, f.Close())
			remove(t, name)
		} else {
			remove(t, name)
			synctest.Test(t, func(t *testing.T) { succeed(t, f.Close()) })
		}
		info, err := observer.Stat()
		succeed(t, err, observer.Close())
		if info.Size() > freeStep {
			t.Errorf("%s has left %d bytes to be freed at once, want at most %d", last, info.Size(), freeStep)
		}
	}
}

func TestNeededSpaceIsFreedAtOnce(t *testing.T) {
	dir := t.TempDir()
	f, err := OS().Create(filepath.Join(dir, "reserve"))
	succeed(t, err)
	defer f.Close()
	if !overwritesInPlace(f.(osFile)) {
		t.Skip("this needs ext4 or XFS")
	}
	succeed(t, f.Preallocate(4*freeStep))
	if f.(osFile).spaceCanWait(4 * freeStep) {
		t.Error("a reserve would be freed in the background")
	}
	_, err = f.WriteAt(largeContent, 0)
	succeed(t, err)
	free, _, err := OS().Free(dir)
	succeed(t, err)
	if f.(osFile).spaceCanWait(free) {
		t.Error("a file as large as the free space would be freed in the background")
	}
}
