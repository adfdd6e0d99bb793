package zkmove

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
)

// maxField is the maximum length of a path, data or a record. ZooKeeper's own limit is 1 MiB unless it is raised.
const maxField = 64 << 20

const useAnother = "import the files of another server of the ensemble"

// stream reads a file in pieces. After the first error, it returns no bytes.
type stream struct {
	name   string
	in     *bufio.Reader
	offset int64
	large  bytes.Buffer
	err    error
}

func newStream(name string, r io.Reader) *stream {
	return &stream{name: name, in: bufio.NewReaderSize(r, 64<<10)}
}

// upTo returns the next n bytes, or fewer at the end. They are valid until the next call.
func (s *stream) upTo(n int) (b []byte) {
	var err error
	switch {
	case s.err != nil:
		return nil
	case n <= s.in.Size():
		b, err = s.in.Peek(n)
		s.in.Discard(len(b))
	default:
		s.large.Reset()
		_, err = io.CopyN(&s.large, s.in, int64(n))
		b = s.large.Bytes()
	}
	s.offset += int64(len(b))
	if err != nil && err != io.EOF {
		s.broken(err)
	}
	return b
}

// broken records an error of the reader.
func (s *stream) broken(err error) {
	if _, system := errors.AsType[*fs.PathError](err); system {
		s.err = &Error{s.name, s.offset, unreadable(s.name, err).Why, useAnother}
	} else {
		s.fail(s.offset, "the compressed data is damaged: %v", err)
	}
}

// fail records damage, unless there is an error already.
func (s *stream) fail(offset int64, format string, args ...any) {
	if s.err == nil {
		s.err = &Error{s.name, offset, fmt.Sprintf(format, args...), useAnother}
	}
}

// restIsZero reads to the end, and reports whether there are only zeros.
func (s *stream) restIsZero() bool {
	for b := s.upTo(s.in.Size()); len(b) > 0; b = s.upTo(s.in.Size()) {
		if !isZero(b) {
			return false
		}
	}
	return true
}

func isZero(b []byte) bool { return bytes.Count(b, []byte{0}) == len(b) }

// A file begins with four letters, the version of its format, and a number without meaning.
const (
	snapshotMagic = "ZKSN\x00\x00\x00\x02"
	logMagic      = "ZKLG\x00\x00\x00\x02"
	headerBytes   = 16
)
