package server

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/limits/budget"
	"github.com/coord-kv/coord/op"
)

// emptyMember is a member without data.
type emptyMember struct{ frontend.Backend }

func (emptyMember) StateMemory() int64 { return 0 }

func TestCheckFailover(t *testing.T) {
	for _, test := range []struct {
		voters, conns int
		want          string
	}{
		{1, 99, "<nil>"}, {3, 65, "<nil>"}, {5, 58, "<nil>"},
		{3, 67, "more than 66 % of the possible connections (option max-connections)"}, {5, 61, "more than 60 %"},
	} {
		f := frontend.New(frontend.Config{Backend: emptyMember{}, Conns: 50, Budget: budget.Of(1 << 30)})
		for i := range test.conns {
			f.Conns.TryTake(frontend.ClientAt(netip.AddrFrom4([4]byte{192, 0, 2, byte(i)})), 1)
		}
		members := append(make([]op.MemberStatus, test.voters), op.MemberStatus{Learner: true})
		if got := fmt.Sprint(checkFailover(f, members)); !strings.Contains(got, test.want) {
			t.Errorf("%d of 100 connections at one of %d voters: %s, want %s", test.conns, test.voters, got, test.want)
		}
	}
}

func TestCheckShrunk(t *testing.T) {
	for _, test := range []struct {
		divided, atStart, now int64
		warns                 bool
	}{
		{1024, 1024, 1024, false}, {1024, 1024, 2048, false}, {1024, 1024, 1020, false}, {1024, 1024, 900, true},
		{400, 8192, 512, false}, {400, 8192, 450, true}, // with GOMEMLIMIT
	} {
		err := checkShrunk(test.divided<<20, memory.Limit{Bytes: test.atStart << 20}, memory.Limit{Bytes: test.now << 20})
		if (err != nil) != test.warns {
			t.Errorf("%+v: %v", test, err)
		}
	}
}
