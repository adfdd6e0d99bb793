package access

import (
	"crypto/sha256"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/op"
)

// The parts of a token, as in spec.TokenForm.
const (
	tokenPrefix = "coord-"
	secretChars = 43
)

// searchedChars limits the work that a caller without credentials can cause.
const searchedChars = 256

// CheckUserName refuses a user name with a token in it, because the name of a digest identity is stored and logged.
func (g *Guard) CheckUserName(name string) error {
	if spec.HideTokens(name) != name || g.hasSecret(name) {
		return op.Errorf(op.Unauthenticated, "the user name is a token; send the token as the password")
	}
	return nil
}

// hasSecret reports whether a text has the secret part of one of the cluster's tokens. Without its prefix, only the hash tells
// a token from a generated user name.
func (g *Guard) hasSecret(text string) bool {
	for end := secretChars; end <= min(len(text), searchedChars); end++ {
		hash := sha256.Sum256([]byte(tokenPrefix + text[end-secretChars:end]))
		if _, _, known := g.Current().Token(hash); known {
			return true
		}
	}
	return false
}
