package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path"
	"slices"
	"strings"
	"syscall"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/internal/base/vfs"
)

// Recovered is the content of a data directory when it was opened. The caller may keep it.
type Recovered struct {
	Fresh    bool // the directory doesn't belong to a member yet; call Identify next
	Identity Identity
	Boot     uint64 // number of the last start

	// The initial state for Raft. Before the first checkpoint, ConfState is the one at the start of the log.
	HardState *pb.HardState
	ConfState *pb.ConfState
	Base      Position    // the entry before the log; the checkpoint may include later ones
	Stored    []Summary   // with Options.Summarize, the committed entries; Store.Entries reads them
	Entries   []*pb.Entry // the rest of the log

	Checkpoint *Info // nil if there is none; OpenCheckpoint reads its content

	Peers  map[uint64]Peer // from SavePeers
	Chunks []ChunkInfo     // those whose first event isn't after the checkpoint, in order

	Truncated    TruncatedTail // removed from the end of the log by this start
	LogTruncated bool          // the log was truncated, now or earlier, and LogComplete hasn't been called since
}

// Open opens a data directory, or creates it. It repairs what a crash can leave behind. Any other damage is a
// CorruptError, and a directory that coord must not use a RefusedError. In both cases, nothing is changed.
func Open(o Options) (*Store, *Recovered, error) {
	o = o.withDefaults()
	if err := prepareDir(o.FS, o.Dir, o.Logger); err != nil {
		return nil, nil, err
	}
	lock, err := lockDir(o.FS, o.Dir)
	if err != nil {
		return nil, nil, err
	}
	s := &Store{fs: o.FS, dir: o.Dir, log: o.Logger, opt: o, lock: lock, lockPin: vfs.NewPin(o.FS, path.Join(o.Dir, lockName))}
	s.wake = make(chan struct{}, 1)
	r, err := s.recover()
	if err != nil {
		s.closeFiles()
		return nil, nil, addAdvice(o.Dir, unlessUnreadable(o.FS, err))
	}
	return s, r, nil
}

// unlessUnreadable returns err, or the disk's error if err is about damage to a file that can't be
// read. bbolt maps the manifest into memory, where a disk that fails for a moment looks like damage.
func unlessUnreadable(fsys vfs.FS, err error) error {
	damage, ok := errors.AsType[*CorruptError](err)
	if !ok {
		return err
	}
	f, failure := fsys.Open(damage.File)
	if failure == nil {
		defer f.Close()
		_, failure = io.Copy(io.Discard, io.NewSectionReader(f, 0, math.MaxInt64))
	}

	if failure == nil || errors.Is(failure, fs.ErrNotExist) {
		return err
	}
	return fmt.Errorf("couldn't read %s: %w", damage.File, failure)
}

// addAdvice adds to an error what to do about damage, or about files that coord can't access.
func addAdvice(dir string, err error) error {
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		return refuseAccess(dir, err)
	}
	if _, ok := errors.AsType[*CorruptError](err); ok {
		return fmt.Errorf("couldn't open the data directory: %w; nothing in %s was changed: keep a copy, and see %s", err, dir, manual.Ref("docs/operate/troubleshooting.md#exit-codes"))
	}
	return fmt.Errorf("couldn't open the data directory: %w", err)
}

// closeFiles closes the files after a failed Open.
func (s *Store) closeFiles() {
	if s.wal != nil {
		s.wal.closeFiles()
	}
	if s.values != nil {
		s.values.m.Close()
	}
	s.lock.Close()
}

// listing has the files in the directory, by kind.
type listing struct {
	segments    []string
	checkpoints []string
	mark        bool
	reserve     int64
}

// list also deletes files that were never completed.
func (s *Store) list() (listing, error) {
	infos, err := s.fs.List(s.dir)
	if err != nil {
		return listing{}, err
	}
	for _, i := range infos {
		if strings.HasSuffix(i.Name, tempSuffix) && !isSystemFile(i) {
			if err := s.fs.Remove(s.path(i.Name)); err != nil {
				return listing{}, fmt.Errorf("couldn't delete an incomplete file: %w", err)
			}
		}
	}
	return listingOf(infos), nil
}

func listingOf(infos []vfs.Info) (l listing) {
	for _, i := range infos {
		switch {
		case segmentName().MatchString(i.Name):
			l.segments = append(l.segments, i.Name)
		case checkpointName().MatchString(i.Name):
			l.checkpoints = append(l.checkpoints, i.Name)
		case i.Name == markName:
			l.mark = true
		case i.Name == reserveName:
			l.reserve = i.Size
		}
	}
	return l
}

// checkLog returns an error unless there is a log with its watermark.
func (l listing) checkLog(dir string) error {
	if !l.mark {
		return &CorruptError{path.Join(dir, markName), -1, "the file is missing"}
	}
	if len(l.segments) == 0 {
		return &CorruptError{path.Join(dir, "wal-*.log"), -1, "all log files are missing"}
	}
	return nil
}

func missingManifest(dir string) error {
	return &RefusedError{path.Join(dir, manifestName), "the file is missing, but the member's log exists",
		"restore all files of the directory from the same copy, or replace this member"}
}

// checkGap returns an error if the log's first file begins after the checkpoint.
func checkGap(first string, base, checkpoint uint64) error {
	if checkpoint < base {
		return &CorruptError{first, preamble, fmt.Sprintf("the log continues after entry %d, but the checkpoint ends at entry %d: earlier log files are missing", base, checkpoint)}
	}
	return nil
}

func (s *Store) recover() (*Recovered, error) {
	files, err := s.list()
	if err != nil {
		return nil, err
	}
	s.reserved.Store(files.reserve)
	if err := s.openManifest(files); err != nil {
		return nil, err
	}
	r, err := s.readManifest()
	if err != nil {
		return nil, err
	}
	// SetCluster creates the log before it stores the cluster, so a crash can leave a log without one.
	if s.identity.ClusterID == 0 {
		return r, s.removeUnusedLog(files)
	}
	if err := s.recoverLog(r, files); err != nil {
		return nil, err
	}
	return r, s.dropLaterChunks(r)
}

func (s *Store) openManifest(files listing) error {
	// A manifest that is missing beside a log was lost, with the member's id and boot number. It must not be recreated.
	empty := len(files.segments) == 0 && len(files.checkpoints) == 0 && !files.mark
	m, err := s.opt.Manifest(s.dir, empty)
	if errors.Is(err, fs.ErrNotExist) {
		return missingManifest(s.dir)
	}
	if err != nil {
		return err
	}
	s.values, err = openValues(m, s.dir, &s.faults)
	if err != nil {
		m.Close()
		return err
	}
	s.values.measure = s.opt.measureCommit
	return nil
}

// readManifest reads all values of the manifest except the data of chunks.
func (s *Store) readManifest() (*Recovered, error) {
	r := &Recovered{HardState: hardState(0, 0, 0), ConfState: &pb.ConfState{}, Peers: map[uint64]Peer{}}
	if err := s.readIdentity(); err != nil {
		return nil, err
	}
	facts := []struct {
		key   string
		parse func([]byte) error
	}{
		{bootKey, func(b []byte) (err error) { s.boot, err = parseNumber(b); return err }},
		{skippedKey, func(b []byte) (err error) { s.skipped, err = parseNumber(b); return err }},
		{journalKey, func(b []byte) error { n, err := parseNumber(b); s.journal = new(int64(n)); return err }},
		{peersKey, func(b []byte) (err error) { r.Peers, err = parsePeers(b); return err }},
		{checkpointKey, func(b []byte) (err error) { s.current, err = parseCheckpoint(b); return err }},
		{truncatedKey, func([]byte) error { r.LogTruncated = true; return nil }},
	}
	for _, f := range facts {
		if err := s.readValue(f.key, f.parse); err != nil {
			return nil, err
		}
	}
	for _, key := range s.values.keys(chunkInfoPrefix) {
		err := s.readValue(key, func(b []byte) error {
			c, err := parseChunkInfo(b)
			r.Chunks = append(r.Chunks, c)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	s.noteChunks()
	r.Identity = s.identity
	r.Boot = s.boot
	r.Checkpoint = s.current
	r.Fresh = s.identity.MemberID == 0
	return r, nil
}

func (s *Store) readValue(key string, parse func([]byte) error) error {
	b, err := s.values.get(key)
	if b == nil || err != nil {
		return err
	}
	if err := parse(b); err != nil {
		return s.values.corrupt(key, "is "+err.Error())
	}
	return nil
}

func (s *Store) readIdentity() error {
	var version uint32
	err := s.readValue(identityKey, func(b []byte) (err error) {
		s.identity, version, err = parseIdentity(b)
		return err
	})
	if err == nil && version > manifestVersion {
		err = &RefusedError{s.values.name, fmt.Sprintf("its format is version %d, but this program supports only version %d", version, manifestVersion),
			"start the version of coord that wrote it, or a newer one"}
	}
	return err
}

// removeUnusedLog deletes the empty log of a SetCluster that a crash interrupted. If there is more data, it returns an
// error, because the manifest should have the cluster that the data belongs to.
func (s *Store) removeUnusedLog(files listing) error {
	strange := slices.Clone(files.checkpoints)
	for _, name := range files.segments {
		f, buf, err := openAndRead(s.fs, s.path(name), nil)
		if err != nil {
			return err
		}
		f.Close()
		if seg, err := parseSegment(s.path(name), buf); err != nil || seg.used > segmentStart {
			strange = append(strange, name)
		}
	}
	if len(strange) > 0 {
		return &RefusedError{s.path(strange[0]), "it has data of a member, but the manifest has no cluster",
			"restore all files of the directory from the same copy"}
	}
	if files.mark {
		files.segments = append(files.segments, markName)
	}
	for _, name := range files.segments {
		if err := s.fs.Remove(s.path(name)); err != nil {
			return fmt.Errorf("couldn't delete an unused file: %w", err)
		}
	}
	return nil
}

// recoverLog reads and checks everything before it changes any file.
func (s *Store) recoverLog(r *Recovered, files listing) error {
	if err := files.checkLog(s.dir); err != nil {
		return err
	}
	w := s.newWAL(s.identity)
	mark, err := openMark(s.fs, s.path(markName))
	if err != nil {
		return err
	}
	w.mark, s.wal = mark, w
	if mark.last.ids != w.ids {
		return otherMember(s.path(markName), mark.last.ids, w.ids)
	}
	log, strays, err := readLog(s.fs, s.dir, w.ids, files.segments)
	if err != nil {
		return err
	}
	if r.Truncated, err = log.truncate(s.dir, mark.last); err != nil {
		return err
	}
	// The log ends with an install record. The manifest tells whether the crash came before or after the snapshot became
	// current.
	void := log.pending != nil && (s.current == nil || s.current.Position != *log.pending)
	log.resolve(!void)
	if err := s.checkReach(log); err != nil {
		return err
	}
	if err := s.checkCheckpoint(); err != nil {
		return err
	}
	s.fill(r, log)
	r.LogTruncated = r.LogTruncated || r.Truncated.Bytes > 0
	log.state = r.HardState
	if err := s.repair(log, r.Truncated, void, append(strays, s.unnamed(files.checkpoints)...)); err != nil {
		return err
	}
	if from, last := r.Base.Index+uint64(len(r.Stored))+1, s.LastIndex(); from <= last {
		r.Entries, err = s.Entries(from, last+1)
	}
	return err
}

// checkReach returns an error if there is a gap between checkpoint and log.
func (s *Store) checkReach(log *replay) error {
	first, last := s.path(segmentFile(log.files[0].seq)), s.path(segmentFile(log.tail.header.seq))
	at := Position{}
	if s.current != nil {
		at = s.current.Position
	}
	if err := checkGap(first, log.base.Index, at.Index); err != nil {
		return err
	}
	term, known := log.term(at.Index)
	switch {
	case at.Index > log.last().Index:
		return &CorruptError{last, log.tail.end, fmt.Sprintf("the log ends at entry %d, but the checkpoint includes entry %d", log.last().Index, at.Index)}
	case known && term != at.Term:
		return &CorruptError{last, -1, fmt.Sprintf("entry %d has term %d in the log, but term %d in the checkpoint", at.Index, term, at.Term)}
	case log.state.GetCommit() > log.last().Index:
		return &CorruptError{last, log.tail.end, fmt.Sprintf("the log ends at entry %d, but entry %d was committed", log.last().Index, log.state.GetCommit())}
	}
	return nil
}

// checkCheckpoint checks the header of the current checkpoint. Its blocks are verified when they are read.
func (s *Store) checkCheckpoint() error {
	if s.current == nil {
		return nil
	}
	c, err := s.OpenCheckpoint()
	if errors.Is(err, fs.ErrNotExist) {
		return &CorruptError{s.path(s.current.File), -1, "the checkpoint is missing"}
	}
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Reader()
	return err
}

// fill sets the initial state for Raft. Raft panics if the commit index is below the applied one, so it is at least
// that of the checkpoint.
func (s *Store) fill(r *Recovered, log *replay) {
	r.Base = log.base
	r.ConfState = s.identity.ConfState
	r.HardState = log.state
	if c := s.current; c != nil {
		r.ConfState = c.ConfState
		r.HardState = hardState(log.state.GetTerm(), log.state.GetVote(), max(log.state.GetCommit(), c.Index))
	}
	r.HardState = hardState(r.HardState.GetTerm(), r.HardState.GetVote(), max(r.HardState.GetCommit(), lastChangeButOne(log.changes)))
	if s.opt.Summarize {
		r.Stored = log.entries[:r.HardState.GetCommit()-r.Base.Index]
	}
}

// lastChangeButOne returns the index of the last configuration change but one, or 0. That change is committed, because
// a leader applies a change before it proposes the next. But a power failure can keep the entries and lose the commit
// index. With a configuration that is two changes old, the member could be elected beside another leader.
func lastChangeButOne(changes []uint64) uint64 {
	var previous, last uint64
	for _, index := range changes {
		previous, last = last, index
	}
	return previous
}

// repair makes the files match the recovered state.
func (s *Store) repair(log *replay, cut TruncatedTail, void bool, useless []string) error {
	if cut.Bytes > 0 {
		if err := s.values.commit(map[string][]byte{truncatedKey: {}}, nil); err != nil { // before the damage is overwritten
			return err
		}
		s.log.Warn("truncated the log, whose end was damaged by a power failure", "file", cut.File, "offset", cut.Offset, "bytes", cut.Bytes, "reason", cut.Reason)
	}
	if err := s.wal.resume(log); err != nil {
		return err
	}
	// Before any other record, which a later start would take as proof of the install.
	if void {
		if err := s.wal.voidInstall(); err != nil {
			return err
		}
	}
	s.last.Store(s.wal.last.Index)
	for _, name := range useless {
		s.remove(s.path(name))
	}
	return nil
}

// unnamed returns the checkpoint files that the manifest doesn't refer to.
func (s *Store) unnamed(files []string) []string {
	return slices.DeleteFunc(slices.Clone(files), func(name string) bool {
		return s.current != nil && path.Base(s.current.File) == name
	})
}

// dropLaterChunks deletes the events after the checkpoint, which replaying the log creates again, and chunks of
// snapshots that were never installed. A chunk that extends beyond the checkpoint stays; the caller has to shorten it.
func (s *Store) dropLaterChunks(r *Recovered) error {
	// Without a checkpoint, the whole log is replayed and all chunks go.
	var zxid uint64
	if s.current != nil {
		zxid = s.current.Zxid
	}
	var later ChunkChange
	r.Chunks = slices.DeleteFunc(r.Chunks, func(c ChunkInfo) bool {
		if c.First > zxid {
			later.Drop = append(later.Drop, c.Seq)
		}
		return c.First > zxid
	})
	for _, key := range s.values.keys(chunkPrefix) { // staged but never installed
		seq := chunkNumber(key, chunkPrefix)
		if _, counts := s.values.sum(chunkInfoKey(seq)); !counts {
			later.Drop = append(later.Drop, seq)
		}
	}
	if later.Drop == nil {
		return nil
	}
	return s.CommitChunks(later)
}
