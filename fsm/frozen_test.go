package fsm

import (
	"crypto/sha256"
	"fmt"
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
)

// A stored checkpoint of state version 1 ends with its digest, so neither may ever change.
func TestLevel1IsFrozen(t *testing.T) {
	m := initial()
	who := []op.Identity{{Scheme: "ip", ID: "10.0.0.1"}}
	ann := []op.Identity{{Scheme: "digest", ID: "ann:h"}}
	list := []op.ACL{{Perms: op.AllPerm, Scheme: "digest", ID: "ann:h"}, {Perms: op.Read, Scheme: "world", ID: "anyone"}}
	limits := op.DefaultLimits()
	limits.Sessions = 2
	limits.PrincipalKeys = 2
	limits.AllResults = 1500
	key := func(name string) *op.Key { return &op.Key{Principal: "world", Key: name, Hash: [16]byte{1}} }
	var answers string
	for i, r := range []*op.Request{
		{Op: &op.SetLimits{Limits: limits}},
		{Auth: who, Op: &op.OpenSession{Secret: op.Hash{1}, Timeout: 10 * time.Second, Name: "a"}},
		{Auth: ann, Op: &op.OpenSession{Secret: op.Hash{2}, Timeout: 20 * time.Second, Identity: "i", Lease: true, Metadata: []byte("m")}},
		{Auth: who, Op: &op.OpenSession{Secret: op.Hash{3}, Timeout: 10 * time.Second}},
		{Auth: who, Key: key("1"), Op: &op.Create{Path: "/a", Data: []byte("data"), ACL: list}},
		{Auth: who, Key: key("2"), Op: &op.Create{Path: "/b/b/c", Parents: true, Kind: op.TTL, TTL: time.Minute}},
		{Auth: ann, Key: key("3"), Op: &op.Delete{Path: "/nope", If: op.Always}},
		{Auth: ann, Key: key("2"), Op: &op.Delete{Path: "/nope", If: op.Always}},
		{Auth: who, Session: 2, Epoch: 1, Seq: 1, Ack: 1, Op: &op.Create{Path: "/q-", Kind: op.Ephemeral, Sequence: true}},
		{Auth: who, Session: 2, Epoch: 1, Seq: 2, Ack: 1, Op: &op.Txn{Then: []op.Op{&op.Set{Path: "/q-0000000002", Data: make([]byte, 300), If: op.Always}}}},
		{Auth: ann, Op: &op.SetQuota{Path: "/a", Quota: op.Quota{HardCount: 9}}},
		{Auth: who, Session: 2, Op: &op.Lead{Dir: "/", Node: "q-0000000002", Data: []byte("x")}},
		{Auth: who, Session: 2, Epoch: 1, Seq: 3, Ack: 1, Op: &op.SetLimits{Limits: limits}},
		{Op: &op.Expire{Sessions: []op.Expiry{{Session: 3, Epoch: 1, Timeout: 20 * time.Second}}}},
	} {
		done := m.Apply(&op.Batch{Wall: 1000, Age: uint64(i), Requests: []*op.Request{r}})
		answers += describe(done.Results[0]) + "\n"
	}
	got := fmt.Sprintf("%s %x %x", m.Digest(), sha256.Sum256(checkpoint(t, m)), sha256.Sum256([]byte(answers)))
	const want = "5338fac978dda63e71f490f461fe1bda " +
		"7c64e331e7de18f58abff4dea75cc3ce1f8bfae6d68fbe71e73c1c6fd49ab8b6 " +
		"db6c548bb5daea4b6850a6dedd0dbd40e798cfd0eea9eee8945e3f29386c87ac"
	if got != want {
		t.Errorf("the digest and the hashes of the checkpoint and of the answers are\n%s\nwant\n%s\nThe answers:\n%s", got, want, answers)
	}
}
