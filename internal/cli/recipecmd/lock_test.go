package recipecmd

import (
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/lock"
)

// TestHeldBy: the error for a busy semaphore shows the number of holders.
func TestHeldBy(t *testing.T) {
	at := time.Now().Add(time.Hour) // so that it is held for 0s
	two := &lock.HeldError{Info: &lock.Info{Holders: []coord.Contender{{Owner: "a", Token: 3, Since: at}, {Owner: "b", Token: 4, Since: at}}}}
	if got := heldBy(two); got != "is held by a for 0s, token 3, and by 1 more" {
		t.Error(got)
	}
	two.Info.Holders = two.Info.Holders[:1]
	if got := heldBy(two); got != "is held by a for 0s, token 3" {
		t.Error(got)
	}
}
