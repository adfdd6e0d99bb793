// Package records writes, reads and hashes the records of which a state consists, without knowing their meaning. A stream is a
// magic string and records. Each record is
//
//	tag (1 byte) | length (varint) | that many bytes
package records

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"github.com/coord-kv/coord/op/wire"
)

const bufferSize = 64 << 10

// Writer writes a stream. After an error, all its methods return that.
type Writer struct {
	w *bufio.Writer
	n int64
}

// NewWriter starts a stream.
func NewWriter(to io.Writer, magic string) *Writer {
	w := &Writer{w: bufio.NewWriterSize(to, bufferSize)}
	w.write([]byte(magic))
	return w
}

func (w *Writer) write(p []byte) error {
	n, err := w.w.Write(p)
	w.n += int64(n)
	return err
}

// Record writes a record.
func (w *Writer) Record(tag byte, p []byte) error {
	w.write(binary.AppendUvarint(append(w.w.AvailableBuffer(), tag), uint64(len(p))))
	return w.write(p)
}

// Flush writes what is buffered, and returns the length of the stream.
func (w *Writer) Flush() (int64, error) { return w.n, w.w.Flush() }

// Reader reads a stream. If that ends too early, the error is io.ErrUnexpectedEOF.
type Reader struct {
	in     *bufio.Reader
	buf    bytes.Buffer
	length [binary.MaxVarintLen64]byte
}

// NewReader returns a reader, on which Start must be called first.
func NewReader(r io.Reader) *Reader { return &Reader{in: bufio.NewReaderSize(r, bufferSize)} }

// Start reads the magic string.
func (r *Reader) Start(magic string) error {
	head := make([]byte, len(magic))
	_, err := io.ReadFull(r.in, head)
	if err == nil && string(head) != magic {
		return errors.New("unknown format")
	}
	return unexpectedEOF(err)
}

// End returns nil if the stream has nothing more. It passes on the error of the source, which may
// verify a checksum only at its end.
func (r *Reader) End() error {
	switch _, err := r.in.Peek(1); err {
	case io.EOF:
		return nil
	case nil:
		return errors.New("data after the end")
	default:
		return err
	}
}

// Next returns a record, which is valid until the next call of any method.
func (r *Reader) Next() (tag byte, p []byte, err error) {
	if tag, err = r.in.ReadByte(); err != nil {
		return 0, nil, unexpectedEOF(err)
	}
	size, err := r.size()
	if err != nil {
		return 0, nil, err
	}
	if size <= bufferSize {
		p, err = r.in.Peek(int(size))
		r.in.Discard(len(p))
		return tag, p, unexpectedEOF(err)
	}
	// The length may be damaged too, so the buffer grows only with the data that arrives.
	r.buf.Reset()
	_, err = io.CopyN(&r.buf, r.in, int64(min(size, 1<<40)))
	return tag, r.buf.Bytes(), unexpectedEOF(err)
}

// size reads the length of a record.
func (r *Reader) size() (uint64, error) {
	b := r.length[:0]
	for len(b) == 0 || (b[len(b)-1] >= 0x80 && len(b) < binary.MaxVarintLen64) {
		c, err := r.in.ReadByte()
		if err != nil {
			return 0, unexpectedEOF(err)
		}
		b = append(b, c)
	}
	w := wire.NewReader(b)
	size := w.Uint()
	return size, w.Done()
}

// unexpectedEOF returns err, but io.ErrUnexpectedEOF for io.EOF, which would mean a regular end.
func unexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
