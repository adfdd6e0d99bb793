package storage

import (
	"fmt"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"
)

func TestLogScanner(t *testing.T) {
	var file []byte
	var crc uint32
	begin := func(seq uint64) {
		file, crc = newSegment(&segmentHeader{seq: seq, prevEnd: int64(len(file)), state: hardState(0, 0, 0)})
	}
	add := func(kind recordKind, fill func([]byte) []byte) { file, crc = appendRecord(file, crc, kind, 0, fill) }
	write := func(term uint64, indexes ...uint64) {
		for _, i := range indexes {
			add(kindEntries, func(b []byte) []byte {
				b, _ = appendEntries(b, []*pb.Entry{{Index: &i, Term: &term}})
				return b
			})
		}
	}
	commit := func(index uint64) {
		add(kindState, func(b []byte) []byte { return appendHardState(b, hardState(1, 0, index)) })
	}
	var s LogScanner
	expect := func(want string) {
		t.Helper()
		entries, err := s.Scan("wal", file)
		got := ""
		for _, e := range entries {
			got += fmt.Sprintf("%d/%d ", e.GetIndex(), e.GetTerm())
		}
		if got != want || err != nil {
			t.Errorf("Scan() = %q, %v; want %q", got, err, want)
		}
	}
	begin(1)
	write(1, 1, 2, 3)
	commit(1)
	expect("1/1 ")

	begin(2)
	expect("")
	write(2, 3, 4)
	commit(3)
	expect("2/1 3/2 ")

	write(3, 4) // isn't scanned
	begin(3)
	write(3, 5, 6)
	commit(5)
	add(kindInstall, Position{9, 4}.appendTo)
	write(4, 10)
	commit(10)
	expect("5/3 10/4 ")
}
