// Package backup writes, verifies and restores backups.
//
// A backup has the format of a checkpoint, with its time in the header. It is written from an immutable view of the
// state, so no write waits for it. It has no event history.
//
// Guarantees: a file gets its name only when it is complete and durable. A backup with a changed, missing or additional
// byte is refused. A restored cluster has new ids, and zxids above all those of the old cluster.
package backup

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/op"
)

// Info describes a backup.
type Info struct {
	Cluster string    `json:"cluster"`
	Zxid    op.Zxid   `json:"zxid"`
	Digest  string    `json:"digest"`
	Time    time.Time `json:"time,omitzero"` // zero for a checkpoint from a data directory
	Nodes   int64     `json:"nodes"`
	Bytes   int64     `json:"bytes"`

	// Imported says that the state is the last one of a ZooKeeper ensemble. A restore keeps its sessions.
	Imported bool `json:"imported,omitempty"`

	// Open says that the state has no rules, so that a cluster restored from it admits every caller. For a checkpoint, or a
	// backup of release 0.5 or earlier, only Load sets it.
	Open bool `json:"open,omitempty"`

	// Standby says that the state is that of a standby of ZooKeeper that hasn't opened. For a checkpoint, or a backup of
	// release 0.6 or earlier, only Load sets it.
	Standby bool `json:"standby,omitempty"`
}

// meta is what a backup adds to the header of a checkpoint.
type meta struct {
	Time     time.Time `json:"time,omitzero"`
	Nodes    int64     `json:"nodes"`
	Imported bool      `json:"imported,omitempty"`
	Open     bool      `json:"open,omitempty"`
	Standby  bool      `json:"standby,omitempty"`
}

// Write writes a backup of the state that a cluster had at a time.
func Write(w io.Writer, v *fsm.View, cluster uint64, at time.Time) (Info, error) {
	return write(w, v, cluster, at, false)
}

// WriteImported writes a backup of a state that was imported from ZooKeeper at a time.
func WriteImported(w io.Writer, v *fsm.View, at time.Time) (Info, error) {
	return write(w, v, 0, at, true)
}

func write(w io.Writer, v *fsm.View, cluster uint64, at time.Time, imported bool) (Info, error) {
	extra, err := json.Marshal(meta{at.UTC().Truncate(time.Second), countNodes(v), imported, !v.Access().HasRules(), v.IsStandby()})
	if err != nil {
		return Info{}, err
	}
	h := storage.Header{ClusterID: cluster, Zxid: uint64(v.Zxid()), Digest: v.Digest(), Meta: extra}
	c, err := storage.NewCheckpointWriter(w, &h)
	if err != nil {
		return Info{}, err
	}
	if _, err := v.WriteTo(c); err != nil {
		return Info{}, err
	}
	if err := c.Close(); err != nil {
		return Info{}, err
	}
	return describe(h, c.Size())
}

func countNodes(v *fsm.View) (all int64) {
	for _, n := range v.Counts().Nodes {
		all += n
	}
	return all
}

func describe(h storage.Header, size int64) (Info, error) {
	var m meta
	if len(h.Meta) > 0 {
		if err := json.Unmarshal(h.Meta, &m); err != nil {
			return Info{}, fmt.Errorf("invalid header: %w", err)
		}
	}
	return Info{clusterID(h), op.Zxid(h.Zxid), fsm.Digest(h.Digest).String(), m.Time, m.Nodes, size, m.Imported, m.Open, m.Standby}, nil
}

func clusterID(h storage.Header) string { return fmt.Sprintf("c-%016x", h.ClusterID) }

// Check verifies the checksums of a backup, with constant memory. name is for errors.
func Check(r io.Reader, name string) (Info, error) {
	return read(r, name, func(io.Reader) error { return nil })
}

// Load is like Check, but also builds the state and compares its digest.
func Load(r io.Reader, name string) (m *fsm.Machine, info Info, err error) {
	info, err = read(r, name, func(content io.Reader) (err error) {
		m, err = fsm.RestoreWith(content, new(sync.WaitGroup))
		return err
	})
	if err != nil {
		return nil, Info{}, err
	}
	if m.Digest().String() != info.Digest {
		return nil, Info{}, &storage.CorruptError{File: name, Offset: -1, Reason: "the state doesn't have the digest in the header"}
	}
	info.Nodes, info.Open = countNodes(m.View()), !m.Access().HasRules()
	info.Standby = m.IsStandby()
	return m, info, nil
}

// Extract copies the backup in r to w, and verifies its checksums. It leaves out what a shell may have printed before and after it.
func Extract(w io.Writer, r io.Reader, name string) (Info, error) {
	in := bufio.NewReaderSize(r, 1<<20)
	start, err := in.Peek(in.Size())
	if err != nil && err != io.EOF {
		return Info{}, err
	}
	skip := storage.CheckpointIndex(start)
	if skip < 0 {
		return Info{}, fmt.Errorf("%s is missing", name)
	}
	in.Discard(skip)
	out := bufio.NewWriter(w) // which keeps an error for Flush, so that it doesn't count as one of the input
	c, err := storage.NewCheckpointReader(io.TeeReader(in, out), name)
	if err == nil {
		_, err = io.Copy(io.Discard, c)
	}
	if err := cmp.Or(out.Flush(), err); err != nil {
		return Info{}, err
	}
	return describe(c.Header(), c.Info().Size)
}

func read(r io.Reader, name string, use func(content io.Reader) error) (Info, error) {
	in := bufio.NewReader(r)
	start, err := in.Peek(4)
	if err != nil && err != io.EOF {
		return Info{}, err
	}
	if what := otherFormat(string(start)); what != "" {
		return Info{}, fmt.Errorf("%s is %s", name, what)
	}
	c, err := storage.NewCheckpointReader(in, name)
	if err != nil {
		return Info{}, err
	}
	invalid := use(c)
	if _, err := io.Copy(io.Discard, c); err != nil { // comes first, because it has the offset of the damage
		return Info{}, err
	}
	if invalid != nil {
		return Info{}, invalid
	}
	switch _, err := in.ReadByte(); err {
	case io.EOF:
		return describe(c.Header(), c.Info().Size)
	case nil:
		return Info{}, &storage.CorruptError{File: name, Offset: c.Info().Size, Reason: "there is data after the end"}
	default:
		return Info{}, err
	}
}

// otherFormat describes a file that begins with these four bytes, or returns "" if it may be a backup.
func otherFormat(start string) string {
	switch {
	case start == "coor":
		return ""
	case start == "":
		return "empty"
	case strings.HasPrefix(start, "\x1f\x8b"), start == "\x28\xb5\x2f\xfd", start == "\xfd7zX":
		return "compressed; decompress it first"
	case start[0] == '{':
		return "JSON and not a backup; it may be the error with which a member refused the download"
	}
	return "not a backup of coord"
}
