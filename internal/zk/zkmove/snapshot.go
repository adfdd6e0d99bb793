package zkmove

import (
	"bytes"
	"compress/gzip"
	"hash"
	"hash/adler32"
	"io"

	"github.com/coord-kv/coord/internal/protocol/jute"
)

// A snapshot has a header, the sessions, a table of ACLs, the nodes with parents before children, and a seal: the Adler-32 of all
// earlier bytes, and the string "/". A digest (since 3.6) and the last zxid (since 3.9) may follow, each with another seal.
//
// ZooKeeper goes on while it writes a snapshot. That has all changes up to the zxid in its name, and any part of later ones.

const (
	statBytes = 8 + 60 // of a node after its data: the number of its ACL, and its stat
	sealBytes = 8 + 5
)

const turnOffSnappy = "remove snapshot.compression.method from ZooKeeper's options, and wait for its next snapshot"

// snapshotReader decodes a snapshot, and computes its checksum.
type snapshotReader struct {
	*stream
	sum     hash.Hash32
	nodes   []node // the unused part of a block
	data    []byte // the same
	highest int64  // zxid of which the snapshot has a part
}

// readSnapshot returns the tree in a snapshot whose name has this zxid, and the highest zxid of which it has a part.
func (j *job) readSnapshot(name string, r io.Reader, zxid int64) (*tree, int64, error) {
	s := &snapshotReader{stream: newStream(name, r), sum: adler32.New()}
	s.reaches(zxid)
	switch start, _ := s.in.Peek(7); {
	case string(start) == "\x82SNAPPY":
		return nil, 0, &Error{name, 0, "it is compressed with Snappy, and coord reads only plain and gzip snapshots", turnOffSnappy}
	case bytes.HasPrefix(start, []byte("\x1f\x8b")):
		plain, err := gzip.NewReader(s.in)
		if err != nil {
			s.broken(err)
			return nil, 0, s.err
		}
		s.stream = newStream(name, plain)
	}
	if !bytes.HasPrefix(s.take(headerBytes), []byte(snapshotMagic)) {
		s.fail(0, "it doesn't begin like a snapshot of ZooKeeper")
	}
	t := newTree()
	t.zxid = zxid
	for n := s.int(); n > 0 && s.err == nil; n-- {
		id := s.long()
		t.sessions[id] = s.int()
	}
	acls := s.acls(t)
	for nodes := 0; s.node(t, acls, nodes == 0); nodes++ {
		if err := j.progress(nodes, "reading the snapshot: %d nodes"); err != nil {
			return nil, 0, err
		}
	}
	s.seal()
	s.trailers(t)
	return t, s.highest, s.err
}

// reaches raises highest, unless zxid is the first of an epoch, which has no record.
func (s *snapshotReader) reaches(zxid int64) {
	if uint32(zxid) != 0 {
		s.highest = max(s.highest, zxid)
	}
}

// take returns the next n bytes, or nil after an error.
func (s *snapshotReader) take(n int) []byte {
	b := s.upTo(n)
	if len(b) < n {
		s.fail(s.offset, "the file ends too early")
		return nil
	}
	s.sum.Write(b)
	return b
}

func (s *snapshotReader) int() int32  { return jute.NewReader(s.take(4)).Int() }
func (s *snapshotReader) long() int64 { return jute.NewReader(s.take(8)).Long() }

// buffer returns a buffer or string, which is valid until the next call.
func (s *snapshotReader) buffer() []byte {
	switch n := s.int(); {
	case n == -1:
	case n < 0 || n > maxField:
		s.fail(s.offset-4, "a field has the impossible length %d", n)
	default:
		return s.take(int(n))
	}
	return nil
}

// acls adds the table of ACLs to t, and returns the index for each number of the snapshot.
func (s *snapshotReader) acls(t *tree) map[int64]int32 {
	index := map[int64]int32{-1: openACL}
	for n := s.int(); n > 0 && s.err == nil; n-- {
		number, entries := s.long(), s.int()
		raw := jute.AppendInt(nil, entries)
		for ; entries > 0 && s.err == nil; entries-- {
			raw = jute.AppendInt(raw, s.int())
			raw = jute.AppendBuffer(raw, s.buffer())
			raw = jute.AppendBuffer(raw, s.buffer())
		}
		index[number] = t.internACL(jute.NewReader(raw).ACL())
	}
	return index
}

// node adds the next node to t. It returns false after the last one.
func (s *snapshotReader) node(t *tree, acls map[int64]int32, first bool) bool {
	start := s.offset
	path := append(make([]byte, 0, 256), s.buffer()...)
	if s.err != nil || (string(path) == "/" && !first) {
		return false
	}
	n := s.newNode(s.buffer())
	r := jute.NewReader(s.take(statBytes))
	var known bool
	n.acl, known = acls[r.Long()]
	if !known { // the table is older than the nodes, and the log has the rest
		n.acl = unknownACL
	}
	n.czxid = r.Long()
	n.mzxid = r.Long()
	n.ctime = r.Long()
	n.mtime = r.Long()
	n.version = r.Int()
	n.creates = r.Int()
	n.aversion = r.Int()
	n.owner = r.Long()
	n.pzxid = r.Long()
	if string(path) != configPath { // whose mzxid is the version of the configuration
		s.highest = max(s.highest, n.czxid, n.mzxid, n.pzxid)
	}
	if first && len(path) == 0 {
		t.root = n
	} else if first || t.put(path, n) == nil {
		s.fail(start, "the node %.200q has no parent", string(path))
	}
	return s.err == nil
}

// newNode returns a node with a copy of data.
func (s *snapshotReader) newNode(data []byte) *node {
	if len(s.nodes) == 0 {
		s.nodes = make([]node, blockBytes/128)
	}
	n, size := &s.nodes[0], len(data)
	s.nodes = s.nodes[1:]
	if size == 0 || size > blockBytes/64 {
		n.data = bytes.Clone(data)
		return n
	}
	if len(s.data) < size {
		s.data = make([]byte, blockBytes)
	}
	n.data, s.data = s.data[:copy(s.data, data):size], s.data[size:]
	return n
}

func (s *snapshotReader) seal() {
	start, sum := s.offset, s.sum.Sum32()
	if s.long() != int64(sum) || string(s.buffer()) != "/" {
		s.fail(start, "the checksum doesn't match: the file is damaged before this place")
	}
}

// trailers reads what may follow the first seal. Options can turn off each part, so their lengths tell them apart.
func (s *snapshotReader) trailers(t *tree) {
	const zxidBytes = 8 + sealBytes
	if rest, _ := s.in.Peek(zxidBytes + 1); len(rest) > zxidBytes {
		zxid, version := s.long(), s.int()
		if version < digestVersion {
			s.buffer()
		} else if digest := uint64(s.long()); version == digestVersion && zxid >= max(t.zxid, 1) {
			t.digest = &digest // a later zxid is that of a record, which replaces the digest unless it changes nothing
		}
		s.reaches(zxid)
		s.seal()
	}
	if rest, _ := s.in.Peek(1); len(rest) > 0 {
		s.reaches(s.long())
		s.seal()
	}
	if end := s.offset; len(s.upTo(1)) > 0 {
		s.fail(end, "there is data after the end")
	}
}
