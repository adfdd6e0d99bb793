package fsm

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

// TestIssued: from its state version on, a token that expires has the time of its issue, also after a restart.
func TestIssued(t *testing.T) {
	m := New()
	apply := func(wall op.Time, o op.Op) {
		t.Helper()
		if err := m.Apply(&op.Batch{Wall: wall, Requests: []*op.Request{{Op: o, Auth: super}}}).Results[0].Err; err != nil {
			t.Fatalf("couldn't apply %T: %v", o, err)
		}
	}
	add := func(wall op.Time, name byte, expires op.Time) {
		t.Helper()
		apply(wall, &op.AddToken{Account: "shop", Token: op.Token{Name: string(name), Hash: op.Hash{name}, Expires: expires}})
	}
	apply(1, &op.SetLevel{Level: stateversion.TokenLifetimes - 1})
	apply(1, &op.SetAccount{Name: "shop"})
	add(10, 'a', 99)
	apply(11, &op.SetLevel{Level: stateversion.TokenLifetimes})
	add(20, 'b', 99)
	add(30, 'c', 0)
	add(40, 'd', 99)
	add(50, 'e', 99)
	before := m.View()
	add(60, 'd', 199)
	apply(70, &op.RemoveToken{Account: "shop", Name: "e"})
	apply(70, &op.SetAccount{Name: "shop", Rate: 5})

	var checkpoint bytes.Buffer
	if _, err := m.View().WriteTo(&checkpoint); err != nil {
		t.Fatal(err)
	}
	loaded, err := Restore(&checkpoint)
	if err != nil || loaded.Digest() != m.Digest() {
		t.Fatalf("the checkpoint gives another state; error: %v", err)
	}
	for what, c := range map[string]struct {
		view *View
		want [5]op.Time
	}{
		"an older view":    {before, [5]op.Time{0, 20, 0, 40, 50}},
		"the state":        {m.View(), [5]op.Time{0, 20, 0, 60, 0}},
		"the loaded state": {loaded.View(), [5]op.Time{0, 20, 0, 60, 0}},
	} {
		shop, _ := c.view.Access().Account("shop")
		for i, want := range c.want {
			if got := shop.Issued(op.Hash{'a' + byte(i)}); got != want {
				t.Errorf("in %s, the token %c was issued at %d, want %d", what, 'a'+i, got, want)
			}
		}
	}
}

// TestExpiredTokenGivesWay: of a full account, t0 never expires, and t99 expires first, at 901.
func TestExpiredTokenGivesWay(t *testing.T) {
	const current = stateversion.ExpiredTokensGiveWay
	for name, test := range map[string]struct {
		version      uint32
		wall, latest op.Time
		replaces     bool
	}{
		"many have expired":            {current, 5000, 5000, true},
		"one has just expired":         {current, 901, 901, true},
		"all are valid":                {current, 900, 902, false},
		"the leader's clock is ahead":  {current, 5000, 900, false},
		"the other clocks are unknown": {current, 5000, 0, false},
		"an older state version":       {current - 1, 5000, 5000, false},
	} {
		t.Run(name, func(t *testing.T) {
			m := New()
			apply := func(o op.Op) *op.Error {
				b := &op.Batch{Wall: test.wall, Latest: test.latest, Requests: []*op.Request{{Op: o, Auth: super}}}
				return m.Apply(b).Results[0].Err
			}
			add := func(n int, expires op.Time) *op.Error {
				return apply(&op.AddToken{Account: "shop", Token: op.Token{Name: fmt.Sprint("t", n), Hash: op.Hash{byte(n)}, Expires: expires}})
			}
			apply(&op.SetLevel{Level: test.version})
			apply(&op.SetAccount{Name: "shop"})
			add(0, 0)
			for n := 1; n < op.MaxTokens; n++ {
				add(n, op.Time(1000-n))
			}
			before := m.View()

			if err := add(op.MaxTokens, 9000); (err == nil) != test.replaces {
				t.Fatalf("adding a token returned %v; want success: %t", err, test.replaces)
			}

			shop, _ := m.Access().Account("shop")
			_, _, kept := m.Access().Token(op.Hash{99})
			issued := shop.Issued(op.Hash{99}) != 0
			if len(shop.Tokens) != op.MaxTokens || kept == test.replaces || issued != kept {
				t.Errorf("the account has %d tokens; t99 is kept: %t, with its time of issue: %t", len(shop.Tokens), kept, issued)
			}
			if old, _ := before.Access().Account("shop"); old.tokenIndex("t99") < 0 {
				t.Error("an older view has lost t99")
			}
		})
	}
}
