package zkmove

import (
	"fmt"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// The logs are those of ZooKeeper 3.4: they have no digest, and no snapshot precedes them.
func TestContradictions(t *testing.T) {
	type txn struct {
		kind jute.Opcode
		body []byte
	}
	path := func(p string) []byte { return jute.AppendString(nil, p) }
	create := func(p string, number int) txn {
		return txn{jute.OpCreate, jute.AppendInt(jute.AppendBool(jute.AppendACL(jute.AppendBuffer(path(p), nil), op.OpenACL), false), number)}
	}
	set := func(p string, version int) txn {
		return txn{jute.OpSetData, jute.AppendInt(jute.AppendBuffer(path(p), nil), version)}
	}
	setACL := func(p string, version int) txn {
		return txn{jute.OpSetACL, jute.AppendInt(jute.AppendACL(path(p), op.OpenACL), version)}
	}
	remove := func(p string) txn { return txn{jute.OpDelete, path(p)} }
	closeSession := txn{jute.OpCloseSession, nil}
	for name, c := range map[string]struct {
		later []txn
		fails string
	}{
		"a complete log":                   {[]txn{set("/a", 1), setACL("/a", 1), create("/a/b", 1), remove("/a/b"), create("/a/b", 2)}, ""},
		"a missing node":                   {[]txn{set("/b", 1)}, `0x400000001 needs "/b"`},
		"a missing parent":                 {[]txn{create("/b/c", 1), closeSession}, `needs "/b"`},
		"missing versions":                 {[]txn{set("/a", 2)}, `skips versions of "/a"`},
		"missing versions of an ACL":       {[]txn{setACL("/a", 2)}, "of the ACL"},
		"missing children":                 {[]txn{create("/b", 3)}, "skips sequence numbers"},
		"a missing delete":                 {[]txn{create("/a", 2)}, "which exists"},
		"deleted during a snapshot":        {[]txn{create("/b/c", 5), set("/b/c", 1), remove("/b/c"), remove("/b")}, ""},
		"a session ends during a snapshot": {[]txn{set("/ephemeral", 7), closeSession}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSample(t)
			s.remove("*")
			s.write(epochFile, []byte("4"))
			for epoch, all := range map[int64][]txn{2: {create("/a", 1)}, 4: c.later} {
				var records [][]byte
				for i, x := range all {
					records = append(records, record(epoch<<32+int64(i)+1, x.kind, x.body))
				}
				s.write(fmt.Sprintf("log.%x", epoch<<32+1), logOf(records...))
			}
			_, _, err := Import(t.Context(), s.Dirs, Options{})
			expectError(t, err, c.fails)
			_, _, err = Import(t.Context(), s.Dirs, Options{IgnoreDigest: true})
			expectError(t, err, "")
		})
	}
}
