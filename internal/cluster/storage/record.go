package storage

import (
	"encoding/binary"
	"fmt"
	"math"

	pb "go.etcd.io/raft/v3/raftpb"
)

// The log consists of records:
//
//	crc u32 | length u32 | synced u64 | kind u8 | payload
//
// crc is the CRC32C of the previous record's crc field and of all following bytes. The chain uses the stored crc, so a
// record can be verified even if the previous one is damaged. synced is the offset in the same file up to which
// everything was durable when the record was written. Numbers are little-endian. A header of zeros ends the log.
const recordHeader = 4 + 4 + 8 + 1

// maxRecord is the maximum size of a payload in bytes. It is far above the largest request, so only a damaged length
// can exceed it.
const maxRecord = 1 << 30

// batchTarget is the size of a payload after which the remaining entries go into another record.
const batchTarget = 1 << 20

type recordKind uint8

const (
	kindHeader  recordKind = 1 // the first record of a file, see segmentHeader
	kindEntries recordKind = 2 // consecutive entries, which replace those with the same and higher indexes
	kindState   recordKind = 3 // a HardState
	kindInstall recordKind = 4 // index and term of a snapshot that will replace the log
	kindVoid    recordKind = 5 // the previous install didn't happen
)

type record struct {
	kind      recordKind
	synced    int64
	payload   []byte
	crc, prev uint32 // its own, and that of the previous record
	end       int64  // offset of the next record
}

// appendRecord appends a record with the payload that fill appends.
func appendRecord(b []byte, prev uint32, kind recordKind, synced int64, fill func([]byte) []byte) ([]byte, uint32) {
	start := len(b)
	b = append(b, make([]byte, recordHeader)...)
	b = fill(b)
	return b, seal(b[start:], prev, kind, synced)
}

// seal fills in the header of a record, and returns its crc.
func seal(rec []byte, prev uint32, kind recordKind, synced int64) uint32 {
	binary.LittleEndian.PutUint32(rec[4:], uint32(len(rec)-recordHeader))
	binary.LittleEndian.PutUint64(rec[8:], uint64(synced))
	rec[16] = byte(kind)
	crc := recordSum(prev, rec)
	binary.LittleEndian.PutUint32(rec, crc)
	return crc
}

func recordSum(prev uint32, rec []byte) uint32 {
	var p [4]byte
	binary.LittleEndian.PutUint32(p[:], prev)
	return chain(chain(0, p[:]), rec[4:])
}

// parseRecord decodes the record at off. If only its checksum is wrong, it returns the record and an error. end is 0 if
// the length is invalid, so that no next record can be found.
func parseRecord(buf []byte, off int64, prev uint32) (record, error) {
	rest := buf[off:]
	if len(rest) < recordHeader {
		return record{}, fmt.Errorf("the file ends within a record's header")
	}
	n := int64(binary.LittleEndian.Uint32(rest[4:]))
	if n > maxRecord || n > int64(len(rest)-recordHeader) {
		return record{}, fmt.Errorf("a record has the invalid length %d", n)
	}
	rec := rest[:recordHeader+n]
	r := record{
		kind:    recordKind(rec[16]),
		synced:  int64(binary.LittleEndian.Uint64(rec[8:])),
		payload: rec[recordHeader:],
		crc:     binary.LittleEndian.Uint32(rec),
		prev:    prev,
		end:     off + int64(len(rec)),
	}
	if recordSum(prev, rec) != r.crc {
		return r, fmt.Errorf("a record's checksum doesn't match")
	}
	return r, nil
}

// Entries are encoded as the index of the first one, followed by term, type, length and data of each.

// appendEntries appends a payload with the first entries, and returns those that don't fit.
func appendEntries(b []byte, entries []*pb.Entry) ([]byte, []*pb.Entry) {
	start := len(b)
	b = binary.AppendUvarint(b, entries[0].GetIndex())
	for i, e := range entries {
		// The first entry is taken whatever its size, so that the caller makes progress.
		if i > 0 && len(b)-start+len(e.GetData()) > batchTarget {
			return b, entries[i:]
		}
		b = binary.AppendUvarint(b, e.GetTerm())
		b = append(b, byte(e.GetType()))
		b = appendBytes(b, e.GetData())
	}
	return b, nil
}

// rawEntry is an entry whose data is a part of its record's payload.
type rawEntry struct {
	Position
	kind pb.EntryType
	data []byte
}

// scanEntries decodes a payload, and appends its entries to buf. It returns at least one, or an error.
func scanEntries(buf []rawEntry, p []byte) ([]rawEntry, error) {
	d := decoder{b: p}
	first := d.uvarint()
	index := first
	for ; len(d.b) > 0; index++ {
		buf = append(buf, rawEntry{Position{index, d.uvarint()}, entryType(&d), d.bytes()})
	}
	if err := d.done(); err != nil {
		return nil, err
	}
	if index == first || first == 0 || first > math.MaxInt64 {
		return nil, errMalformed
	}
	return buf, nil
}

// parseEntries decodes a payload. It copies the data, so that an entry doesn't keep the buffer of a whole file in memory.
func parseEntries(p []byte) ([]*pb.Entry, error) {
	raw, err := scanEntries(make([]rawEntry, 0, 4), p)
	if err != nil {
		return nil, err
	}
	entries := make([]*pb.Entry, len(raw))
	for i, e := range raw {
		entries[i] = &pb.Entry{Term: new(e.Term), Type: new(e.kind), Index: new(e.Index), Data: append([]byte(nil), e.data...)}
	}
	return entries, nil
}

func entryType(d *decoder) pb.EntryType {
	t := pb.EntryType(d.take(1)[0])
	if _, ok := pb.EntryType_name[int32(t)]; !ok {
		d.fail()
	}
	return t
}
