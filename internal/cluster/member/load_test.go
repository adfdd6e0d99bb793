package member

import (
	"bytes"
	"io"
	"slices"
	"testing"

	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/watch"
)

// A load doesn't compute the SHA-256, so the other checks must find each kind of damage.
func TestLoadRefusesDamage(t *testing.T) {
	s := newSite(t, 1, watch.Limits{})
	s.write(10)
	s.checkpoint()
	snap, _ := s.snapshot()
	info, file := snap.Info, make([]byte, snap.Info.Size)
	_, err := snap.ReadAt(file, 0)
	must(t, err)

	loads := func(file []byte) bool {
		_, err := readState(bytes.NewReader(file), info)
		return err == nil
	}
	if !loads(file) {
		t.Fatal("the intact file is refused")
	}

	for at := range file {
		if loads(flipped(file, at)) || loads(file[:at]) {
			t.Errorf("a file that is changed or cut at byte %d is accepted", at)
		}
	}

	r, err := storage.NewCheckpointReader(bytes.NewReader(file), "")
	must(t, err)
	content, err := io.ReadAll(r)
	must(t, err)

	other := info.Header
	other.Index++
	if loads(checkpointOf(t, &other, content)) {
		t.Error("another checkpoint of the same state is accepted")
	}

	for at := range content {
		missedByCRCs := checkpointOf(t, &info.Header, flipped(content, at))
		copy(missedByCRCs[len(missedByCRCs)-len(info.Sum):], info.Sum[:])
		if loads(missedByCRCs) {
			t.Errorf("damage at byte %d of the content is accepted if the CRCs match", at)
		}
	}
}

func flipped(b []byte, at int) []byte {
	b = slices.Clone(b)
	b[at] ^= 1 << (at % 8)
	return b
}

func checkpointOf(t *testing.T, h *storage.Header, content []byte) []byte {
	t.Helper()
	var file bytes.Buffer
	w, err := storage.NewCheckpointWriter(&file, h)
	must(t, err)
	_, err = w.Write(content)
	must(t, err)
	must(t, w.Close())
	return file.Bytes()
}
