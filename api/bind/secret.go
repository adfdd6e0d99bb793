package bind

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"

	"github.com/coord-kv/coord/op"
)

// Secret reads the secret of a session into its hash. It returns the text, or "" if the field is absent.
func (o *Object) Secret(name string, hash *op.Hash) string {
	s := o.Text(name)
	if s == "" {
		return ""
	}
	var ok bool
	*hash, ok = HashSecret(s)
	if !ok {
		o.Fault(name, "must be 16 bytes as base64url without padding: 22 characters")
	}
	return s
}

// SecretBytes is the length of a session's secret. ZooKeeper's session passwords have the same length, so that another front end
// can use the session.
const SecretBytes = 16

// HashSecret returns the hash of a secret, which is base64url.
func HashSecret(text string) (op.Hash, bool) {
	secret, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil || len(secret) != SecretBytes {
		return op.Hash{}, false
	}
	return sha256.Sum256(secret), true
}

// SecretBytes reads the secret of a session; nil if the field is absent.
func (o *Object) SecretBytes(name string) []byte {
	var hash op.Hash
	s := o.Secret(name, &hash)
	if s == "" {
		return nil
	}
	secret, _ := base64.RawURLEncoding.DecodeString(s)
	return secret
}

// NewSecret returns a new secret and its hash.
func NewSecret(hash *op.Hash) string {
	var b [SecretBytes]byte
	rand.Read(b[:])
	text := base64.RawURLEncoding.EncodeToString(b[:])
	*hash, _ = HashSecret(text)
	return text
}
