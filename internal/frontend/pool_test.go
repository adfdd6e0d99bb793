package frontend

import (
	"cmp"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
)

func newPool(total int64) *Pool {
	return &Pool{Name: "things", Unit: "things", Total: total, Logger: slog.New(slog.DiscardHandler)}
}

func testClient(n int) Client { return ClientAt(netip.AddrFrom4([4]byte{192, 0, 2, byte(n)})) }

// takeAll lets a client take one at a time until it is refused, and returns the number.
func takeAll(p *Pool, c Client) (n int64) {
	for p.Take(c, 1) == nil {
		n++
	}
	return n
}

// TestShares: one client gets half, and new clients always get something.
func TestShares(t *testing.T) {
	p := newPool(600)
	a := testClient(1)
	b := testClient(2)
	c := testClient(3)
	if n := takeAll(p, a); n != 300 {
		t.Errorf("one client alone has %d", n)
	}
	if n := takeAll(p, b); n != 150 {
		t.Errorf("the next one has %d", n)
	}
	for range 100 { // requests end, and their clients ask for more
		p.Give(a, 10)
		p.Give(b, 10)
		takeAll(p, b)
		takeAll(p, a)
	}
	if x, y := p.held[a], p.held[b]; min(x, y) < 190 || max(x, y) > 210 {
		t.Errorf("after a while, two clients have %d and %d", x, y)
	}
	if n := takeAll(p, c); n < 90 {
		t.Errorf("a third one has %d", n)
	}
	for _, x := range []Client{a, b, c} {
		p.Give(x, p.held[x])
	}
	if p.used != 0 || len(p.held) != 0 {
		t.Errorf("%d things are left with %v", p.used, p.held)
	}
}

// TestShareRefusals: the error says whether the client's own use is the reason, or that of others.
func TestShareRefusals(t *testing.T) {
	p := newPool(8)
	refusal := func(c Client) (ownUse bool, text string) {
		err := p.Take(c, 1)
		r, ok := errors.AsType[*Refusal](err)
		if !ok || r.Err.Code != op.Overloaded {
			t.Fatalf("refused with %v", err)
		}
		return r.OwnUse, r.Err.Detail
	}
	takeAll(p, testClient(1))
	if own, text := refusal(testClient(1)); !own || text != "192.0.2.1 has reached its per-client limit of 4 things at this member" {
		t.Errorf("%v %s", own, text)
	}
	for i := 2; p.used < p.Total; i++ {
		takeAll(p, testClient(i))
	}
	p.Option = "max-things"
	if own, text := refusal(testClient(9)); own || text != "other clients have used up the capacity, and leave 192.0.2.9 no things at this member (option max-things)" {
		t.Errorf("%v %s", own, text)
	}
	if p.over == 0 || p.full == 0 {
		t.Errorf("%d and %d refusals are counted", p.over, p.full)
	}
}

// TestCrowdIsNoLeak: if many modest clients fill a pool, none of them is named as the cause, and the log says that the pool is full.
// That line doesn't hide a client that leaks afterwards.
func TestCrowdIsNoLeak(t *testing.T) {
	var log strings.Builder
	var causes []string
	p := newPool(1000)
	p.Logger, p.Advice = slog.New(slog.NewTextHandler(&log, nil)), "add things"
	p.Exceeded = func(cause string) { causes = append(causes, cause) }
	const crowd = 250
	const connection, poll = 3, 4
	for i := range crowd {
		err := cmp.Or(p.Take(testClient(i), connection), p.Take(testClient(i), poll))
		if r, ok := errors.AsType[*Refusal](err); ok && (r.OwnUse || !strings.HasSuffix(r.Err.Detail, "member; add things")) {
			t.Fatalf("client %d got %v; want the use of others as the reason, and no advice to close something", i, err)
		}
	}
	if len(causes) != 1 || !strings.HasPrefix(causes[0], "other clients") || !strings.Contains(log.String(), "clients have used up a capacity") {
		t.Errorf("the causes are %q, and the log is %q; want only the full pool in both", causes, &log)
	}
	if largest := regexp.MustCompile(`; [\d.]+ has the largest part, 7 of \d+`); !largest.MatchString(log.String()) {
		t.Errorf("the log is %q; want a match of %s", &log, largest)
	}
	causes = nil
	for i := range crowd {
		p.Give(testClient(i), p.held[testClient(i)])
	}
	takeAll(p, testClient(1))
	if want := "192.0.2.1 has reached its per-client limit of 500 things at this member; close some, or add things"; !slices.Equal(causes, []string{want}) {
		t.Errorf("after a leak, the causes are %q, want %q", causes, want)
	}
}

// TestClients: which addresses count as one client.
func TestClients(t *testing.T) {
	for _, test := range []struct {
		a, b string
		same bool
	}{
		{"192.0.2.1", "192.0.2.1", true},
		{"192.0.2.1", "192.0.2.2", false},
		{"192.0.2.1", "::ffff:192.0.2.1", true},
		{"2001:db8::1", "2001:db8::ffff:0:0:2", true},
		{"2001:db8::1", "2001:db8:0:1::1", false},
		{"::1", "::2", false},
		{"", "", true},
	} {
		client := func(text string) Client {
			ip, _ := netip.ParseAddr(text)
			return ClientAt(AddrOf(&net.TCPAddr{IP: ip.AsSlice(), Port: 1}))
		}
		if a, b := client(test.a), client(test.b); a == b != test.same {
			t.Errorf("%q is %s, %q is %s", test.a, a.Value(), test.b, b.Value())
		}
	}
}
