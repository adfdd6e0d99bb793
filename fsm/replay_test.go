package fsm

import (
	"slices"
	"testing"

	"github.com/coord-kv/coord/op"
)

// history returns a list of batches. They are applied while they are made, so that requests refer to what exists.
func history(seed uint64, steps int) (batches [][]byte, final *machine) {
	g, m := newGenerator(seed), initial()
	for range steps {
		g.look(m)
		b := g.batch(1 + g.IntN(5))
		batches = append(batches, b.Append(nil))
		m.Apply(b)
	}
	return batches, m
}

func decode(t testing.TB, p []byte) *op.Batch {
	t.Helper()
	b, err := op.DecodeBatch(slices.Clone(p))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Members that apply the same history give the same responses and have the same state. Their hash seeds differ, and only
// one of them calls View after each batch.
func TestMembersAgree(t *testing.T) {
	for seed := range uint64(20) {
		batches, _ := history(seed, 100)
		a, b := initial(), initial()
		for i, p := range batches {
			doneA := a.Apply(decode(t, p))
			doneB := b.Apply(decode(t, p))
			a.View()
			for j := range doneA.Results {
				if x, y := describe(doneA.Results[j]), describe(doneB.Results[j]); x != y {
					t.Fatalf("seed %d, batch %d: Apply = %s on one member and %s on the other, want equal results", seed, i, x, y)
				}
			}
			if x, y := eventLines(doneA.Events), eventLines(doneB.Events); x != y {
				t.Fatalf("seed %d, batch %d: events\n%sand\n%s", seed, i, x, y)
			}
			if !slices.Equal(doneA.Sessions, doneB.Sessions) || a.Digest() != b.Digest() {
				t.Fatalf("seed %d, batch %d: %v and %v, %s and %s", seed, i, doneA.Sessions, doneB.Sessions, a.Digest(), b.Digest())
			}
		}
		if x, y := dump(&a.state), dump(&b.state); x != y {
			t.Fatalf("seed %d: one member has the state\n%s\nwant the same as the other:\n%s", seed, x, y)
		}
	}
}

// A member that starts from a checkpoint at any position reaches the same state as the others.
func TestRestartAnywhere(t *testing.T) {
	for seed := range uint64(4) {
		batches, _ := history(seed, 60)
		var digests []Digest
		var files [][]byte
		m := initial()
		for _, p := range batches {
			m.Apply(decode(t, p))
			digests = append(digests, m.Digest())
			files = append(files, checkpoint(t, m))
		}
		for i, file := range files {
			back, err := restore(file)
			if err != nil {
				t.Fatal(err)
			}
			for j := i + 1; j < len(batches); j++ {
				back.Apply(decode(t, batches[j]))
				if back.Digest() != digests[j] {
					t.Fatalf("seed %d: from %d on, other than the rest at %d", seed, i, j)
				}
			}
		}
	}
}

// How requests are divided into batches affects only their time.
func TestBatchingIsInvisible(t *testing.T) {
	for seed := range uint64(20) {
		batches, _ := history(seed, 60)
		whole, single := initial(), initial()
		for _, p := range batches {
			b := decode(t, p)
			whole.Apply(b)
			for i, r := range b.Requests {
				one := &op.Batch{Wall: b.Wall, Requests: []*op.Request{r}}
				if i == 0 {
					one.Age = b.Age
				}
				single.Apply(one)
			}
		}
		if whole.Digest() != single.Digest() {
			t.Fatalf("seed %d: Digest() = %s after whole batches and %s after single requests, want them equal",
				seed, whole.Digest(), single.Digest())
		}
	}
}

// A View doesn't change when more requests are applied.
func TestViewsAreImmutable(t *testing.T) {
	g, m := newGenerator(7), initial()
	type kept struct {
		v    *View
		dump string
	}
	var views []kept
	for range 150 {
		g.look(m)
		m.Apply(g.batch(3))
		v := m.View()
		if m.View() != v {
			t.Fatal("a second View of the same state")
		}
		views = append(views, kept{v, dump(v.State.(*state))})
	}
	for i, k := range views {
		if dump(k.v.State.(*state)) != k.dump {
			t.Fatalf("view %d has changed after later batches, want the same dump as when it was taken", i)
		}
	}
}

// Readers use views and write checkpoints while the writer continues. The race detector finds errors here.
func TestReadersBesideTheWriter(t *testing.T) {
	g, m := newGenerator(8), initial()
	views := make(chan *View)
	done := make(chan struct{})
	for range 2 {
		go func() {
			defer func() { done <- struct{}{} }()
			for v := range views {
				before := v.Digest()
				file := checkpoint(t, &machine{state: *v.State.(*state), view: v})
				back, err := restore(file)
				if err != nil || back.Digest() != before {
					t.Errorf("restore(checkpoint of a view) = %v, %v; want a machine with the digest %s", back, err, before)
				}
			}
		}()
	}
	for range 200 {
		g.look(m)
		m.Apply(g.batch(5))
		select {
		case views <- m.View():
		default:
		}
	}
	close(views)
	<-done
	<-done
}
