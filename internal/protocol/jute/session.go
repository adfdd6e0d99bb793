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
