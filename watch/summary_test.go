package watch

import (
	"fmt"
	"testing"

	"github.com/coord-kv/coord/op"
)

// archived returns a history whose chunks each have a change of /busy/a/b, and are only on disk.
func archived(t *testing.T, chunks, memory int) (*History, *disk) {
	d := newDisk()
	h := New(Limits{ChunkBytes: 1}, d, 0, 0)
	for range chunks {
		publish(h, "/busy/a/b")
	}
	d.save(h)

	h, err := Restore(Limits{MemoryBytes: memory}, d, 0, d.stored(t, false), h.Current())
	if err != nil {
		t.Fatal(err)
	}
	return h, d
}

// Long polls come one after the other.
func TestQuietStreamsUnpackOnce(t *testing.T) {
	const chunks = 100
	h, d := archived(t, chunks, 0)
	for _, f := range []Filter{
		{Path: "/quiet"}, {Path: "/bus", Scope: Subtree}, {Path: "/busy/a"}, {Path: "/busy/a/c"},
		{Path: "/busy", Scope: Children}, {Path: "/", Scope: Children},
	} {
		if events, _ := takeAll(t, subscribe(t, h, f, 0)); len(events) > 0 || d.reads != chunks {
			t.Fatalf("%+v: %d events and %d reads so far, want 0 and %d", f, len(events), d.reads, chunks)
		}
	}
}

// The watches of a connection take turns.
func TestBusyStreamsUnpackOnce(t *testing.T) {
	const turns = 3
	h, d := archived(t, turns*takeChunks, 0)
	streams := []*Stream{subscribe(t, h, everything, 0), subscribe(t, h, everything, 0)}
	for range turns {
		for _, s := range streams {
			s.Take(1000)
		}
	}
	if d.reads != turns*takeChunks {
		t.Errorf("%d reads, want %d", d.reads, turns*takeChunks)
	}
}

func TestSummaryAgreesWithFilter(t *testing.T) {
	paths := []string{"/", "/a", "/b", "/ab", "/a/a", "/a/b", "/a/b/ä", "/a/b/ä/d", "/a/b/ä/d/e"}
	for i := range len(paths) * len(paths) {
		a, b := paths[i/len(paths)], paths[i%len(paths)]
		x := summarize([]op.Event{change(1, a), change(1, b)}, 1)
		for _, path := range paths {
			for scope := range numScopes {
				f := Filter{Path: path, Scope: scope}
				if got := x.concerns(&Stream{filter: f, key: keyOf(path)}); got != (f.covers(a) || f.covers(b)) {
					t.Errorf("changes of %s and %s concern %+v: %t, want the opposite", a, b, f, got)
				}
			}
		}
	}
}

func TestSummariesAreBounded(t *testing.T) {
	const kept = 10
	h, _ := archived(t, 100, 4*kept*summaryOverhead)
	for i := range 2 {
		takeAll(t, subscribe(t, h, Filter{Path: fmt.Sprint("/quiet", i)}, 0))
	}
	if n := len(h.summaries.of); n == 0 || n > kept {
		t.Errorf("%d summaries, want 1 to %d", n, kept)
	}
}
