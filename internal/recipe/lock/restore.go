package lock

import (
	"strconv"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
)

// FenceToken returns the token of a fence register, or 0 for any other node.
func FenceToken(path string, data []byte) uint64 {
	token, err := strconv.ParseUint(string(data), 10, 63)
	if err != nil || op.Parent(path) != recipe.FencesDir {
		return 0
	}
	return token
}
