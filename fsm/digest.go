package fsm

import (
	"encoding/hex"

	"github.com/coord-kv/coord/fsm/internal/records"
)

// Digest is the sum modulo 2^128 of the hashes of all records of a state. Equal states have equal digests, whatever
// their history. It detects errors, but isn't secure against an attacker.
type Digest [16]byte

// String returns the digest in hexadecimal.
func (d Digest) String() string { return hex.EncodeToString(d[:]) }

type sum = records.Sum

func hash(tag byte, record []byte) sum { return records.Hash(tag, record) }
