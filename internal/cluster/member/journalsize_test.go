package member

import (
	"testing"

	"github.com/coord-kv/coord/internal/cluster/storage"
)

const noOption = -1

func (x *node) expectJournal(option, want int64) {
	x.c.t.Helper()
	x.halt()
	x.cfg.JournalBytes = option
	x.c.start()
	if got := x.JournalBytes(); got != want || (x.Journal() != nil) != (want > 0) {
		x.c.t.Errorf("with the option %d, JournalBytes() = %d and Journal() = %v; want %d", option, got, x.Journal(), want)
	}
}

func TestDirectoryKeepsJournalSize(t *testing.T) {
	x := newCluster(t, 1).nodes[0]
	x.expectJournal(noOption, storage.DefaultJournalBytes)
	for _, bytes := range []int64{1 << 30, 1 << 20, 0} {
		x.expectJournal(bytes, bytes)
		x.expectJournal(noOption, bytes)
	}
}
