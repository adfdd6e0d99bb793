package zkmove

import (
	"bytes"
	"hash/adler32"
	"io"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/protocol/jute"
)

// A log has a header, records, and zeros up to the size that ZooKeeper has reserved. A record is the Adler-32 of its body in 8
// bytes, the length of the body, the body, and a mark.

const (
	recordHeadBytes = 12
	endMark         = 'B'
)

// replay applies the records of a log that come after the snapshot, whose zxid is from.
func (j *job) replay(name string, r io.Reader, from int64) error {
	s := newStream(name, r)
	if head := s.upTo(headerBytes); len(head) < headerBytes || !bytes.HasPrefix(head, []byte(logMagic)) {
		if unwritten := isZero(head) || strings.HasPrefix(logMagic, string(head[:min(len(head), len(logMagic))])); !unwritten || !s.restIsZero() {
			s.fail(0, "it doesn't begin like a log of ZooKeeper")
		}
		j.report.addf(Warning, "%s has no records: ZooKeeper was stopped while it created the file", name)
		return s.err
	}
	for s.err == nil {
		start := s.offset
		body, partial := s.record()
		if partial {
			j.report.addf(Warning, "%s, offset %d: the last record is incomplete, and is left out", name, start)
		}
		if body == nil {
			break
		}
		r := jute.NewReader(body)
		session := r.Long()
		_ = r.Int()
		zxid := r.Long()
		at := r.Long()
		kind := jute.Opcode(r.Int())
		j.logged = max(j.logged, zxid)
		if r.Err() == nil && zxid <= from && j.zxid == from {
			continue
		}
		if r.Err() == nil && zxid <= j.zxid && zxid>>32 == j.zxid>>32 { // a follower logs records again when it rejoins its leader
			j.report.add(Warning, "these logs repeat records, which count once", name)
			continue
		}
		// The first record of an epoch has the counter 1. Only the digest or a contradiction shows whether the epoch before is complete.
		if r.Err() == nil && zxid != j.zxid+1 && (zxid>>32 <= j.zxid>>32 || uint32(zxid) != 1) {
			return &Error{name, start, "there is a gap: zxid " + hex(zxid) + " follows " + hex(j.zxid), "put the missing log back, or " + useAnother}
		}
		j.apply(r, change{kind, session, zxid, at})
		if r.Err() != nil {
			s.fail(start, "the record (%s) can't be decoded", kind)
		}
		j.report.Time, j.lastRecord = time.UnixMilli(at).UTC(), Error{File: name, Offset: start}
		if err := j.progress(int(uint32(zxid)), "replaying the log: record %d of its epoch"); err != nil {
			return err
		}
	}
	return s.err
}

// record returns the body of the next record, or nil at the end or after damage. A record is partial if ZooKeeper was stopped while
// it wrote it: the mark is missing, and nothing but zeros follows. This server has never acknowledged such a record.
func (s *stream) record() (body []byte, partial bool) {
	start := s.offset
	head := s.upTo(recordHeadBytes)
	if isZero(head) {
		if !s.restIsZero() {
			s.fail(start, "there are zeros instead of a record, and data behind them")
		}
		return nil, false
	}
	r := jute.NewReader(head)
	sum, n := r.Long(), int(r.Int())
	if r.Err() != nil {
		return nil, s.err == nil
	}
	if sum>>32 != 0 || n < 0 || n > maxField {
		s.fail(start, "the head of a record is damaged")
		return nil, false
	}
	switch b := s.upTo(n + 1); {
	case len(b) > n && b[n] == endMark && adler32.Checksum(b[:n]) == uint32(sum):
		return b[:n], false
	case (len(b) > n && b[n] != 0) || beginsWithBody(b, uint32(sum)) || !s.restIsZero():
		s.fail(start, "the checksum or the length of a record doesn't match")
	}
	return nil, s.err == nil
}

// beginsWithBody reports whether b begins with a complete body that has this checksum. Then the record isn't partial: its length is
// damaged, and reaches over all later records.
func beginsWithBody(b []byte, sum uint32) bool {
	h := adler32.New()
	for {
		before, after, found := bytes.Cut(b, []byte{endMark})
		h.Write(before)
		if !found || h.Sum32() == sum {
			return found
		}
		h.Write(b[len(before) : len(before)+1])
		b = after
	}
}

// change is the header of a record.
type change struct {
	kind                jute.Opcode
	session, zxid, time int64
}

// apply applies a record, and takes the digest at its end.
func (t *tree) apply(r *jute.Reader, c change) {
	t.zxid = c.zxid
	if c.kind == jute.OpError {
		return // which changes nothing, and has no digest
	}
	t.change(r, c)
	t.digest = readDigest(r)
}

const digestBytes = 4 + 8

// readDigest returns the digest at the end of a record, or nil.
func readDigest(r *jute.Reader) *uint64 {
	if r.Len() < digestBytes || r.Int() != digestVersion {
		return nil
	}
	return new(uint64(r.Long()))
}

// listsPaths reports whether the record of a closed session lists its nodes. It does since 3.6, unless an option turns that off. No
// list of two paths is as short as a digest.
func listsPaths(r jute.Reader) bool {
	return r.Len() > 0 && (r.Len() != digestBytes || r.Int() != digestVersion)
}

// change applies one operation. The tree may have it already, and later ones too. That does no harm, because a record has results
// instead of differences, and the later records follow: a create replaces the node, and the counters of its parent never go back.
func (t *tree) change(r *jute.Reader, c change) {
	switch c.kind {
	case jute.OpCreate, jute.OpCreate2, jute.OpCreateContainer, jute.OpCreateTTL:
		t.create(r, c)
	case jute.OpDelete, jute.OpDeleteContainer:
		t.remove(r.Buffer(), c.zxid)
	case jute.OpSetData, jute.OpReconfig:
		path := r.Buffer()
		data := r.Buffer()
		version := r.Int()
		if n := t.changed(c, path); n != nil {
			t.unfit.expect(version-n.version <= 1, n, c, path, "skips versions of %.200q")
			n.data = bytes.Clone(data)
			n.version = version
			n.mzxid = c.zxid
			n.mtime = c.time
		}
	case jute.OpSetACL:
		path := r.Buffer()
		acl := r.ACL()
		version := r.Int()
		if n := t.changed(c, path); n != nil {
			t.unfit.expect(version-n.aversion <= 1, n, c, path, "skips versions of the ACL of %.200q")
			n.acl, n.aversion = t.internACL(acl), version
		}
	case jute.OpCheck:
		r.Buffer()
		r.Int()
	case jute.OpCreateSession:
		t.sessions[c.session] = r.Int()
	case jute.OpCloseSession:
		t.closeSession(r, c)
	case jute.OpMulti:
		readMulti(r, c, t.change)
	default:
		r.Fail()
	}
}

// changed returns the node that a record changes, or nil.
func (t *tree) changed(c change, path []byte) *node {
	n := t.find(path)
	if n == nil {
		t.unfit.lack(c, path)
	}
	return n
}

func (t *tree) create(r *jute.Reader, c change) {
	path := r.Buffer()
	n := &node{data: bytes.Clone(r.Buffer()), acl: t.internACL(r.ACL()), czxid: c.zxid, mzxid: c.zxid, pzxid: c.zxid, ctime: c.time, mtime: c.time}
	if (c.kind == jute.OpCreate || c.kind == jute.OpCreate2) && r.Bool() {
		n.owner = c.session
	}
	creates := r.Int()
	switch c.kind {
	case jute.OpCreateContainer:
		n.owner = containerOwner
	case jute.OpCreateTTL:
		n.owner = ttlOwner | r.Long()
	}
	if old := t.find(path); old != nil {
		t.unfit.expect(false, old, c, path, "creates %.200q, which exists")
	}
	parent := t.put(path, n)
	if parent == nil {
		t.unfit.lack(c, path[:max(0, bytes.LastIndexByte(path, '/'))])
	} else if creates > parent.creates {
		t.unfit.expect(creates-1 == parent.creates, parent, c, path, "skips sequence numbers before %.200q")
		parent.creates, parent.pzxid = creates, c.zxid
	}
}

func (t *tree) closeSession(r *jute.Reader, c change) {
	if listsPaths(*r) {
		for _, path := range r.Strings() {
			t.remove([]byte(path), c.zxid)
		}
	} else {
		t.unfit.excuseEphemerals()
	}
	for _, path := range t.owned[c.session] {
		if n := t.find([]byte(path)); n != nil && n.owner == c.session {
			t.remove([]byte(path), c.zxid)
		}
	}
	delete(t.owned, c.session)
	delete(t.sessions, c.session)
}

// readMulti calls each for all operations of a multi, or for none if one is an error.
func readMulti(r *jute.Reader, c change, each func(*jute.Reader, change)) {
	again, failed := *r, false
	for range r.Count(8) {
		kind, _ := jute.Opcode(r.Int()), r.Buffer()
		failed = failed || kind == jute.OpError
		if kind == jute.OpMulti {
			r.Fail()
		}
	}
	for n := again.Count(8); n > 0 && !failed && r.Err() == nil; n-- {
		c.kind = jute.Opcode(again.Int())
		one := jute.NewReader(again.Buffer())
		each(one, c)
		if one.Err() != nil {
			r.Fail()
		}
	}
}
