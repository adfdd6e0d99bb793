package storage

import (
	"encoding/binary"
	"fmt"

	pb "go.etcd.io/raft/v3/raftpb"
)

// logVersion is the format of the log. The code writes this version and can't read newer ones.
const logVersion = 1

var logMagic = [8]byte{'c', 'o', 'o', 'r', 'd', 'l', 'o', 'g'}

// preamble is the size of the magic and version at the start of a file.
const preamble = 8 + 4

// ids identify the member to which a file belongs.
type ids struct{ cluster, member uint64 }

// Position is the index and term of a log entry.
type Position struct{ Index, Term uint64 }

func (p Position) appendTo(b []byte) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, p.Index), p.Term)
}

func (d *decoder) position() Position { return Position{d.u64(), d.u64()} }

// segmentHeader is the payload of the first record in each file of the log. With it, missing and swapped files and
// those of another member are detected.
type segmentHeader struct {
	ids
	seq     uint64        // number of the file
	prevEnd int64         // offset at which the previous file ended
	prevCRC uint32        // crc of its last record
	base    Position      // the last entry before this file
	state   *pb.HardState // at the start of this file
}

const segmentHeaderSize = 8 + 8 + 8 + 8 + 4 + 16 + 24

// segmentStart is the offset of the first record after the header.
const segmentStart = preamble + recordHeader + segmentHeaderSize

func (h *segmentHeader) appendTo(b []byte) []byte {
	for _, v := range []uint64{h.cluster, h.member, h.seq, uint64(h.prevEnd)} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	b = binary.LittleEndian.AppendUint32(b, h.prevCRC)
	return appendHardState(h.base.appendTo(b), h.state)
}

func parseSegmentHeader(p []byte) (*segmentHeader, error) {
	d := decoder{b: p}
	h := &segmentHeader{
		ids:     ids{d.u64(), d.u64()},
		seq:     d.u64(),
		prevEnd: int64(d.u64()),
		prevCRC: d.u32(),
		base:    d.position(),
		state:   d.hardState(),
	}
	return h, d.done()
}

// newSegment returns the first bytes of a log file, and the crc for its next record.
func newSegment(h *segmentHeader) ([]byte, uint32) {
	b := binary.LittleEndian.AppendUint32(logMagic[:], logVersion)
	return appendRecord(b, chain(0, b), kindHeader, 0, h.appendTo)
}

// segment is the content of a log file.
type segment struct {
	header  *segmentHeader
	records []record // the intact records before any damage, without the header
	end     int64    // offset after the last of them
	crc     uint32   // crc of the last of them
	damage  string   // what is wrong at end; empty if the log ends there
	mark    int64    // highest offset that is known to be durable from any record, including those after the damage
	used    int64    // offset after the last byte that isn't zero
}

// parseSegment decodes a log file. It returns an error only if the start of the file is invalid; damage to later
// records is in the segment.
func parseSegment(name string, buf []byte) (*segment, error) {
	if len(buf) < segmentStart {
		return nil, &CorruptError{name, int64(len(buf)), "the file ends within its header"}
	}
	if [8]byte(buf) != logMagic {
		return nil, &CorruptError{name, 0, "it has no log header"}
	}
	first, err := parseRecord(buf, preamble, chain(0, buf[:preamble]))
	// Before err: a newer format may have other records, and must not be reported as damage.
	if v := binary.LittleEndian.Uint32(buf[8:]); v != logVersion {
		return nil, &RefusedError{name, fmt.Sprintf("its format is version %d, but this program supports only version %d", v, logVersion),
			"start the version of coord that wrote it, or a newer one; if that is this one, the file is damaged at byte 8"}
	}
	if err != nil {
		return nil, &CorruptError{name, preamble, err.Error()}
	}
	if first.kind != kindHeader {
		return nil, &CorruptError{name, preamble, fmt.Sprintf("the first record is of kind %d", first.kind)}
	}
	h, err := parseSegmentHeader(first.payload)
	if err != nil {
		return nil, &CorruptError{name, preamble, "the file's header is " + err.Error()}
	}
	s := &segment{header: h, end: first.end, crc: first.crc, mark: first.end}
	s.parseRecords(buf)
	return s, nil
}

func (s *segment) parseRecords(buf []byte) {
	s.used = int64(len(buf))
	for s.used-s.end >= 64 && [64]byte(buf[s.used-64:]) == [64]byte{} { // most of the last file is usually empty
		s.used -= 64
	}
	for s.used > s.end && buf[s.used-1] == 0 {
		s.used--
	}
	for !endOfLog(buf, s.end) {
		r, err := parseRecord(buf, s.end, s.crc)
		if err != nil {
			s.damage = err.Error()
			s.followDamage(buf, r)
			return
		}
		s.records = append(s.records, r)
		s.end, s.crc = r.end, r.crc
		s.mark = max(s.mark, r.synced)
	}
	// Zeros with data after them: the disk has written a later page, but not this one.
	if s.used > s.end {
		s.damage = "a record is missing"
	}
	s.used = max(s.used, s.end) // the last record may end with zeros
}

// followDamage reads the records after a damaged one as far as their lengths are valid. They show up to where the file
// was durable.
func (s *segment) followDamage(buf []byte, bad record) {
	for prev := bad; prev.end > 0 && !endOfLog(buf, prev.end); {
		next, err := parseRecord(buf, prev.end, prev.crc)
		// Only a record with the right checksum is believed. If it says that the damaged bytes were durable, truncate reports
		// corruption.
		if err == nil {
			s.mark = max(s.mark, next.synced)
		}
		prev = next
	}
}

// endOfLog reports whether the log ends at off: the next header is zero, or the file ends.
func endOfLog(buf []byte, off int64) bool {
	for _, b := range buf[off:min(int64(len(buf)), off+recordHeader)] {
		if b != 0 {
			return false
		}
	}
	return true
}
