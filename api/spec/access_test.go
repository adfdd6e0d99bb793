package spec_test

import (
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/spec"
)

func TestHideTokens(t *testing.T) {
	token := spec.NewToken()
	for _, secret := range []string{token, token[:len(token)-5], token + "x"} {
		if got := spec.HideTokens("at " + secret + "."); got != "at coord-xxx." {
			t.Errorf("HideTokens with %s returned %q; want it hidden", secret, got)
		}
	}
	// A backup is named after its member, and one length of that name gives it the form of a token.
	for n := range 20 {
		name := "/backups/coord-" + strings.Repeat("a", n) + "-20260102T150405Z-93cb3a318bf5ab06.backup"
		if got := spec.HideTokens(name); got != name {
			t.Errorf("HideTokens(%q) = %q; want it unchanged", name, got)
		}
	}
}
