package fsm

import (
	"bytes"
	"fmt"
	"sync"
	"testing"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// TestRestoreWithJobs has directories that are hashed while they get more children. Run it with the race detector too.
func TestRestoreWithJobs(t *testing.T) {
	testenv.Long(t)
	m, b := initial(), new(op.Batch)
	for i := range 3 * hashedTogether {
		b.Requests = append(b.Requests, &op.Request{Op: &op.Create{
			Path: fmt.Sprintf("/%d/%d/n-", i%2, i%7), Data: fmt.Appendf(nil, "<%d>%*s", i, i%300, ""), Sequence: true, Parents: true,
		}})
	}
	m.Apply(b)
	file := checkpoint(t, m)
	back, err := readCheckpoint(bytes.NewReader(file), new(sync.WaitGroup))
	if err != nil || !bytes.Equal(checkpoint(t, back), file) {
		t.Fatalf("the restored state differs: %v", err)
	}
	for name, bad := range map[string][]byte{"cut": file[:len(file)/2], "changed": bytes.Replace(file, []byte("<700>"), []byte("<701>"), 1)} {
		if _, err := readCheckpoint(bytes.NewReader(bad), new(sync.WaitGroup)); err == nil {
			t.Errorf("a %s checkpoint is accepted", name)
		}
	}
}
