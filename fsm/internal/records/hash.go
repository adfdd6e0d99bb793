package records

import (
	"encoding/binary"
	"math/bits"
)

// Sum is a 128-bit number: the hash of a record, or a sum of hashes.
type Sum struct{ Hi, Lo uint64 }

func (s *Sum) Add(x Sum) {
	var carry uint64
	s.Lo, carry = bits.Add64(s.Lo, x.Lo, 0)
	s.Hi, _ = bits.Add64(s.Hi, x.Hi, carry)
}

func (s *Sum) Sub(x Sum) {
	var borrow uint64
	s.Lo, borrow = bits.Sub64(s.Lo, x.Lo, 0)
	s.Hi, _ = bits.Sub64(s.Hi, x.Hi, borrow)
}

func (s Sum) Bytes() (d [16]byte) {
	binary.BigEndian.PutUint64(d[:], s.Hi)
	binary.BigEndian.PutUint64(d[8:], s.Lo)
	return d
}

// The first bits of the fraction of pi.
const (
	pi0 = 0x243f6a8885a308d3
	pi1 = 0x13198a2e03707344
	pi2 = 0xa4093822299f31d0
	pi3 = 0x082efa98ec4e6c89
)

// Hash returns the hash of a record with its tag. It multiplies in two lanes, and every word enters both. If a word
// happens to make the product in one lane zero, the other lane still depends on it. Members compare the results, so the
// function must never change; tests check it against fixed values.
func Hash(tag byte, record []byte) Sum { return Begin(tag).Absorb(record).End() }

// Begin, Absorb and End compute the hash of a record in several pieces.
func Begin(tag byte) Sum { return Sum{pi0 ^ uint64(tag), pi1} }

func (h Sum) Absorb(b []byte) Sum {
	x, y := h.Hi, h.Lo^uint64(len(b))
	for ; len(b) >= 16; b = b[16:] {
		v, w := binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])
		x, y = mix(x^v, w^pi2), mix(y^w, v^pi3)
	}
	if len(b) > 0 {
		var last [16]byte
		copy(last[:], b)
		v, w := binary.LittleEndian.Uint64(last[:]), binary.LittleEndian.Uint64(last[8:])
		x, y = mix(x^v, w^pi2), mix(y^w, v^pi3)
	}
	return Sum{x, y}
}

func (h Sum) End() Sum { return Sum{mix(h.Hi^pi1, h.Lo^pi3), mix(h.Lo^pi0, h.Hi^pi2)} }

func mix(x, y uint64) uint64 {
	hi, lo := bits.Mul64(x, y)
	return hi ^ lo
}
