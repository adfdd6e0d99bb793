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

func TestCheckWriteFindsNewVerb(t *testing.T) {
	writeVersions[op.VerbCreate] = OldestVersion + 1 // stands for a verb of the next version
	defer delete(writeVersions, op.VerbCreate)

	create := &op.Create{Path: "/a"}
	for _, o := range []op.Op{create, &op.Txn{If: []op.Op{create}}, &op.Txn{Then: []op.Op{create}}, &op.Txn{Else: []op.Op{create}}} {
		if before, after := CheckWrite(o, OldestVersion), CheckWrite(o, OldestVersion+1); before == nil || after != nil {
			t.Errorf("CheckWrite(%+v) returns %v before the verb's version and %v in it; want only the first to fail", o, before, after)
		}
	}
}

// A verb that is missing in writeVersions would reach the log of a member that can't decode it, and stop that member.
func TestNewVerbsHaveAVersion(t *testing.T) {
	const lastReleased = op.VerbLimitAccount // the last verb of OldestRelease
	exempt := []op.Verb{}                    // verbs that a client can't send over a WebSocket
	for _, v := range op.Verbs() {
		if v > lastReleased && (!v.Reads() || v.InTxn()) && !slices.Contains(exempt, v) && writeVersions[v] <= OldestVersion {
			t.Errorf("add %s to writeVersions, or to the exempt verbs of this test", v)
		}
	}
}
