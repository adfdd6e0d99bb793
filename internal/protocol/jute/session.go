package jute

import (
	"crypto/sha256"
	"fmt"

	"github.com/coord-kv/coord/op"
)

// PasswordBytes is the length of a session's password.
const PasswordBytes = 16

// HashPassword returns what the state keeps of a session's password. The other front ends use plain SHA-256, so a session can't
// move between them and the ZooKeeper port. That matters because anybody can compute the password of an imported session.
func HashPassword(password []byte) op.Hash {
	h := sha256.Sum256(password)
	for i := range h {
		h[i] = ^h[i]
	}
	return h
}

// Password returns the only password that ZooKeeper accepts for a session. ZooKeeper doesn't store it: it is the first 16 bytes of a
// java.util.Random whose seed is the id with a constant.
func Password(id op.SessionID) (b []byte) {
	const multiplier, increment = 0x5deece66d, 11
	seed := uint64(id) ^ 0xb3415c00 ^ multiplier
	for len(b) < PasswordBytes {
		seed = seed*multiplier + increment
		b = append(b, byte(seed>>16), byte(seed>>24), byte(seed>>32), byte(seed>>40))
	}
	return b
}

// Portable is the secret of a session that was opened on coord with ZooKeeper's Password. The hash of that password can't be in the
// request, because the id is only known afterwards. Nobody can find a password with this hash.
var Portable = op.Hash([]byte("ZooKeeper computes this password"))

// IsPortable reports whether ZooKeeper accepts the password of a session.
func IsPortable(id op.SessionID, secret op.Hash) bool {
	return secret == Portable || secret == HashPassword(Password(id))
}

// ImportedName is the name of an imported session.
const ImportedName = "zookeeper (imported)"

const importMark = "imported from ZooKeeper at zxid 0x%x"

// ImportMark returns the metadata of a session that was imported with ZooKeeper's state at this zxid.
func ImportMark(last op.Zxid) []byte { return fmt.Appendf(nil, importMark, uint64(last)) }

// ImportedAt returns the zxid in the metadata of a ZooKeeper session, and false if the session wasn't imported.
func ImportedAt(metadata []byte) (op.Zxid, bool) {
	var last uint64
	_, err := fmt.Sscanf(string(metadata), importMark, &last)
	return op.Zxid(last), err == nil
}
