package support

import (
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
)

func TestLackingIn(t *testing.T) {
	for header, want := range map[string]Lacking{
		Verbs():              nil,
		Verbs() + ", future": nil,
		"":                   nil,
		strings.Replace(Verbs(), ",rank,", ",", 1): {op.VerbRank},
	} {
		if got := LackingIn(header); !slices.Equal(got, want) {
			t.Errorf("LackingIn(%q) = %v, want %v", header, got, want)
		}
	}
}

// A verb that is missing in writeVersions would reach the log of a member that can't decode it, and stop that member.
func TestNewVerbsHaveAVersion(t *testing.T) {
	const lastReleased = op.VerbReceive // the last verb of OldestRelease
	exempt := []op.Verb{}               // verbs that a client can't send over a WebSocket
	for _, v := range op.Verbs() {
		if v > lastReleased && (!v.Reads() || v.InTxn()) && !slices.Contains(exempt, v) && writeVersions[v] <= OldestVersion {
			t.Errorf("add %s to writeVersions, or to the exempt verbs of this test", v)
		}
	}
}
