package backup

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/op"
)

func standby() *fsm.Machine {
	m := fsm.New()
	m.Apply(&op.Batch{Requests: []*op.Request{{Op: &op.SetLevel{Level: fsm.MaxLevel}}}})
	m.SetOrigin(fsm.Origin{Zxid: 1, Voters: []uint64{1}, Needed: 1})
	return m
}

func TestOnlyAnImportRestoresToAStandby(t *testing.T) {
	for _, imported := range []bool{false, true} {
		var file bytes.Buffer
		must(write(&file, standby().View(), 7, noon, imported))
		m, info, err := Load(&file, "backup")
		must(0, err)
		dir := filepath.Join(t.TempDir(), "data")
		err = Restore(m, info, Target{Disk: storage.Options{Dir: dir}, Name: "n1", Members: []peer.Member{{Name: "n1", Addr: "h:1"}}, Now: noon})
		refused := err != nil && strings.Contains(err.Error(), "standby") && !storage.HasLog(dir)
		if (imported && err != nil) || (!imported && !refused) {
			t.Errorf("Restore of a standby that is imported (%t): %v", imported, err)
		}
	}
}
