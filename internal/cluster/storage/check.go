package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/coord-kv/coord/internal/base/vfs"
)

// CheckDir returns the error with which Open would refuse a directory, judging by the names and permissions of its files. It
// changes nothing, and the directory may be in use or missing.
func CheckDir(dir string) error {
	_, err := vfs.OS().Stat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return refuseCreation(dir, vfs.CanWrite(vfs.Existing(dir)))
	}
	if err != nil {
		return refuseAccess(dir, err)
	}
	if err = prepareDir(vfs.OS(), dir, slog.New(slog.DiscardHandler)); err == nil {
		err = checkAccess(dir)
	}
	if errors.Is(err, fs.ErrNotExist) { // a store has just deleted a file
		return nil
	}
	return err
}

func checkAccess(dir string) error {
	infos, err := vfs.OS().List(dir)
	if err == nil {
		err = vfs.CanWrite(dir)
	}
	for _, i := range infos {
		if err == nil && isOwnFile(i.Name) && i.Name != StandbyMark && i.Name != reserveName && !strings.HasSuffix(i.Name, tempSuffix) { // a start doesn't open these
			err = vfs.CanWrite(path.Join(dir, i.Name))
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return refuseAccess(dir, err)
	}
	return err
}

// CheckFiles returns the error with which Open would refuse a directory because files are missing. It changes nothing, and the directory
// may be in use. It must not take the lock of the manifest, so it misses a lost checkpoint or last log file that only the manifest or the
// watermark names. An open store knows more; see [Store.Repair].
func CheckFiles(dir string) error {
	infos, err := vfs.OS().List(dir)
	if err != nil {
		return nil // CheckDir reports that
	}
	files := listingOf(infos)
	if len(files.segments)+len(files.checkpoints) == 0 && !files.mark {
		return nil
	}
	if !slices.ContainsFunc(infos, func(i vfs.Info) bool { return i.Name == manifestName }) {
		return missingManifest(dir)
	}
	if err := files.checkLog(dir); err != nil {
		return err
	}
	seqs, _ := consecutive(files.segments)
	first := path.Join(dir, segmentFile(seqs[0]))
	base, err := readBase(first)
	if errors.Is(err, fs.ErrNotExist) { // a store has just deleted it
		return nil
	}
	if err != nil {
		return err
	}
	var newest uint64
	for _, name := range files.checkpoints {
		index, _ := strconv.ParseUint(strings.Split(name, "-")[1], 10, 64) // the name has matched checkpointName
		newest = max(newest, index)
	}
	return checkGap(first, base.Index, newest)
}

// readBase returns the last entry before a log file.
func readBase(name string) (Position, error) {
	f, err := vfs.OS().Open(name)
	if err != nil {
		return Position{}, err
	}
	defer f.Close()
	buf := make([]byte, segmentStart)
	n, err := f.ReadAt(buf, 0)
	if err != nil && err != io.EOF {
		return Position{}, fmt.Errorf("couldn't read %s: %w", name, err)
	}
	s, err := parseSegment(name, buf[:n])
	if err != nil {
		return Position{}, err
	}
	return s.header.base, nil
}
