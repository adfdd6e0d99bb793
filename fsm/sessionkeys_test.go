package fsm

import (
	"fmt"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

// keyFixture is a machine that gets writes with keys.
type keyFixture struct {
	*Machine
	t    *testing.T
	sent int
}

func newKeyFixture(t *testing.T, version uint32) *keyFixture {
	f := &keyFixture{Machine: New(), t: t}
	f.must(&op.Request{Op: &op.SetLevel{Level: version}})
	return f
}

func (f *keyFixture) do(r *op.Request) op.Result {
	return f.Apply(&op.Batch{Requests: []*op.Request{r}}).Results[0]
}

func (f *keyFixture) must(r *op.Request) op.Result {
	f.t.Helper()
	res := f.do(r)
	if res.Err != nil {
		f.t.Fatalf("%s failed: %v", r.Op.Verb(), res.Err)
	}
	return res
}

func (f *keyFixture) limit(keys, bytes int64) {
	l := f.Limits()
	l.PrincipalKeys, l.AllResults = keys, bytes
	f.must(&op.Request{Op: &op.SetLimits{Limits: l}})
}

func (f *keyFixture) open() op.SessionID {
	return f.must(&op.Request{Op: &op.OpenSession{Timeout: time.Minute}}).Session.ID
}

func (f *keyFixture) close(id op.SessionID) {
	f.must(&op.Request{Session: id, Op: &op.CloseSession{Session: id}})
}

// write sends n writes with new keys, and returns the last one. id may be 0.
func (f *keyFixture) write(id op.SessionID, address string, n int) (last *op.Request) {
	f.t.Helper()
	for range n {
		f.sent++
		last = &op.Request{
			Session: id, Auth: []op.Identity{{Scheme: "ip", ID: address}},
			Key: &op.Key{Principal: "world", Key: fmt.Sprint(f.sent)},
			Op:  &op.Create{Path: "/n-", Sequence: true},
		}
		if id != 0 {
			last.Key.Principal = "session:" + id.String()
		}
		f.must(last)
	}
	return last
}

// drain repeats a request of an ended session as often as the leader would send an empty one.
func (f *keyFixture) drain(retry *op.Request, wantKeys int64) {
	f.t.Helper()
	for range f.RequestsToExpireKeys(0) {
		if _, ok := f.Answer(retry); ok {
			f.t.Fatal("Answer has the response of an ended session")
		}
		loaded, err := restore(checkpoint(f.t, f.writer.(*machine)))
		if err != nil {
			f.t.Fatal(err)
		}

		before := f.Counts().Keys
		if e := f.do(retry).Err; e == nil || e.Code != op.SessionExpired || e.Outcome != op.Refused {
			f.t.Fatalf("the retry got %#v, want session_expired with the outcome refused", e)
		}
		if n := before - f.Counts().Keys; n < 1 || n > keysPerRequest {
			f.t.Fatalf("a request has deleted %d keys, want 1 to %d", n, keysPerRequest)
		}

		loaded.Apply(&op.Batch{Requests: []*op.Request{retry}})
		if loaded.Digest() != f.Digest() {
			f.t.Fatal("a machine that has loaded a checkpoint deletes other keys")
		}
	}

	if got := f.Counts().Keys; got != wantKeys {
		f.t.Errorf("%d keys are left, want %d", got, wantKeys)
	}
}

func TestKeysEndWithSession(t *testing.T) {
	const id = 1
	closing := &op.CloseSession{Session: id}
	opening := &op.OpenSession{Identity: "i", Secret: op.Hash{1}, Proof: op.Hash{1}, Timeout: time.Minute}
	for name, end := range map[string]*op.Request{
		"closed":            {Session: id, Op: closing},
		"closed with a key": {Session: id, Op: closing, Key: &op.Key{Principal: "session:s-1", Key: "end"}},
		"killed":            {Op: &op.CloseSession{Session: id, Killed: true}},
		"expired":           {Op: &op.Expire{Sessions: []op.Expiry{{Session: id, Epoch: 1, Timeout: time.Minute}}}},
		"taken over":        {Op: opening},
	} {
		t.Run(name, func(t *testing.T) {
			f := newKeyFixture(t, MaxLevel)
			f.must(&op.Request{Op: opening})
			others := []*op.Request{f.write(0, "10.0.0.1", 1), f.write(f.open(), "10.0.0.1", 1)}
			f.write(id, "10.0.0.1", 20)
			retry := f.write(id, "10.0.0.2", 20)

			f.must(end)
			f.drain(retry, 2)

			for _, r := range others {
				if _, ok := f.Answer(r); !ok {
					t.Errorf("the key of %s is gone", r.Key.Principal)
				}
			}
		})
	}
}

func TestKeysOfSessionThatEndedBeforeUpgrade(t *testing.T) {
	f := newKeyFixture(t, stateversion.KeysEndWithSession-1)
	id := f.open()
	retry := f.write(id, "10.0.0.1", 20)
	f.close(id)

	f.must(retry)
	f.drain(retry, 20)

	f.must(&op.Request{Op: &op.SetLevel{Level: stateversion.KeysEndWithSession}})
	f.drain(retry, 0)
}

func TestEndedKeysFreeTheirShareAtOnce(t *testing.T) {
	f := newKeyFixture(t, MaxLevel)
	id := f.open()
	f.write(id, "10.0.0.1", 100)
	f.write(id, "10.0.0.2", 100)
	f.limit(100, 2000)
	f.close(id)

	for _, address := range []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"} {
		f.write(0, address, 1)
	}
}

func TestDeletionKeepsUpWithReplacedSessions(t *testing.T) {
	f := newKeyFixture(t, MaxLevel)
	for range 10 {
		id := f.open()
		f.write(id, "10.0.0.1", 100)
		if got := f.Counts().Keys; got != 100 {
			t.Fatalf("%d keys are stored, want only the 100 of the live session", got)
		}
		f.close(id)
	}
}

// The next run of a script can use the key of a write that came after the end of its session.
func TestExpiryLeavesKey(t *testing.T) {
	for version, usable := range map[uint32]bool{stateversion.KeysIgnoreExpiry - 1: false, stateversion.KeysIgnoreExpiry: true} {
		f := newKeyFixture(t, version)
		r := &op.Request{Session: f.open(), Key: &op.Key{Principal: "world", Key: "k"}, Op: &op.Create{Path: "/n"}}
		f.close(r.Session)
		late := f.do(r).Err

		r.Session = f.open()
		if next := f.do(r).Err; late == nil || (next == nil) != usable {
			t.Errorf("state version %d: the late write got %v, and the next one %v", version, late, next)
		}
	}
}
