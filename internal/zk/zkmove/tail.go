package zkmove

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/adler32"
	"io"
	"os"
	"time"

	"github.com/coord-kv/coord/internal/protocol/certid"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// tail reads the logs of a server that may be writing them. The size of a file says nothing, because ZooKeeper reserves space.
type tail struct {
	dir     string
	last    int64            // records up to this zxid are skipped
	highest int64            // zxid that the server is known to have logged
	offsets map[string]int64 // of the next record, by file
	changes []op.Replayed    // that are read, and not yet in the cluster
	end     string           // why one of the records ends a standby
}

// maxUnsent is the size of the changes at which a tail stops reading.
const maxUnsent = 8 << 20

func changeBytes(c *op.Replayed) int { return 128 + len(c.Path) + len(c.Data) + 128*len(c.ACL) }

// read appends the new records to changes, and reports whether it has reached the end. What isn't a whole record may be half
// written, so it is left for the next call. If the server has stopped, it must be the incomplete last record, or else is damage.
func (t *tail) read(stopped bool) (atEnd bool, err error) {
	logs, _, err := list(t.dir, "log")
	if err != nil {
		return false, err
	}
	if len(logs) > 0 {
		t.highest = max(t.highest, logs[len(logs)-1].zxid-1)
	}
	for len(logs) > 1 && logs[1].zxid <= t.last+1 {
		delete(t.offsets, logs[0].path)
		logs = logs[1:]
	}
	room := maxUnsent
	for i := range t.changes {
		room -= changeBytes(&t.changes[i])
	}
	for i := 0; i < len(logs) && err == nil; i++ {
		room, err = t.readFile(logs[i].path, room, stopped)
	}
	return room > 0, err
}

func (t *tail) readFile(name string, room int, stopped bool) (int, error) {
	f, err := os.Open(name)
	if err != nil {
		return 0, unreadable(name, err)
	}
	defer f.Close()
	offset := cmp.Or(t.offsets[name], headerBytes)
	s := newStream(name, io.NewSectionReader(f, offset, 1<<62))
	s.offset = offset
	for room > 0 {
		start := s.offset
		var body []byte
		if stopped {
			body, _ = s.record()
		} else {
			body = s.wholeRecord()
		}
		if body == nil {
			break
		}
		before := len(t.changes)
		if !t.add(body) {
			t.changes = t.changes[:before]
			s.fail(start, "the record can't be decoded")
			break
		}
		t.offsets[name] = s.offset
		for i := range t.changes[before:] {
			room -= changeBytes(&t.changes[before+i])
		}
	}
	return room, s.err
}

// wholeRecord returns the body of the next record, or nil. Unlike record, it doesn't read the reserved space to find out why.
func (s *stream) wholeRecord() []byte {
	r := jute.NewReader(s.upTo(recordHeadBytes))
	sum, n := r.Long(), int(r.Int())
	if n <= 0 || n > maxField {
		return nil
	}
	b := s.upTo(n + 1)
	if len(b) <= n || b[n] != endMark || int64(adler32.Checksum(b[:n])) != sum {
		return nil
	}
	return b[:n]
}

// add appends the parts of a record, and reports whether it is valid.
func (t *tail) add(body []byte) bool {
	r := jute.NewReader(body)
	session := r.Long()
	_ = r.Int()
	zxid := r.Long()
	at := r.Long()
	kind := jute.Opcode(r.Int())
	if r.Err() != nil || zxid <= t.last {
		t.highest = max(t.highest, zxid)
		return r.Err() == nil
	}
	first, last := len(t.changes), op.Replayed{Checksum: uint64(adler32.Checksum(body))}
	if kind != jute.OpError {
		t.decode(r, change{kind, session, zxid, at})
		if digest := readDigest(r); digest != nil {
			last.Digest, last.HasDigest = *digest, true
		}
	}
	if r.Err() != nil {
		return false
	}
	t.changes = append(t.changes, last)
	for i := range t.changes[first:] {
		c := &t.changes[first+i]
		c.Zxid = op.Zxid(zxid)
		c.Part = uint64(i)
		c.Time = op.Time(at)
	}
	t.last, t.highest = zxid, max(t.highest, zxid)
	return true
}

// decode appends the changes of one operation.
func (t *tail) decode(r *jute.Reader, c change) {
	var x op.Replayed
	switch c.kind {
	case jute.OpCreate, jute.OpCreate2, jute.OpCreateContainer, jute.OpCreateTTL:
		x = op.Replayed{Verb: op.VerbCreate, Path: r.String(), Data: bytes.Clone(r.Buffer()), ACL: certid.Translate(r.ACL())}
		if (c.kind == jute.OpCreate || c.kind == jute.OpCreate2) && r.Bool() {
			x.Kind, x.Session = op.Ephemeral, op.SessionID(c.session)
		}
		x.Version = r.Int()
		switch c.kind {
		case jute.OpCreateContainer:
			x.Kind = op.Container
		case jute.OpCreateTTL:
			x.Kind, x.TTL = op.TTL, time.Duration(r.Long()&ttlBits)*time.Millisecond
		}
	case jute.OpDelete, jute.OpDeleteContainer:
		x = op.Replayed{Verb: op.VerbDelete, Path: r.String()}
	case jute.OpSetData, jute.OpReconfig:
		x = op.Replayed{Verb: op.VerbSet, Path: r.String(), Data: bytes.Clone(r.Buffer()), Version: r.Int()}
	case jute.OpSetACL:
		x = op.Replayed{Verb: op.VerbSetACL, Path: r.String(), ACL: certid.Translate(r.ACL()), Version: r.Int()}
	case jute.OpCreateSession:
		secret := jute.HashPassword(jute.Password(op.SessionID(c.session)))
		x = op.Replayed{Verb: op.VerbOpenSession, Session: op.SessionID(c.session), Data: secret[:], TTL: time.Duration(r.Int()) * time.Millisecond}
	case jute.OpCloseSession:
		x = op.Replayed{Verb: op.VerbCloseSession, Session: op.SessionID(c.session)}
		if listsPaths(*r) {
			r.Strings()
		}
	case jute.OpMulti:
		readMulti(r, c, t.decode)
		return
	case jute.OpCheck:
		r.Buffer()
		r.Int()
		return
	default:
		r.Fail()
		return
	}
	// An import has taken the voters and the quotas from these nodes.
	if _, quota := jute.QuotaPath(x.Path); quota || x.Path == configPath {
		t.end = cmp.Or(t.end, fmt.Sprintf("%.200q has changed, which configures ZooKeeper", x.Path))
	}
	t.changes = append(t.changes, x)
}
