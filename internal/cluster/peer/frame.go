package peer

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// A frame on the wire, with big-endian integers:
//
//	+-----------+---------+-----------+---------...
//	| length 4  | kind 1  | CRC32C 4  | payload
//	+-----------+---------+-----------+---------...
//
// length is that of the payload. The checksum covers length, kind and payload, so a frame that is read at a wrong
// position or with a damaged length is rejected.
const frameHeader = 9

// Kinds of frames that the package itself uses, above MaxKind.
const (
	kindPing    = 0xF0 + iota // 8 bytes, which the response repeats
	kindPong                  // the 8 bytes of the ping; empty if only to show that data is arriving
	kindOffer                 // a snapshot's size and header
	kindResume                // the offset at which the receiver wants the transfer to start
	kindChunk                 // offset and bytes
	kindVerdict               // one byte, 1 for accepted, and the reason otherwise
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var errChecksum = errors.New("peer: the checksum of a frame doesn't match")

// appendHeader appends the header of a frame whose payload consists of the parts.
func appendHeader(b []byte, kind uint8, parts ...[]byte) []byte {
	length := 0
	for _, p := range parts {
		length += len(p)
	}
	head := binary.BigEndian.AppendUint32(b, uint32(length))
	head = append(head, kind)
	sum := crc32.Update(0, castagnoli, head[len(b):])
	for _, p := range parts {
		sum = crc32.Update(sum, castagnoli, p)
	}
	return binary.BigEndian.AppendUint32(head, sum)
}

// writeFrame writes a frame to the buffer. The payload consists of the parts, which aren't retained.
func writeFrame(w *bufio.Writer, kind uint8, parts ...[]byte) error {
	if _, err := w.Write(appendHeader(w.AvailableBuffer(), kind, parts...)); err != nil {
		return err
	}
	for _, p := range parts {
		if _, err := w.Write(p); err != nil {
			return err
		}
	}
	return nil
}

// frameReader reads frames with a payload of up to max bytes.
type frameReader struct {
	r    *bufio.Reader
	max  int
	head [frameHeader]byte
	buf  []byte // a payload that fits is read into it, and is valid only until the next frame
}

func newFrameReader(r io.Reader, max int) *frameReader {
	return &frameReader{r: bufio.NewReaderSize(r, bufferSize), max: max}
}

// next returns a frame whose payload the caller owns, unless it is in buf. It returns io.EOF only
// if the stream ends between two frames.
func (fr *frameReader) next() (Frame, error) {
	if _, err := io.ReadFull(fr.r, fr.head[:]); err != nil {
		return Frame{}, err
	}
	length := binary.BigEndian.Uint32(fr.head[:])
	if int64(length) > int64(fr.max) {
		return Frame{}, fmt.Errorf("peer: a frame has %d bytes (limit %d)", length, fr.max)
	}
	payload, err := readGrowing(fr.r, int(length), fr.buf)
	if err != nil {
		return Frame{}, err
	}
	sum := crc32.Update(crc32.Update(0, castagnoli, fr.head[:5]), castagnoli, payload)
	if sum != binary.BigEndian.Uint32(fr.head[5:]) {
		return Frame{}, errChecksum
	}
	return Frame{Kind: fr.head[4], Payload: payload}, nil
}

// more reports whether the next frame has arrived completely.
func (fr *frameReader) more() bool {
	n := fr.r.Buffered() - len(fr.head)
	if n < 0 {
		return false
	}
	head, _ := fr.r.Peek(len(fr.head))
	return int64(binary.BigEndian.Uint32(head)) <= int64(n)
}

// readGrowing reads n bytes. It never allocates more than about twice what has arrived, so a sender can't use up memory
// with a length alone. It uses buf if the bytes fit.
func readGrowing(r io.Reader, n int, buf []byte) ([]byte, error) {
	if buf != nil && n <= len(buf) {
		buf = buf[:n]
	} else {
		buf = make([]byte, min(n, firstAlloc))
	}

	read := 0
	for {
		m, err := io.ReadFull(r, buf[read:])
		read += m
		switch {
		case err == io.EOF && n > 0:
			return nil, io.ErrUnexpectedEOF
		case err != nil:
			return nil, err
		case read == n:
			return buf, nil
		}
		grown := make([]byte, min(n, 2*len(buf)))
		copy(grown, buf)
		buf = grown
	}
}
