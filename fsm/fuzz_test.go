package fsm

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// FuzzApply applies arbitrary batches to two members, one of which is restored from a checkpoint before each batch.
// Both must agree, and the derived values must be right.
func FuzzApply(f *testing.F) {
	for seed := range uint64(12) {
		batches, _ := history(seed, int(1+seed))
		var data []byte
		for _, p := range batches {
			data = wire.Bytes(data, p)
		}
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		r := wire.NewReader(data)
		a, b := initial(), initial()
		for range 20 {
			p := r.Bytes()
			batch, err := op.DecodeBatch(p)
			if r.Err() != nil || err != nil {
				return
			}
			a.Apply(batch)
			a.View()
			if a.Level() > MaxLevel {
				return // such a member stops
			}
			b.Apply(batch)
			audit(t, a)
			b = revive(t, b)
			if a.Digest() != b.Digest() {
				t.Fatalf("Digest() = %s, and %s on the machine restored from a checkpoint; want them equal", a.Digest(), b.Digest())
			}
		}
	})
}

// FuzzRestore checks that an accepted checkpoint is exactly what WriteTo writes, and that requests can be applied to
// the state.
func FuzzRestore(f *testing.F) {
	f.Add(checkpoint(f, initial()))
	f.Add(checkpoint(f, rich(f)))
	f.Add(checkpoint(f, newest(rich(f))))
	batches, _ := history(9, 5)
	f.Fuzz(func(t *testing.T, file []byte) {
		m, err := restore(file)
		if err != nil {
			return
		}
		if !bytes.Equal(checkpoint(t, m), file) {
			t.Fatal("it would have been written otherwise")
		}
		audit(t, m)
		for _, p := range batches {
			m.Apply(decode(t, p))
		}
		audit(t, m)
	})
}

// FuzzRestoreRecords computes the digest itself to get past that check. An accepted state must be valid like any other.
func FuzzRestoreRecords(f *testing.F) {
	for _, m := range []*machine{initial(), rich(f), newest(rich(f))} {
		all := splitRecords(f, checkpoint(f, m))
		f.Add(bytes.Join(all[:len(all)-1], nil))
	}
	batches, _ := history(9, 5)
	f.Fuzz(func(t *testing.T, data []byte) {
		end := append([]byte{tagEnd, 16}, make([]byte, 16)...)
		l := newLoader(io.MultiReader(strings.NewReader(magic), bytes.NewReader(data), bytes.NewReader(end)), atOnce{})
		if err := l.run(); !errors.Is(err, errDigest) {
			return
		}
		m := l.m
		file := checkpoint(t, m)
		back, err := restore(file)
		if err != nil {
			t.Fatal(err)
		}
		if x, y := dump(&m.state), dump(&back.state); x != y {
			t.Fatalf("state after another checkpoint and restore:\n%s\nwant:\n%s", y, x)
		}
		audit(t, m)
		for _, p := range batches {
			m.Apply(decode(t, p))
		}
		audit(t, m)
	})
}
