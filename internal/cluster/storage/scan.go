package storage

import (
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
)

// LogScanner finds the committed entries in the log files of one directory, which may be in use. The zero value is ready.
type LogScanner struct {
	seq           uint64      // of the last file
	end           int64       // of its records
	before, after []*pb.Entry // entries that weren't committed yet at its start, and at its end
}

// Scan returns the entries that a log file shows as committed. Pass the files in the order of their names; the last one may be passed
// again when it has changed. An incomplete record ends the scan of a file.
func (s *LogScanner) Scan(name string, content []byte) (committed []*pb.Entry, err error) {
	file, err := parseSegment(name, content)
	if err != nil {
		return nil, err
	}
	switch h := file.header; {
	case h.seq == s.seq+1 && h.prevEnd == s.end:
		s.before = s.after
	case h.seq != s.seq: // the records that were missed may have replaced entries
		s.before = nil
	}
	log := slices.Clone(s.before)
	below := func(index uint64) int {
		if len(log) == 0 || index < log[0].GetIndex() {
			return 0
		}
		return int(min(index-log[0].GetIndex(), uint64(len(log))))
	}
	for _, r := range file.records {
		switch r.kind {
		case kindEntries:
			entries, err := parseEntries(r.payload)
			if err != nil {
				return nil, err
			}
			log = append(log[:below(entries[0].GetIndex())], entries...)
		case kindState:
			d := decoder{b: r.payload}
			n := below(d.hardState().GetCommit() + 1)
			committed, log = append(committed, log[:n]...), log[n:]
		case kindInstall:
			log = nil
		}
	}
	s.seq = file.header.seq
	s.end = file.end
	s.after = log
	return committed, nil
}
