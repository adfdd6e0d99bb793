package storage

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/coord-kv/coord/internal/base/vfs"
)

// Verify reads everything that the next start would read, and reports damage for Repair. It doesn't delay writes. pace is called with
// the size before each read, and may wait. An error from pace ends the reading and is returned. With fromDisk, the reads bypass the
// kernel's cache, which would hide the damage of a disk.
func (s *Store) Verify(fromDisk bool, pace func(bytes int) error) error {
	v := &verifier{Store: s, fromDisk: fromDisk, pace: pace}
	s.mu.Lock()
	current, owner := s.current, ids{s.identity.ClusterID, s.identity.MemberID}
	s.mu.Unlock()
	for _, file := range s.logFiles() {
		name := s.path(segmentFile(file.seq))
		v.file(name, func(f vfs.File) error { return verifySegment(f, name, owner, file) })
	}
	if current != nil {
		name := s.path(current.File)
		v.file(name, func(f vfs.File) error { return verifyCheckpoint(f, name, current) })
	}
	v.manifest()
	return v.stopped
}

// verifier is one call of Verify.
type verifier struct {
	*Store
	fromDisk bool
	pace     func(bytes int) error
	stopped  error // of pace
}

// goesOn waits until that many bytes may be read, and returns false if the reading is to end.
func (v *verifier) goesOn(bytes int) bool {
	if v.stopped == nil {
		v.stopped = v.pace(bytes)
	}
	return v.stopped == nil
}

// file verifies one file. A missing one is left to Repair, which knows whether the store still needs it. In a directory that isn't the
// store's own at the moment, the files prove nothing.
func (v *verifier) file(name string, verify func(vfs.File) error) {
	pin := vfs.NewPin(v.fs, name)
	if !v.goesOn(0) || pin == (vfs.Pin{}) {
		return
	}
	f, err := v.fs.Open(name)
	if err == nil {
		defer f.Close()
		if v.fromDisk {
			f.Uncache()
		}
		err = verify(slowFile{f, pin, v})
	}
	if err == nil || v.stopped != nil || pin.Moved() {
		return
	}
	if inPlace, _ := v.Whereabouts(); inPlace {
		_ = v.readFailed(v.fs, name, err) // Repair returns it
	}
}

// slowFile reads at the pace of a verifier.
type slowFile struct {
	vfs.File
	pin vfs.Pin
	v   *verifier
}

var errInterrupted = errors.New("the reading was interrupted")

func (f slowFile) ReadAt(p []byte, off int64) (int, error) {
	// A file that the store has deleted meanwhile keeps its space on the disk while it is open.
	if !f.v.goesOn(len(p)) || f.pin.Moved() {
		return 0, errInterrupted
	}
	return f.File.ReadAt(p, off)
}

// verifySegment verifies the records of a log file up to its end. Unlike parseSegment, it needs no memory for the file.
func verifySegment(f vfs.File, name string, owner ids, file walFile) error {
	r := bufio.NewReaderSize(io.NewSectionReader(f, 0, file.end), int(min(file.end, blockSize)))
	off := int64(0)
	read := func(p []byte) error {
		_, err := io.ReadFull(r, p)
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			return &CorruptError{name, off, "the data ends too early"}
		}
		if err != nil {
			return fmt.Errorf("couldn't read %s: %w", name, err)
		}
		return nil
	}
	buf := make([]byte, pageBytes)
	if err := read(buf[:segmentStart]); err != nil {
		return err
	}
	s, err := parseSegment(name, buf[:segmentStart])
	if err != nil {
		return &CorruptError{name, 0, "its header is invalid"}
	}
	if s.header.ids != owner || s.header.seq != file.seq {
		return &CorruptError{name, preamble, "it is another log file with the wrong name"}
	}
	for off = segmentStart; off < file.end; {
		if err := read(buf[:recordHeader]); err != nil {
			return err
		}
		stored, length := binary.LittleEndian.Uint32(buf), int64(binary.LittleEndian.Uint32(buf[4:]))
		crc := recordSum(s.crc, buf[:recordHeader])
		for left := length; left > 0; left -= pageBytes {
			part := buf[:min(left, pageBytes)]
			if err := read(part); err != nil {
				return err
			}
			crc = chain(crc, part)
		}
		if crc != stored {
			return &CorruptError{name, off, "a record's checksum doesn't match"}
		}
		s.crc, off = crc, off+recordHeader+length
	}
	return nil
}

// manifest verifies each value, and then that the manifest has no others.
func (v *verifier) manifest() {
	uncache := func() {
		if bolt, ok := v.values.m.(*boltManifest); ok && v.fromDisk {
			bolt.uncache()
		}
	}
	defer uncache()
	for i, key := range v.values.keys("") {
		if i%256 == 0 { // or the whole file would stay in the page cache
			uncache()
		}
		value, err := v.values.get(key) // it reports damage
		if err != nil || !v.goesOn(len(value)) {
			return
		}
	}
	v.values.mu.Lock()
	defer v.values.mu.Unlock()
	if _, err := openValues(v.values.m, v.dir, &v.faults); err != nil {
		_ = v.damage(v.values.name, err) // Repair returns it
	}
}
