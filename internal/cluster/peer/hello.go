package peer

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"unicode/utf8"
)

// Openings are the messages of the handshake, before any frame. The dialler sends a greeting, the acceptor a welcome,
// and the dialler a confirmation. For each side, the stream is open when the other one has accepted its identity.
// Either may send a refusal instead.
//
//	+----------+------------+---------+-----------+-----------+------...
//	| magic 7  | version 1  | type 1  | length 2  | CRC32C 4  | body
//	+----------+------------+---------+-----------+-----------+------...
//
// The checksum covers version, type, length and body. The format of openings and refusals is the same in all versions,
// so that members of different versions can report why they refuse each other.
const (
	magic           = "\xC7coordP"
	protocolVersion = 1
	openingHeader   = len(magic) + 1 + 1 + 2 + 4
)

// Types of openings.
const (
	openGreeting = 1 + iota // from the dialler: both identities and the role
	openWelcome             // the response: the same from the other side's view
	openRefusal             // the response: the reason
	openMeet                // from a member that starts for the first time or introduces itself, and the response
	openConfirm             // from the dialler after an accepted welcome, without a body; frames follow
	openRemoved             // the response to the openMeet of a removed member, without a body
	openVersion             // from a restored member, with its name; the response has the highest state version in 8 bytes
)

// role is the purpose of a connection.
type role uint8

const (
	roleUrgent   = role(Urgent)
	roleBulk     = role(Bulk)
	roleSnapshot = role(3)
)

func (r role) String() string {
	if r == roleSnapshot {
		return "snapshot"
	}
	return Class(r).String()
}

// RefusedError means that the other member has refused the connection or a snapshot.
type RefusedError struct {
	Reason string // from the other member
}

func (e *RefusedError) Error() string { return "refused: " + e.Reason }

// ErrRemoved is the response to a member whose id has left the cluster for good.
var ErrRemoved = errors.New("this member was removed from the cluster")

type opening struct {
	version uint8
	kind    uint8
	body    []byte
}

func (o opening) encode() []byte {
	b := append(make([]byte, 0, openingHeader+len(o.body)), magic...)
	b = append(b, o.version, o.kind)
	b = binary.BigEndian.AppendUint16(b, uint16(len(o.body)))
	sum := crc32.Update(crc32.Checksum(b[len(magic):], castagnoli), castagnoli, o.body)
	b = binary.BigEndian.AppendUint32(b, sum)
	return append(b, o.body...)
}

// readOpening reads exactly one opening.
func readOpening(r io.Reader) (opening, error) {
	var head [openingHeader]byte
	if _, err := io.ReadFull(r, head[:len(magic)]); err != nil {
		return opening{}, err
	}
	if !bytes.Equal(head[:len(magic)], []byte(magic)) {
		return opening{}, fmt.Errorf("peer: not the protocol between members: the data begins with %q", head[:len(magic)])
	}
	if _, err := io.ReadFull(r, head[len(magic):]); err != nil {
		return opening{}, err
	}
	rest := head[len(magic):]
	body, err := readGrowing(r, int(binary.BigEndian.Uint16(rest[2:])), nil)
	if err != nil {
		return opening{}, err
	}
	sum := crc32.Update(crc32.Checksum(rest[:4], castagnoli), castagnoli, body)
	if sum != binary.BigEndian.Uint32(rest[4:]) {
		return opening{}, errChecksum
	}
	return opening{version: rest[0], kind: rest[1], body: body}, nil
}

// expect reads an opening of this type, or returns why there is none.
func expect(r io.Reader, kind uint8) ([]byte, error) {
	o, err := readOpening(r)
	switch {
	case err != nil:
		return nil, err
	case o.kind == openRefusal:
		return nil, &RefusedError{Reason: clip(string(o.body))}
	case o.version != protocolVersion:
		return nil, fmt.Errorf("peer: the response has protocol version %d, but this member supports %d", o.version, protocolVersion)
	case o.kind == openRemoved:
		return nil, ErrRemoved
	case o.kind != kind:
		return nil, fmt.Errorf("peer: the response has type %d instead of %d", o.kind, kind)
	}
	return o.body, nil
}

func send(w io.Writer, kind uint8, body []byte) error {
	_, err := w.Write(opening{version: protocolVersion, kind: kind, body: body}.encode())
	return err
}

func refuse(w io.Writer, reason string) error {
	return send(w, openRefusal, []byte(clip(reason)))
}

// clip shortens a text from elsewhere and makes it valid UTF-8, so that it can be sent and logged.
func clip(reason string) string {
	return strings.ToValidUTF8(reason[:min(len(reason), maxReason)], "?")
}

// hello is the body of a greeting and of a welcome.
type hello struct {
	role         role
	from         Identity
	to           uint64
	last         uint64 // index of the last entry in the sender's log
	logTruncated bool   // the sender's log was truncated
}

func (g hello) encode() []byte {
	b := []byte{byte(g.role)}
	for _, v := range []uint64{g.from.Cluster, g.from.Member, g.to, g.from.Boot, g.last} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	b = append(b, boolByte(g.logTruncated))
	return appendString(b, g.from.Name)
}

func decodeHello(b []byte) (hello, error) {
	d := decoder{rest: b}
	g := hello{role: role(d.uint8())}
	g.from.Cluster = d.uint64()
	g.from.Member = d.uint64()
	g.to = d.uint64()
	g.from.Boot = d.uint64()
	g.last, g.logTruncated = d.uint64(), d.bool()
	g.from.Name = d.string(maxName)
	if err := d.end(); err != nil {
		return hello{}, fmt.Errorf("peer: malformed greeting: %w", err)
	}
	return g, g.validate()
}

// validate returns an error if a field is missing. Otherwise, checks that compare it would pass without checking
// anything.
func (g hello) validate() error {
	switch {
	case g.role < roleUrgent || g.role > roleSnapshot:
		return fmt.Errorf("peer: greeting with the unknown role %d", g.role)
	case g.from.Cluster == 0 || g.from.Member == 0 || g.to == 0 || g.from.Boot == 0:
		return errors.New("peer: greeting without a cluster, a member, a recipient or a boot number")
	}
	return nil
}

// decoder decodes the fields of a body. After the first error it returns zero values, and end returns the error.
type decoder struct {
	rest []byte
	err  error
}

func (d *decoder) take(n int) []byte {
	if d.err == nil && len(d.rest) < n {
		d.err = io.ErrUnexpectedEOF
	}
	if d.err != nil {
		return nil
	}
	taken := d.rest[:n]
	d.rest = d.rest[n:]
	return taken
}

func (d *decoder) uint8() uint8 {
	if b := d.take(1); b != nil {
		return b[0]
	}
	return 0
}

// bool accepts only 0 and 1, so that each value has one encoding.
func (d *decoder) bool() bool {
	b := d.uint8()
	if d.err == nil && b > 1 {
		d.err = fmt.Errorf("a boolean with the value %d", b)
	}
	return b == 1
}

func (d *decoder) uint16() uint16 {
	if b := d.take(2); b != nil {
		return binary.BigEndian.Uint16(b)
	}
	return 0
}

func (d *decoder) uint64() uint64 {
	if b := d.take(8); b != nil {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

func (d *decoder) string(max int) string {
	n := int(d.uint16())
	if d.err == nil && n > max {
		d.err = fmt.Errorf("a text has %d bytes (limit %d)", n, max)
	}
	s := string(d.take(n))
	if d.err == nil && !utf8.ValidString(s) {
		d.err = errors.New("a text that isn't UTF-8")
	}
	return s
}

// count decodes the number of items, each of which has at least size bytes.
func (d *decoder) count(max, size int) int {
	n := int(d.uint8())
	if d.err == nil && n > max {
		d.err = fmt.Errorf("a list has %d items (limit %d)", n, max)
	}
	if d.err == nil && n*size > len(d.rest) {
		d.err = io.ErrUnexpectedEOF
	}
	if d.err != nil {
		return 0
	}
	return n
}

func (d *decoder) end() error {
	if d.err == nil && len(d.rest) > 0 {
		return fmt.Errorf("%d bytes left over", len(d.rest))
	}
	return d.err
}

func appendString(b []byte, s string) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(len(s)))
	return append(b, s...)
}
